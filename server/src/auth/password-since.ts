// Remembers across restarts when a node's admin password last changed.

import { randomBytes, scryptSync } from "node:crypto";
import { join } from "node:path";
import { readIfExists, replaceFile } from "../util/files.js";
import type { Log } from "../util/log.js";

/** The file contains a salt, a hash of the password, and the time at which it last changed, separated by spaces. */
const fileName = "password-changed";

/**
 * Returns when this node's admin password last changed, in Unix milliseconds, or 0 if it never did. Sessions and job
 * tokens that were created with the password before that time are invalid, even if the password is changed back.
 * Removing the password counts as a change.
 */
export async function passwordSinceMs(dataDir: string, password: string, nowMs: number, log: Log): Promise<number> {
  const known = await readIfExists(join(dataDir, fileName));
  if (known === undefined && password === "") return 0;
  const [salt = randomBytes(16).toString("hex"), knownHash, knownMs] = known?.split(" ") ?? [];
  const hash = scryptSync(password, salt, 32).toString("hex");
  if (hash === knownHash) return Number(knownMs);
  const sinceMs = known === undefined ? 0 : nowMs;
  await replaceFile(dataDir, fileName, `${salt} ${hash} ${sinceMs}\n`).catch((error: Error) =>
    log.warn("cannot record when the admin password last changed", { error: error.message }),
  );
  return sinceMs;
}
