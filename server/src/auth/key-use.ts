// Records when each API key was last used. A request only sets the key's `used` flag in memory, and the flagged keys
// are later written to the Raft log in batches.

import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeKeysUsedCommand } from "@corvo/gen/corvo/internal/v1/auth_fast.js";
import { isRefusal, Verb } from "@corvo/protocol";
import { internalCommand } from "@corvo/replica";
import type { CommandRelay } from "../cluster/relay.js";
import { detach } from "../util/uncaught.js";
import type { Directory } from "./key-directory.js";
import type { Identity } from "./principal.js";

/** The maximum number of API keys in one `KEYS_USED` command. */
const keysMax = 1000;

/** Writes to the Raft log which API keys have been used since this function last ran. */
export function noteUsedKeys(directory: Directory, relay: Pick<CommandRelay, "call">): void {
  const used = [...directory.identities()].filter((identity) => identity.used);
  for (let at = 0; at < used.length; at += keysMax) submit(used.slice(at, at + keysMax), relay);
}

function submit(used: readonly Identity[], relay: Pick<CommandRelay, "call">): void {
  for (const identity of used) identity.used = false;
  const w = new Writer();
  encodeKeysUsedCommand(w, { keyHashes: used.map((identity) => identity.keyHash) });
  const recorded = relay.call(internalCommand(Verb.KEYS_USED, w.copy())).then((outcome) => {
    // If the command fails, the keys are flagged as used again, so that the next run of `noteUsedKeys` records them.
    if (isRefusal(outcome)) for (const identity of used) identity.used = true;
  });
  detach("recording when API keys were last used", recorded);
}
