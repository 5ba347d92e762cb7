// Manages the keys that sign sessions and job tokens, and from which generated secrets are derived.

import { createHmac, randomBytes } from "node:crypto";
import { readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { replaceFile } from "../util/files.js";
import type { Log } from "../util/log.js";
import type { Directory } from "./key-directory.js";

/** The file in which a node without a cluster key stores its signing key, as 32 random bytes in hexadecimal. */
const fileName = "signing-key";

/**
 * Signs sessions and derives generated API keys. The signing keys are not part of the replicated state, so someone who
 * reads a backup cannot forge a session or derive a key. A signature also depends on a secret that is in the replicated
 * state, so sessions become invalid when another cluster's backup is restored.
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

  /** Derives a secret that every node can compute again. Unlike `sign`, it works before the first API key exists. */
  derive(text: string): Buffer {
    return this.allDerived(text).at(-1)!;
  }

  /** Returns every secret that `derive` may return for this text on any node. */
  allDerived(text: string): Buffer[] {
    return this.keys.map((key) => createHmac("sha256", key).update("corvo derived secret").update(text).digest());
  }

  /** Returns every signature that `sign` may return for this text on any node. */
  accepted(text: string): Buffer[] {
    const ofState = this.directory.mac(text);
    return this.keys.map((key) => createHmac("sha256", key).update("corvo signing").update(ofState).digest());
  }
}

/**
 * Returns the signing keys, newest first. These are the cluster keys if there are any. Otherwise the node keeps its own
 * key in a file, and replaces it if it is missing or damaged. A node with cluster keys deletes that file, so that its
 * old sessions can never become valid again.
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
  const known = await readFile(path, "utf8").catch(() => "");
  if (/^[0-9a-f]{64}\n$/.test(known)) return [Buffer.from(known.trim(), "hex")];
  const key = randomBytes(32);
  await replaceFile(dataDir, fileName, `${key.toString("hex")}\n`).catch((error: Error) =>
    log.warn("cannot save the session signing key; dashboard users will have to sign in again after a restart", {
      error: error.message,
    }),
  );
  return [key];
}
