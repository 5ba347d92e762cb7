// Remembers across restarts when a node's single sign-on flags last changed.

import { hash } from "node:crypto";
import { join } from "node:path";
import type { SsoSettings } from "../config/sso-settings.js";
import { readIfExists, replaceFile } from "../util/files.js";
import type { Log } from "../util/log.js";

/** The file contains a hash of the flags, a space, and the time at which they last changed. */
const fileName = "sso-flags";

/**
 * Returns when this node's single sign-on flags last changed, in Unix milliseconds, or 0 if they never did. Single
 * sign-on sessions from before that time are invalid, even if the flags are changed back. The flags are recorded even
 * if they name no OpenID issuer, because an admin can set an issuer at run time.
 */
export async function flagsSinceMs(dataDir: string, flags: SsoSettings, nowMs: number, log: Log): Promise<number> {
  const known = await readIfExists(join(dataDir, fileName));
  const mark = hash("sha256", JSON.stringify(flags));
  if (known?.startsWith(`${mark} `)) return Number(known.slice(mark.length));
  const sinceMs = known === undefined ? 0 : nowMs;
  await replaceFile(dataDir, fileName, `${mark} ${sinceMs}\n`).catch((error: Error) =>
    log.warn("cannot record when the single sign-on flags last changed", { error: error.message }),
  );
  return sinceMs;
}
