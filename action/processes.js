// Finds the processes that the job's steps have left. To cancel a step, the runner signals only its shell.
const fs = require("node:fs");

const MARK = "RUNNER_TRACKING_ID=";

// Returns what proc_pid_stat(5) has about a process, or nothing if it has ended.
function status(pid) {
  try {
    const fields = fs.readFileSync(`/proc/${pid}/stat`, "utf8").split(") ").at(-1).split(" ");
    const [parent, session, start] = [1, 3, 19].map((index) => Number(fields[index]));
    return fields[0] === "Z" ? undefined : { pid, parent, session, start };
  } catch {
    return undefined;
  }
}

// Returns the id by which the runner finds a job's processes, to end them after all post steps.
// There is none after sudo or env -i, and another user's environment cannot be read.
function trackingId(pid) {
  try {
    const variables = fs.readFileSync(`/proc/${pid}/environ`, "utf8").split("\0");
    return variables.find((variable) => variable.startsWith(MARK))?.slice(MARK.length);
  } catch {
    return undefined;
  }
}

// Returns the pids. `since` is when the lock was requested, as a process's `start`.
function leftovers(since) {
  const pids = fs.readdirSync("/proc").filter((name) => /^\d+$/.test(name));
  const all = pids.flatMap((pid) => status(Number(pid)) ?? []);
  const self = status(process.pid);
  const own = new Set();
  for (let it = self; it; it = status(it.parent)) own.add(it.pid);

  const isLeft = ({ pid, parent, session, start }) => {
    // In a job's container, each step is started from outside.
    if (self.parent === 0 && parent === 0) return start >= since;

    // An agent leads a session of its own.
    const id = trackingId(pid);
    if (id !== undefined) return id !== "" && id === process.env.RUNNER_TRACKING_ID && session !== pid;

    // All steps are in the runner's session. What outlives their shells is adopted by an ancestor of the runner.
    const isOrphan = parent === 1 || (own.has(parent) && parent !== self.parent);
    return isOrphan && session === self.session && start >= since;
  };
  const left = new Set(all.filter((it) => !own.has(it.pid) && isLeft(it)).map((it) => it.pid));

  // The loop also visits what it adds, and so finds all descendants.
  for (const pid of left) {
    for (const child of all.filter((it) => it.parent === pid)) left.add(child.pid);
  }
  return [...left];
}

// With hidepid (proc(5)), a step that runs as another user is invisible, like the first process.
const canSeeAll = () => status(1) !== undefined;

module.exports = { canSeeAll, leftovers, status };
