import { spawn } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { cleanUps } from "../../../server/test/clean-up.js";
import { canMakeDisks, Disk } from "./disk.js";

const hasDisks = await canMakeDisks();

function newDisk(): Disk {
  const folder = mkdtempSync(join(tmpdir(), "corvo-disk-"));
  cleanUps.push(() => rmSync(folder, { recursive: true }));
  return new Disk(join(folder, "disk"), 32 * 1024 * 1024);
}

test.runIf(hasDisks)("a power cut keeps what was synced and loses the rest", async () => {
  const disk = newDisk();
  // Other tests create mount namespaces at any time, and each of those gets a copy of the disk's mount.
  const bystander = spawn("unshare", ["--mount", "sh", "-c", "echo && exec cat"]);
  cleanUps.push(() => bystander.kill());
  await once(bystander.stdout, "data");
  const file = join(disk.path, "file");
  writeFileSync(file, "synced");
  disk.sync();
  writeFileSync(file, "CACHED, and more", { flag: "r+" });
  disk.cutPower();
  expect(readFileSync(file, "utf8")).toBe("synced");
});

test.runIf(hasDisks)("a full disk takes no more bytes until it is freed", () => {
  const disk = newDisk();
  const write = () => appendFileSync(join(disk.path, "file"), Buffer.alloc(64 * 1024));
  disk.fill();
  expect(write).toThrow(/ENOSPC/);
  disk.free();
  write();
});
