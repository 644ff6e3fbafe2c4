
# Completes keys from the store.
function __fish_dblock_keys
    timeout 1 dblock status --keys --all 2>/dev/null
end
complete -c dblock -n "not __fish_dblock_needs_command" -s k -l key -x -a "(__fish_dblock_keys)"
for command in status history metrics force-release block unblock rerun resolve retire check renew release
    complete -c dblock -n "__fish_dblock_using_subcommand $command" -f -a "(__fish_dblock_keys)"
end
