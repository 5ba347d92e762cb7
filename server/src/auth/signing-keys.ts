import { createHmac, randomBytes } from "node:crypto";
import { readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { replaceFile } from "../util/files.js";
import type { Log } from "../util/log.js";
import type { Directory } from "./key-directory.js";

/** Contains 32 random bytes in hexadecimal digits. */
const fileName = "signing-key";

/**
 * Signs sessions and derives generated keys. Its keys are not in the state, so the reader of a backup can do neither. The secret
 * in the state is needed too, so the sessions of one state do not count in another one that is restored.
 */
export class SigningKeys {
  constructor(
    private readonly directory: Pick<Directory, "mac">,
    /** See `signingKeysOf`. */
    private readonly keys: readonly Uint8Array[],
  ) {}

  /** Uses the oldest key: while the cluster key is changed to `NEW,OLD` node by node, only that one is known to all. */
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

  /** What `sign` returns for this text on any node. */
  accepted(text: string): Buffer[] {
    const ofState = this.directory.mac(text);
    return this.keys.map((key) => createHmac("sha256", key).update("corvo signing").update(ofState).digest());
  }
}

/**
 * The keys of the cluster, the newest first. A node without any has a key of its own in a file, which is replaced if it is
 * missing or damaged. Otherwise that file is deleted, so that its sessions never come back.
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
