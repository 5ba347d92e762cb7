// Describes the machine on which a report was measured.
import { closeSync, fdatasyncSync, mkdtempSync, openSync, rmSync, writeSync } from "node:fs";
import { cpus, hostname, totalmem } from "node:os";
import { join } from "node:path";

export function machine(): {
  os: string;
  arch: string;
  cpus: number;
  memory_gb: number;
  hostname: string;
  cpu: string;
  node: string;
} {
  const cores = cpus();
  return {
    os: process.platform,
    arch: process.arch,
    cpus: cores.length,
    memory_gb: Math.round(totalmem() / 2 ** 30),
    hostname: hostname(),
    cpu: cores[0]?.model ?? "unknown",
    node: process.versions.node,
  };
}

/** Measures how often a second the disk of `directory` can overwrite 4 KiB and sync them with fdatasync. */
export function syncsPerSecond(directory: string): number {
  const home = mkdtempSync(join(directory, "corvo-syncs-"));
  const fd = openSync(join(home, "file"), "w");
  const block = Buffer.alloc(4096, 1);
  try {
    writeSync(fd, Buffer.alloc(4 * 1024 * 1024));
    fdatasyncSync(fd);
    const startMs = performance.now();
    let count = 0;
    while (performance.now() - startMs < 700) {
      writeSync(fd, block, 0, 4096, (count % 1024) * 4096);
      fdatasyncSync(fd);
      count++;
    }
    return Math.round((count * 1000) / (performance.now() - startMs));
  } finally {
    closeSync(fd);
    rmSync(home, { recursive: true });
  }
}
