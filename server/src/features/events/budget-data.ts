// Prevents events from revealing server-wide spending to a subscriber who may see only one namespace.

import { decodeUtf8 } from "@corvo/protocol";

/**
 * Reports whether an event says that a server-wide daily budget is exhausted. The data of such an event reveals the
 * spending of all namespaces, so it must be hidden from subscribers who may see only one namespace.
 */
export function revealsOthers(type: string, data: Uint8Array): boolean {
  if (data.length === 0 || type !== "budget_exceeded") return false;
  const { namespace, scope, limit } = JSON.parse(decodeUtf8(data)) as {
    namespace?: string;
    scope: string;
    limit: string;
  };
  return namespace === undefined && scope !== "queue" && limit === "daily";
}
