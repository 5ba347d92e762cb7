import { chmodSync, existsSync, mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { lockDirectory } from "./directory-lock.js";

const root = mkdtempSync(join(tmpdir(), "corvo-lock-"));
afterAll(() => rmSync(root, { recursive: true }));

test("an exclusive lock excludes all others until it ends, and names the process that has it", async () => {
  const directory = join(root, "a", "b");
  const unlock = await lockDirectory(directory);
  const holder = existsSync("/proc/locks")
    ? `process ${process.pid}`
    : "another process, possibly in another container";
  const refusal = `${directory}: the data directory is in use by ${holder}; stop that process first, because only one process can use a data directory`;
  await expect(lockDirectory(directory)).rejects.toThrow(refusal);
  await expect(lockDirectory(directory, "shared")).rejects.toThrow(refusal);
  unlock();
  (await lockDirectory(directory))();
});

test("shared locks exclude exclusive ones alone, and need no file", async () => {
  const directory = join(root, "shared");
  mkdirSync(directory);
  (await lockDirectory(directory, "shared"))();
  (await lockDirectory(directory))();
  const readers = [await lockDirectory(directory, "shared"), await lockDirectory(directory, "shared")];
  await expect(lockDirectory(directory)).rejects.toThrow(/in use/);
  for (const unlock of readers) unlock();
  (await lockDirectory(directory))();
});

test("a lock that is not referred to any more stays", async () => {
  const directory = join(root, "forgotten");
  await lockDirectory(directory);
  for (let i = 0; i < 20; i++) {
    Array.from({ length: 200_000 }, (_, at) => ({ at }));
    await new Promise((resolve) => setImmediate(resolve));
  }
  await expect(lockDirectory(directory)).rejects.toThrow(/in use/);
});

test.skipIf(process.getuid?.() === 0)("a directory that cannot be written is an error of the system", async () => {
  const directory = join(root, "closed");
  mkdirSync(directory);
  chmodSync(directory, 0o500);
  await expect(lockDirectory(directory)).rejects.toMatchObject({ code: "EACCES", syscall: "access" });
});
