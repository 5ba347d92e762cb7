// Loaded into a server with --import. While the file named by CORVO_TEST_FAULT exists, the disk is broken in the way
// that the file says:
//
//   sync   Syncs fail with EIO. Writes seem to succeed but are lost, which exposes a response that skips the sync.
//   write  Writes fail with EIO.
//   late   Writes fail with EIO as soon as the search index is inside SQLite. Its own statement fails 500 ms later.
import fs from "node:fs";
import { createRequire, syncBuiltinESMExports } from "node:module";
import { isMainThread } from "node:worker_threads";

const trigger = process.env.CORVO_TEST_FAULT;
/** This file exists once the search index has begun its last statement. */
const indexIsBusy = `${trigger}.busy`;
const readFault = () => (fs.existsSync(trigger) ? fs.readFileSync(trigger, "utf8") : undefined);

/** Returns the outcome of a call on a broken disk, or nothing if the call works. */
function breakCall(syscall, fd, data) {
  const fault = readFault();
  // The log on stderr is a socket, and keeps working.
  if (fault === undefined || fs.fstatSync(fd).isSocket()) return undefined;
  const error = Object.assign(new Error(`EIO: i/o error, ${syscall}`), { code: "EIO", syscall });
  if (syscall === "fsync") return fault === "sync" ? { error } : undefined;
  if (fault === "sync") return { value: [data].flat().reduce((bytes, part) => bytes + part.length, 0) };
  return fault === "write" || fs.existsSync(indexIsBusy) ? { error } : undefined;
}

function breakFileSystem() {
  for (const name of ["write", "writev", "fsync", "fdatasync"]) {
    const syscall = name.startsWith("write") ? "write" : "fsync";
    const [withCallback, blocking] = [fs[name], fs[`${name}Sync`]];
    fs[name] = (...args) => {
      const broken = breakCall(syscall, ...args);
      return broken ? setImmediate(args.at(-1), broken.error ?? null, broken.value) : withCallback(...args);
    };
    fs[`${name}Sync`] = (...args) => {
      const broken = breakCall(syscall, ...args);
      if (broken?.error) throw broken.error;
      return broken ? broken.value : blocking(...args);
    };
  }
  syncBuiltinESMExports();
}

/** A statement that waits for a lock blocks in native code and then fails there, like a write to a dying disk. */
function breakSqlite() {
  const Database = createRequire(import.meta.url)("better-sqlite3");
  const statement = Object.getPrototypeOf(new Database(":memory:").prepare("SELECT 1"));
  const { run } = statement;
  statement.run = function (...args) {
    if (readFault() !== "late" || fs.existsSync(indexIsBusy)) return run.apply(this, args);
    const [holder, waiter] = [0, 500].map((timeout) => new Database(`${trigger}.sqlite`, { timeout }));
    holder.exec("BEGIN EXCLUSIVE");
    fs.writeFileSync(indexIsBusy, "");
    waiter.exec("BEGIN EXCLUSIVE");
    holder.close();
  };
}

if (isMainThread) breakFileSystem();
else breakSqlite();
