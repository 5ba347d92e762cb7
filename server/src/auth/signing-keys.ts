// Manages the keys that sign sessions and job tokens, and from which generated secrets are derived.

import { createHmac, randomBytes } from "node:crypto";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { readIfExists, replaceFile } from "../util/files.js";
import type { Log } from "../util/log.js";
import type { Directory } from "./key-directory.js";

/** The file in which a node without a cluster key stores its signing key, as 32 random bytes in hexadecimal. */
const fileName = "signing-key";

/**
 * Signs sessions, and derives the secrets of generated API keys. The signing keys are not stored in the replicated
 * state, so someone who reads a backup cannot forge a session or derive an API key. Signatures also depend on a second
 * secret, which is in the replicated state. Restoring another cluster's backup therefore ends all sessions.
 */
export class SigningKeys {
  constructor(
    private readonly directory: Pick<Directory, "mac">,
    /** The signing keys from `signingKeysOf`, newest first. */
    private readonly keys: readonly Uint8Array[],
  ) {}

  /**
   * Signs a text with the oldest signing key. A new cluster key is rolled out one node at a time, so during a rotation
   * the oldest key is the only key that every node can verify.
   */
  sign(text: string): Buffer {
    return this.accepted(text).at(-1)!;
  }

  /**
   * Derives a secret from `text`, in such a way that every node can compute the same secret. Unlike `sign`, this needs
   * no replicated state, so it works before the first API key exists.
   */
  derive(text: string): Buffer {
    return this.allDerived(text).at(-1)!;
  }

  /**
   * Derives one secret from `text` for each signing key. Use it to verify data from another node, which may have used
   * any of the keys during a key rotation.
   */
  allDerived(text: string): Buffer[] {
    return this.keys.map((key) => createHmac("sha256", key).update("corvo derived secret").update(text).digest());
  }

  /**
   * Returns one signature of `text` for each signing key. During a key rotation, another node may have used any key.
   */
  accepted(text: string): Buffer[] {
    const ofState = this.directory.mac(text);
    return this.keys.map((key) => createHmac("sha256", key).update("corvo signing").update(ofState).digest());
  }
}

/**
 * Returns the keys that sign sessions, newest first. If the node has cluster keys (`ofCluster`), they are used, and the
 * node's own key file is deleted so that sessions signed with it can never become valid again. Otherwise the key is
 * read from that file, or newly generated if the file is missing or damaged.
 */
export async function signingKeysOf(
  ofCluster: readonly Uint8Array[],
  dataDir: string,
  log: Log,
): Promise<readonly Uint8Array[]> {
  const path = join(dataDir, fileName);
  if (ofCluster.length > 0) {
    await rm(path, { force: true });
    return ofCluster;
  }
  const known = (await readIfExists(path)) ?? "";
  if (/^[0-9a-f]{64}\n$/.test(known)) return [Buffer.from(known.trim(), "hex")];
  const key = randomBytes(32);
  await replaceFile(dataDir, fileName, `${key.toString("hex")}\n`).catch((error: Error) =>
    log.warn("cannot save the session signing key; dashboard users will have to sign in again after a restart", {
      error: error.message,
    }),
  );
  return [key];
}
