// Releases the lock that main.js has taken, and fails the job if it was not held to the end.
const { spawnSync } = require("node:child_process");
const fs = require("node:fs");

const NOT_HELD = 77;
const env = process.env;

// Returns what proc_pid_stat(5) has about a process.
function status(pid) {
  const fields = fs.readFileSync(`/proc/${pid}/stat`, "utf8").split(") ").at(-1).split(" ");
  return { parent: fields[1], session: fields[3] };
}

// Returns the processes that the job's steps have left. To cancel a step, the runner signals only
// its shell, and it ends the others after all post steps. It finds them by this variable too.
function leftovers() {
  if (!env.RUNNER_TRACKING_ID) return [];
  const mark = `RUNNER_TRACKING_ID=${env.RUNNER_TRACKING_ID}`;
  const own = new Set();
  for (let pid = `${process.pid}`; Number(pid) > 0; pid = status(pid).parent) own.add(pid);
  const isLeft = (pid) => {
    try {
      const isMarked = fs.readFileSync(`/proc/${pid}/environ`, "utf8").split("\0").includes(mark);
      // An agent leads a session of its own, and so does the process that renews the lease.
      return isMarked && status(pid).session !== pid;
    } catch {
      // It has ended, or is another user's.
      return false;
    }
  };
  return fs.readdirSync("/proc").filter((pid) => /^\d+$/.test(pid) && !own.has(pid) && isLeft(pid));
}

function release({ program, key, owner }) {
  const left = env["INPUT_JOB-STATUS"] === "success" ? [] : leftovers();
  if (left.length > 0) {
    // The lease ends with the runner's process, or expires once the runner has ended its renewal.
    console.log(`::warning::"${key}" stays locked until the runner has ended pid ${left.join(", ")}`);
    return 0;
  }
  const args = ["release", `--key=${key}`, `--owner=${owner}`];
  return spawnSync(program, args, { stdio: "inherit" }).status;
}

if (env.STATE_lease) {
  const lease = JSON.parse(env.STATE_lease);
  const { key, lost } = lease;
  const released = release(lease);
  const loss = fs.existsSync(lost) && fs.readFileSync(lost, "utf8");
  if (loss || released === NOT_HELD) {
    console.log(`::error::${loss || `"${key}" is lost`}; another job may have run at the same time`);
    process.exitCode = 1;
  } else if (released !== 0) {
    console.log(`::warning::"${key}" could not be released, and expires after its TTL`);
  }
}
