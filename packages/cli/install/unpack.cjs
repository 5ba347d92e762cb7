// Unpacks Corvo's files into a cache folder on the first start, and runs them from there. The executable needs this,
// because threads and native addons can only be loaded from real files. The portable build starts in the same way, so
// no package manager can rearrange its libraries or replace them under a running server. The folder is named by the
// hash of the files, so different versions never share a folder. tools/pack/assets.mjs writes the assets.
const fs = require("node:fs");
const { createRequire, enableCompileCache } = require("node:module");
const { homedir } = require("node:os");
const { dirname, isAbsolute, join, resolve } = require("node:path");

const hourMs = 3_600_000;
const remedy = "Set CORVO_CACHE_DIR to a folder that you own and can write to.";

/** Runs `program`, which is "corvo" or "codeq". `readAsset` returns the asset "start", "index" or "contents" as a Buffer. */
module.exports = function unpackAndRun(program, readAsset) {
  const { hash, files } = JSON.parse(readAsset("start"));
  const folder = join(cacheFolder(), `corvo-${hash}`);
  // Most commands need only the command line's own files, and checking the other 2,000 would slow them down.
  prepare(folder, files, readAsset);
  globalThis.corvoCheckAllFiles = () => prepare(folder, allFiles(readAsset), readAsset);
  // V8's code only works on the machine that has made it. Node does without it if the folder is read-only.
  enableCompileCache(join(folder, "compiled"));

  // A server loads some files only when it needs them, so it must keep other versions from deleting its folder.
  const markAsUsed = () => attempt(() => fs.utimesSync(folder, new Date(), new Date()));
  markAsUsed();
  setInterval(markAsUsed, hourMs).unref();

  const start = join(folder, "start.cjs");
  createRequire(start)(start)(program);
};

function cacheFolder() {
  const { CORVO_CACHE_DIR, XDG_CACHE_HOME = "" } = process.env;
  if (CORVO_CACHE_DIR) return resolve(CORVO_CACHE_DIR);
  if (isAbsolute(XDG_CACHE_HOME)) return join(XDG_CACHE_HOME, "corvo");
  const home = attempt(homedir);
  if (!home) fail("Corvo needs a cache folder for its files, but HOME is not set.");
  return resolve(home, ".cache", "corvo");
}

/** Returns the path, offset and size of each file in the asset "contents". */
function allFiles(readAsset) {
  return JSON.parse(readAsset("index"));
}

/** Makes sure that `folder` has the `needed` files, and that no other user can have changed them. */
function prepare(folder, needed, readAsset) {
  const cache = dirname(folder);
  try {
    makeFolder(cache);
    requirePrivate(cache, fs.statSync(cache), { allowSticky: true });
    const existing = fs.lstatSync(folder, { throwIfNoEntry: false });
    if (existing) requirePrivate(folder, existing);
    if (existing && damagedFiles(folder, needed).length === 0) return;
    unpack(folder, allFiles(readAsset), readAsset("contents"));
  } catch (error) {
    fail(`Corvo cannot unpack its files into the cache folder ${cache} (${error.message}).`);
  }
  attempt(() => removeUnused(cache, folder));
}

/** Node's recursive mkdir never returns for some paths that cannot be created, such as those below /proc. */
function makeFolder(path) {
  if (fs.existsSync(path)) return;
  makeFolder(dirname(path));
  try {
    fs.mkdirSync(path, 0o700);
  } catch (error) {
    if (error.code !== "EEXIST") throw error;
  }
}

/**
 * Whoever can write to the cache can run code as this user. Root is trusted, so that an image can contain files that
 * were unpacked when it was built. In a sticky folder such as /tmp, users cannot replace each other's entries.
 */
function requirePrivate(path, { uid, mode }, { allowSticky = false } = {}) {
  const rejected = `Corvo will not run files from the cache folder ${path}`;
  if (uid !== process.geteuid() && uid !== 0) fail(`${rejected}, because it belongs to another user (ID ${uid}).`);
  if (mode & 0o022 && !(allowSticky && mode & 0o1000))
    fail(`${rejected}, because other users can write to it.`, `Delete the folder, or use another one. ${remedy}`);
}

/** A power cut soon after unpacking can leave empty files, and a tool that cleans caches can delete some. */
function damagedFiles(folder, files) {
  return files.filter(({ path, size }) => fs.statSync(`${folder}/${path}`, { throwIfNoEntry: false })?.size !== size);
}

/** The folder appears through a rename, so no process ever sees it half written. */
function unpack(folder, files, contents) {
  const temporary = fs.mkdtempSync(`${folder}.unpacking-`); // Its mode is 0700.
  const withParent = (path) => {
    fs.mkdirSync(dirname(path), { recursive: true, mode: 0o755 });
    return path;
  };
  try {
    for (const { path, offset, size } of files)
      fs.writeFileSync(withParent(join(temporary, path)), contents.subarray(offset, offset + size), { mode: 0o644 });
    try {
      fs.renameSync(temporary, folder);
    } catch (error) {
      // Another process was faster, or the folder is damaged. A server may be using it, so it is repaired in place.
      if (!fs.existsSync(folder)) throw error;
      requirePrivate(folder, fs.lstatSync(folder));
      for (const { path } of damagedFiles(folder, files))
        fs.renameSync(join(temporary, path), withParent(join(folder, path)));
    }
  } finally {
    fs.rmSync(temporary, { recursive: true, force: true });
  }
}

/** Deletes versions that have not run for 30 days, and what killed processes left behind more than an hour ago. */
function removeUnused(cache, current) {
  for (const name of fs.readdirSync(cache)) {
    const match = /^corvo-[0-9a-f]{16}(\.unpacking-\w+)?$/.exec(name);
    if (match === null || join(cache, name) === current) continue;
    const { uid, mtimeMs } = fs.lstatSync(join(cache, name));
    if (uid === process.geteuid() && Date.now() - mtimeMs > (match[1] ? hourMs : 30 * 24 * hourMs))
      fs.rmSync(join(cache, name), { recursive: true, force: true });
  }
}

/** Returns undefined instead of throwing, for steps that Corvo can do without. */
function attempt(step) {
  try {
    return step();
  } catch {
    return undefined;
  }
}

function fail(message, hint = remedy) {
  fs.writeSync(2, `error: ${message}\nhint:  ${hint}\n`);
  process.exit(1);
}
