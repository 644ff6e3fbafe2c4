#!/bin/bash
# The recipe "No jobs during a deployment" of version 0.6.0, which has to keep working.
set -eo pipefail
patterns=$(dblock status --json | jq -r '
    map(select(.kind == "schedule").key) - map(select(.kind == "block" and .note != "deployment").key)
    | "--match=" + .[]')
if [ -n "$patterns" ]; then
    mapfile -t jobs <<<"$patterns"
    # Before the block, which stays in place if its wait fails.
    trap 'dblock unblock "${jobs[@]}" || true' EXIT
    # Makes bash wait for deploy.sh to stop first.
    trap 'exit 1' TERM HUP
    dblock block "${jobs[@]}" --for 2h --wait 30m --reason deployment
fi
./deploy.sh
