import { commandFlags, type Refusal, refuse } from "@corvo/protocol";
import { refused } from "@corvo/transport";
import type { Group } from "../group.js";
import type { Shard } from "./shard.js";

/** The only shard. `what`: what is refused, because it does not work with several shards yet. */
export function onlyShard({ shards }: Pick<Group, "shards">, what: string): Shard {
  if (shards.length > 1) throw refused("UNSUPPORTED", notYet(what));
  return shards[0];
}

/** `instead`: what the caller can do. */
export function unsupported(what: string, field?: string, instead?: string): Refusal {
  return refuse("UNSUPPORTED", instead === undefined ? notYet(what) : `${notYet(what)}; ${instead}`, { field });
}

const notYet = (what: string): string => `${what}: not supported with several shards yet`;

/** The server itself. */
export const everybody = { flags: commandFlags.allNamespaces, namespace: "" };
