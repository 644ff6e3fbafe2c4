// Prints to the job's log. The runner reads commands in it, but keys, notes and reasons are users' text.
const { randomUUID } = require("node:crypto");

// Prints one line as it is. A command is "::NAME::" at the start of a line, or "##[NAME]" anywhere.
function print(line, stream = process.stdout) {
  const mayHaveCommand = /#|^\W/m.test(line);
  if (!mayHaveCommand) return stream.write(`${line}\n`);

  // The runner keeps the order of lines only within a stream, so all commands go to standard output.
  const token = randomUUID();
  process.stdout.write(`::stop-commands::${token}\n${line}\n::${token}::\n`);
}

// Adds an error or a warning to the job. The runner decodes these three escapes in its text.
function annotate(level, text) {
  console.log(`::${level}::${text.replace(/[%\r\n]/g, encodeURIComponent)}`);
}

module.exports = { annotate, print };
