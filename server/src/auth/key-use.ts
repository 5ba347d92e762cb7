import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeKeysUsedCommand } from "@corvo/gen/corvo/internal/v1/auth_fast.js";
import { Verb } from "@corvo/protocol";
import type { ReplicaAccess } from "../shards/interfaces.js";
import type { Directory } from "./key-directory.js";
import type { Identity } from "./principal.js";

/** Maximum number of keys in one command. */
const keysMax = 1000;

/** Records in the log which keys were used since the last call. */
export function noteUsedKeys(directory: Directory, replica: ReplicaAccess): void {
  const used = [...directory.identities()].filter((identity) => identity.used);
  for (let at = 0; at < used.length; at += keysMax) submit(used.slice(at, at + keysMax), replica);
}

function submit(used: readonly Identity[], replica: ReplicaAccess): void {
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
