// Loaded into a server with --import. A read fails with EIO if it touches a block of 4 KiB that `breakSector` in
// damage-archive.ts has marked. The mark is in the file itself, so it disappears when the file is replaced.
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";

const blockBytes = 4096;
const mark = "<bad sector>";
const { read, readSync } = fs;

function errorOf(fd, _buffer, _offset, length, position) {
  if (typeof position !== "number" || position < 0) return undefined;
  const start = position - (position % blockBytes);
  const bytes = Buffer.alloc(position + length + mark.length - start);
  readSync(fd, bytes, 0, bytes.length, start);
  return bytes.includes(mark) && Object.assign(new Error("EIO: i/o error, read"), { code: "EIO", syscall: "read" });
}

fs.read = (...args) => {
  const error = errorOf(...args);
  return error ? setImmediate(args.at(-1), error) : read(...args);
};
fs.readSync = (...args) => {
  const error = errorOf(...args);
  if (error) throw error;
  return readSync(...args);
};
syncBuiltinESMExports();
