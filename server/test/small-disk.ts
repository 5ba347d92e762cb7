// Small disks in memory that a test can fill. Mounting them needs root on Linux, so their tests are skipped elsewhere.
import { execFileSync, spawnSync } from "node:child_process";
import { closeSync, mkdirSync, openSync, writeSync } from "node:fs";
import { join } from "node:path";
import { available } from "../../tools/testing/available.js";
import { cleanUps } from "./clean-up.js";
import { temporaryDirectory } from "./harness.js";

/** Mounts a disk at `path` until the test's clean-up. */
export function mountDisk(path: string, sizeKiB: number): void {
  mkdirSync(path, { recursive: true });
  execFileSync("mount", ["-t", "tmpfs", "-o", `size=${sizeKiB}k,mode=700`, "corvo-test", path], { stdio: "pipe" });
  cleanUps.push(() => spawnSync("umount", ["--lazy", path]));
}

export function resizeDisk(path: string, sizeKiB: number): void {
  execFileSync("mount", ["-o", `remount,size=${sizeKiB}k`, path]);
}

export function canMountDisks(): boolean {
  try {
    mountDisk(temporaryDirectory(), 64);
    return true;
  } catch {
    return available("the permission to mount a tmpfs", false);
  }
}

/** Takes all free space of the disk at `path`, and returns the file that holds it. */
export function fillDisk(path: string): string {
  const filler = join(path, "filler");
  const file = openSync(filler, "w");
  try {
    for (const block = Buffer.alloc(64 * 1024); ;) writeSync(file, block);
  } catch (thrown) {
    if ((thrown as NodeJS.ErrnoException).code !== "ENOSPC") throw thrown;
  } finally {
    closeSync(file);
  }
  return filler;
}
