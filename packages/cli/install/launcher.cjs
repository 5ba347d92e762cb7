// The entry point of the published `@corvo/cli`. The executable is in a separate package for each platform, and the
// package manager installs the matching package as an optional dependency, so no install script is needed. Without
// an executable, the launcher runs the portable build on the user's own Node. That build is part of `@corvo/cli`,
// because a package cannot ask to be installed only where the others are not.
const { existsSync, readFileSync } = require("node:fs");
const { dirname, join } = require("node:path");
const platforms = require("./platforms.json");

const platformName = `${process.platform}-${process.arch}`;

/** Runs `program`, which is "corvo" or "codeq", with the arguments of this process. */
module.exports = function launch(program) {
  const executable = findExecutable();
  if (executable === undefined) runPortable(program);
  else runExecutable(executable, program);
};

function runExecutable(executable, program) {
  checkNode();
  const [own, found] = [__dirname, dirname(executable)].map((folder) => require(join(folder, "package.json")).version);
  if (found !== own)
    fail(
      `@corvo/cli has version ${own}, but its executable ${executable} has version ${found}.`,
      `Install @corvo/cli again, or install @corvo/cli-${platformName}@${own}.`,
    );
  try {
    // The executable replaces this process, so it receives every signal directly.
    process.execve(executable, [program, ...process.argv.slice(2)], process.env);
  } catch (error) {
    fail(
      `Cannot start ${executable} (${error.code}).`,
      "Run chmod +x on that file, or install @corvo/cli again. Its file system must not be mounted with noexec.",
    );
  }
}

function checkNode() {
  if (Number.parseInt(process.versions.node, 10) < 26)
    fail(
      `Corvo needs Node.js 26 or newer, but this is Node.js ${process.versions.node}.`,
      "Upgrade Node.js (https://nodejs.org/en/download).",
    );
}

function runPortable(program) {
  if (process.platform === "win32")
    fail(
      "Corvo's server and command line do not run on Windows itself.",
      "Install them inside WSL 2 (https://learn.microsoft.com/windows/wsl/install). An application on Windows can connect to that server.",
    );
  // The libraries for SQLite and LevelDB have native addons only for these platforms.
  if (!/^(darwin|linux)-(arm64|x64)$/.test(platformName))
    fail(
      `Corvo does not run on ${platformName}. It supports Linux and macOS, on x64 and ARM64.`,
      "Run the server on another machine. The SDK can connect to it from here.",
    );
  checkNode();
  require("./unpack.cjs")(program, (asset) => readFileSync(join(__dirname, "portable", asset)));
}

/** Alpine can have a stand-in for glibc's loader, which is not enough for the executable. */
function canRunExecutable() {
  return platformName in platforms && existsSync(platforms[platformName].loader) && !existsSync("/etc/alpine-release");
}

function findExecutable() {
  try {
    return canRunExecutable() ? require.resolve(`@corvo/cli-${platformName}/corvo`) : undefined;
  } catch {
    return undefined;
  }
}

function fail(message, hint) {
  process.stderr.write(`error: ${message}\nhint:  ${hint}\n`);
  process.exit(1);
}
