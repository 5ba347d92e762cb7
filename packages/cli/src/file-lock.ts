import { open, rm, stat } from "node:fs/promises";
import { setTimeout as delay } from "node:timers/promises";

/** A lock of this age belonged to a process that has ended. */
const staleMs = 30_000;
const pauseMs = 50;

/** Runs something while no other process of this machine does it for the same path. Others wait for it. */
export async function exclusively<T>(path: string, run: () => Promise<T>): Promise<T> {
  const lock = `${path}.lock`;
  while (!(await taken(lock))) {
    const age = Date.now() - (await stat(lock).catch(() => ({ mtimeMs: 0 }))).mtimeMs;
    if (age > staleMs) await rm(lock, { force: true });
    else await delay(pauseMs);
  }
  try {
    return await run();
  } finally {
    await rm(lock, { force: true });
  }
}

async function taken(lock: string): Promise<boolean> {
  try {
    await (await open(lock, "wx", 0o600)).close();
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EEXIST") return false;
    throw error;
  }
}
