// Releases the lock that main.js has taken, and fails the job if it was not held to the end.
const { spawnSync } = require("node:child_process");
const fs = require("node:fs");

const NOT_HELD = 77;

if (process.env.STATE_lease) {
  const { program, key, owner, lost } = JSON.parse(process.env.STATE_lease);
  const args = ["release", `--key=${key}`, `--owner=${owner}`];
  const { status } = spawnSync(program, args, { stdio: "inherit" });
  const loss = fs.existsSync(lost) && fs.readFileSync(lost, "utf8");
  if (loss || status === NOT_HELD) {
    console.log(`::error::${loss || `"${key}" is lost`}; another job may have run at the same time`);
    process.exitCode = 1;
  } else if (status !== 0) {
    console.log(`::warning::"${key}" could not be released, and expires after its TTL`);
  }
}
