import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeKeysUsedCommand } from "@corvo/gen/corvo/internal/v1/auth_fast.js";
import { Verb } from "@corvo/protocol";
import type { ReplicaAccess } from "../shards/interfaces.js";
import type { Directory } from "./key-directory.js";

/** Maximum number of keys in one command. */
const keysMax = 1000;

/** Records in the log which keys were used since the last call: one command for all, or none. */
export function noteUsedKeys(directory: Directory, replica: ReplicaAccess): void {
  const used = [...directory.identities()].filter((identity) => identity.used).slice(0, keysMax);
  if (used.length === 0) return;
  for (const identity of used) identity.used = false;
  const w = new Writer();
  encodeKeysUsedCommand(w, { keyHashes: used.map((identity) => identity.keyHash) });
  const again = (): void => {
    for (const identity of used) identity.used = true; // recorded the next time
  };
  replica.submit(
    { verb: Verb.KEYS_USED, flags: 0, namespace: "", principal: "", requestHash: undefined, body: w.copy() },
    { answer: () => {}, refused: again },
  );
}
