// Installs dblock, and takes the lock that post.js releases. It uses only Node's own modules,
// so there is nothing to bundle.
const { execFileSync, spawn } = require("node:child_process");
const { createHash } = require("node:crypto");
const { once } = require("node:events");
const fs = require("node:fs");
const os = require("node:os");
const path = require("node:path");
const readline = require("node:readline");
const { annotate, print } = require("./log.js");
const { status: processStatus } = require("./processes.js");

const env = process.env;
// At the end of the job, the runner kills the processes that have this variable.
const untracked = { ...env, RUNNER_TRACKING_ID: "" };
const input = (name) => (env[`INPUT_${name.toUpperCase()}`] ?? "").trim();
const append = (file, line) => fs.appendFileSync(env[file], `${line}\n`);

function ownVersion() {
  const manifest = fs.readFileSync(path.join(__dirname, "../Cargo.toml"), "utf8");
  return manifest.match(/^version = "(.+)"$/m)[1];
}

// Returns the path of the program.
function install(folder) {
  const version = input("version").replace(/^v/, "") || ownVersion();
  if (version === "installed") return "dblock";
  const repository = env.GITHUB_ACTION_REPOSITORY || env.GITHUB_REPOSITORY;
  const releases = input("releases") || `${env.GITHUB_SERVER_URL}/${repository}/releases/download`;
  const download = (name) => {
    const file = path.join(folder, path.basename(name));
    // Unlike fetch, curl obeys the runner's proxy settings.
    const options = ["-fsSL", "--retry", "3", "--max-time", "300", "--output", file];
    execFileSync("curl", [...options, "--url", `${releases}/v${version}/${name}`], { stdio: "pipe" });
    return fs.readFileSync(file);
  };
  const name = `dblock-${version}-linux-${os.machine()}.tar.gz`;
  const sum = createHash("sha256").update(download(name)).digest("hex");
  if (!download("SHA256SUMS").toString().split("\n").includes(`${sum}  ${name}`)) {
    throw new Error(`${name} does not match the SHA256SUMS of its release`);
  }
  execFileSync("tar", ["-xzf", name, "--strip-components=1"], { cwd: folder, stdio: "pipe" });
  append("GITHUB_PATH", path.join(folder, "bin"));
  return path.join(folder, "bin/dblock");
}

// Starts the process whose life the lease lasts, and returns its pid. It waits for the runner, and
// then for each pid that post.js has written into the file `awaited`.
function startHolder(awaited) {
  // The runner's process lasts as long as the job. In a job's container it is out of sight,
  // and the first process lasts as long.
  fs.writeFileSync(awaited, `${process.ppid || 1}\n`);
  const script = 'while read -r pid; do while [ -e "/proc/$pid" ]; do sleep 1; done; done';

  // The file is passed open, because the runner deletes it at the end of the job.
  const stdio = [fs.openSync(awaited), "ignore", "ignore"];
  const holder = spawn("/bin/sh", ["-c", script], { stdio, env: untracked, cwd: "/", detached: true });
  holder.unref();
  return holder.pid;
}

async function acquire(program, key, folder) {
  // A cancellation signals only this process. The handlers come first, or an early signal would end it
  // and leave dblock waiting. Node calls them from its event loop, so `child` exists by then.
  for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => child.kill(signal));

  const awaited = path.join(folder, "awaited");
  const holder = startHolder(awaited);
  // A signal to the holder would not stop the job, so a loss leaves a file.
  const lost = path.join(folder, "lost");
  const args = ["acquire", "--json", `--key=${key}`, `--wait=${input("wait")}`];
  args.push(`--while-pid=${holder}`, '--on-lost=printf %s "$DBLOCK_REASON" >"$LOST_FILE"');
  if (input("ttl")) args.push(`--ttl=${input("ttl")}`);
  const stdio = ["ignore", "pipe", "pipe"];
  const child = spawn(program, args, { stdio, env: { ...untracked, LOST_FILE: lost } });
  readline.createInterface(child.stderr).on("line", (line) => print(line, process.stderr));
  let answer = "";
  child.stdout.on("data", (text) => (answer += text));
  const [status, signal] = await once(child, "close");
  if (status !== 0) {
    process.kill(-holder);
    throw new Error(`no lock: dblock ended with ${signal ?? status}`);
  }

  const { owner } = JSON.parse(answer);
  // As text, because a token can be too large for a number of JavaScript.
  const token = answer.match(/"token": *(\d+)/)[1];
  const since = processStatus(process.pid).start;
  append("GITHUB_STATE", `lease=${JSON.stringify({ program, key, owner, lost, holder, awaited, since })}`);
  append("GITHUB_OUTPUT", `owner=${owner}\ntoken=${token}`);
}

async function main() {
  if (process.platform !== "linux") throw new Error("dblock runs only on Linux");
  // An empty key, as from a misspelled expression, looks like none: the log shows which it was.
  const key = input("key");
  const folder = fs.mkdtempSync(path.join(env.RUNNER_TEMP, "dblock-"));
  const program = install(folder);
  if (key) await acquire(program, key, folder);
  print(key ? `Holding "${key}" to the end of the job.` : "No key, so no lock is held.");
}

main().catch((error) => {
  annotate("error", error.message.trim());
  process.exitCode = 1;
});
