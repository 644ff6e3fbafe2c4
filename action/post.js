// Releases the lock that main.js has taken, and fails the job if it was not held to the end.
const { spawnSync } = require("node:child_process");
const fs = require("node:fs");
const { annotate, print } = require("./log.js");
const { canSeeAll, leftovers } = require("./processes.js");

const NOT_HELD = 77;
const env = process.env;

// Returns whether a step may still be running. The lease then ends with the holder: see main.js.
function leaveToHolder({ key, since, awaited }) {
  const jobStatus = env["INPUT_JOB-STATUS"];
  if (jobStatus === "success") return false;

  const left = leftovers(since);
  const isCancelled = jobStatus === "cancelled";
  if (isCancelled && left.length > 0) {
    fs.appendFileSync(awaited, `${left.join("\n")}\n`);
    annotate("warning", `"${key}" stays locked until these processes have ended: ${left.join(", ")}`);
    return true;
  }

  // After a failure, what is left may be a server that is meant to stay, so the holder does not wait for it.
  if (left.length > 0 || (isCancelled && !canSeeAll())) {
    annotate("warning", `"${key}" stays locked until the end of the job, because a step may still be running`);
    return true;
  }
  return false;
}

function release({ program, key, owner, holder }) {
  const args = ["release", `--key=${key}`, `--owner=${owner}`];
  const { status, stderr } = spawnSync(program, args, { encoding: "utf8" });
  for (const line of stderr?.match(/.+/g) ?? []) print(line, process.stderr);

  try {
    process.kill(-holder);
  } catch {
    // It has ended already.
  }
  return status;
}

if (env.STATE_lease) {
  const lease = JSON.parse(env.STATE_lease);
  const { key, lost } = lease;
  const released = leaveToHolder(lease) ? 0 : release(lease);
  const loss = fs.existsSync(lost) && fs.readFileSync(lost, "utf8");
  if (loss || released === NOT_HELD) {
    annotate("error", `${loss || `"${key}" is lost`}; another job may have run at the same time`);
    process.exitCode = 1;
  } else if (released !== 0) {
    annotate("warning", `"${key}" could not be released, and expires after its TTL`);
  }
}
