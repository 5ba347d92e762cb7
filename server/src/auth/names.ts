// Translates between the queue names that a caller uses (`mail`) and full names, which include the namespace
// (`acme::mail`). It also decides which queues a caller may see. This is needed for waiting fetches, the event log, the
// search index and usage records, which all use full names. The engine's `Reads` class does its own translation.

import { foreignName } from "@corvo/engine";
import { type RpcError, rejected } from "@corvo/transport";
import { toRpcError } from "../util/messages.js";
import type { Principal } from "./principal.js";

/** A predicate on the full names of queues. */
export type QueueFilter = (queue: string) => boolean;

/** Reports whether a caller may see the queue with this full name. Without a principal, every queue is visible. */
export function mayKnowQueue(principal: Principal | undefined, queue: string): boolean {
  if (principal === undefined || principal.seesAll) return true;
  const { prefix, identity } = principal;
  if (prefix === "" ? queue.includes("::") : !queue.startsWith(prefix)) return false;
  // A queue named just `acme::`, with nothing after the prefix, belongs to the namespace `default` and not to `acme`.
  if (prefix !== "" && queue === prefix) return false;
  return identity.inScope === undefined || identity.inScope(queue.slice(prefix.length));
}

/** Returns a filter for the queues that a caller may see, or undefined if it may see all of them. */
export function knownQueues(principal: Principal | undefined): QueueFilter | undefined {
  if (principal === undefined || principal.seesAll) return undefined;
  return (queue) => mayKnowQueue(principal, queue);
}

/** Converts a queue's full name, such as `acme::mail`, to the name within the caller's namespace, such as `mail`. */
export function ownName(principal: Principal | undefined, queue: string): string {
  return principal !== undefined && queue.startsWith(principal.prefix) ? queue.slice(principal.prefix.length) : queue;
}

/** Returns a queue's full name, and throws if the caller may not use the queue. An empty name stays empty. */
export function fullName(principal: Principal | undefined, queue: string): string {
  if (principal === undefined || queue === "") return queue;
  const { prefix, identity } = principal;
  const own = ownName(principal, queue);
  if (prefix === "" && own.includes("::") && !principal.seesAll)
    throw principal.ownsServerSettings
      ? toRpcError(foreignName("queue", own))
      : denied(`queue "${own}" is in another namespace`);
  if (identity.inScope !== undefined && !identity.inScope(own))
    throw denied(`queue "${own}" is outside the key's queue scope`);
  return prefix + own;
}

function denied(message: string): RpcError {
  return rejected("FORBIDDEN", message);
}
