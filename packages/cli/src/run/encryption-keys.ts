// The codec of `corvo run`, which reads its keys from a folder, such as a mounted Kubernetes secret.

import { join } from "node:path";
import { type Codec, encryption } from "@corvo/sdk";
import { usageFailure } from "../core/failure.js";
import type { Io } from "../core/io.js";

export interface KeyPlan {
  /** It has one file for each key, named after the key's ID. */
  folder: string;
  /** The ID of the key for results, in which `{NAME}` stands for the job's tag of that name. */
  keyId: string;
}

const tagPlaceholder = /\{([^{}]+)\}/g;

const withoutStore: Codec = {
  name: "offload",
  encode: () => undefined,
  decode: () =>
    Promise.reject(new Error("corvo run cannot read your store. Run this queue's jobs with an SDK's worker.")),
};

/** Checks the key now if all jobs use the same one. Files are read for each value, so keys can change without a restart. */
export async function codecOf(io: Io, { folder, keyId }: KeyPlan): Promise<Codec[]> {
  async function key(id: string): Promise<Uint8Array | undefined> {
    // Whoever can enqueue a job chooses this ID, so it must not lead out of the folder.
    const path = join(folder, id);
    if (!/^\w[\w.@-]*$/.test(id) || !(await io.isFile(path))) return undefined;
    const hex = (await io.readFile(path)).trim();
    if (!/^[0-9a-f]{64}$/i.test(hex))
      throw usageFailure(`${path} must contain 64 hexadecimal digits`, "create a key with: openssl rand -hex 32");
    return Buffer.from(hex, "hex");
  }
  if (!keyId.includes("{") && (await key(keyId)) === undefined)
    throw usageFailure(`${folder} has no key "${keyId}"`, `openssl rand -hex 32 > ${join(folder, keyId)}`);
  const encrypting = encryption({
    key,
    keyId: ({ tags }) =>
      keyId.replace(tagPlaceholder, (_, name: string) => {
        if (tags[name] === undefined) throw new Error(`The job has no tag "${name}", which --encryption-key-id needs.`);
        return String(tags[name]);
      }),
  });
  return [encrypting, withoutStore];
}
