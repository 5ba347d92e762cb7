// Builds the commands that the leader proposes on its own.

import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import {
  encodeLeadershipCommand,
  encodePurgeCommand,
  encodeStateHashCommand,
  type PurgeCommandInit,
} from "@corvo/gen/corvo/internal/v1/log_fast.js";
import { Verb } from "@corvo/protocol";
import type { Command } from "./commands.js";

/** Creates a command that the leader issues itself, without a caller. */
export function internalCommand(verb: Verb, body: Uint8Array = nothing): Command {
  return { verb, flags: 0, namespace: "", principal: "", requestHash: undefined, body };
}

/** Encodes a LEADERSHIP command, which tells the engine that the last `pauseMs` must not count against leases. */
export function leadershipBody(pauseMs: number): Uint8Array {
  const w = new Writer(16);
  encodeLeadershipCommand(w, { pauseMs });
  return w.copy();
}

/** Describes which finished jobs to delete. `PurgeCommand` in log.proto documents the fields. */
export type Purge = PurgeCommandInit;

export function purgeCommand(what: Purge): Command {
  const w = new Writer(32);
  encodePurgeCommand(w, what);
  return internalCommand(Verb.PURGE, w.copy());
}

export function stateHashBody(index: number, hashLow: number, hashHigh: number): Uint8Array {
  const w = new Writer(32);
  encodeStateHashCommand(w, { index, hashLow, hashHigh });
  return w.copy();
}

const nothing = new Uint8Array(0);
