// A lock between processes on one machine. It stops two commands from using the same single-use refresh token at once.

import { readdir, rm, stat, writeFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";

/** A claim that is this old belongs to a process that has exited. */
const staleMs = 30_000;
const pauseMsMax = 100;

/**
 * Runs something while no other process of this machine does it for the same path. Others wait for it.
 * Each process writes a claim file with a name of its own, and goes on if it then sees no other. With one shared name,
 * a process that removes a stale file could remove its successor.
 */
export async function exclusively<T>(path: string, run: () => Promise<T>): Promise<T> {
  const prefix = `${basename(path)}.lock`;
  for (;;) {
    const own = join(dirname(path), `${prefix}-${crypto.randomUUID()}`);
    await writeFile(own, "", { mode: 0o600 });
    try {
      const claims = await liveClaims(dirname(path), prefix);
      if (claims.every((claim) => claim === own)) return await run();
    } finally {
      await rm(own, { force: true });
    }
    await delay(Math.random() * pauseMsMax);
  }
}

/** Removes stale claims and returns the paths of the others. */
async function liveClaims(folder: string, prefix: string): Promise<string[]> {
  const live: string[] = [];
  for (const name of await readdir(folder)) {
    if (!name.startsWith(prefix)) continue;
    const claim = join(folder, name);
    const { mtimeMs } = await stat(claim).catch(() => ({ mtimeMs: 0 }));
    if (Date.now() - mtimeMs > staleMs) await rm(claim, { force: true });
    else live.push(claim);
  }
  return live;
}
