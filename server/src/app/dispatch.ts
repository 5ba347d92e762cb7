// Routes each call to the shard that stores the caller's namespace. Every shard has its own instances of the API
// services, which work only on that shard's data. This file merges the routes of all shards into a single list.
import type { Call, Handler, Route } from "@corvo/transport";
import { confined, Principal } from "../auth/principal.js";
import { belongsToServer, needsShard } from "../shards/methods.js";
import { type NamespaceShards, noShardYet } from "../shards/namespaces.js";

/** Merges the routes of all shards into one list. `ofShards` must list each shard's routes in the same order. */
export function dispatchByNamespace(ofShards: readonly Route[][], namespaces: NamespaceShards): Route[] {
  if (ofShards.length === 1) return ofShards[0];
  return ofShards[0].map((route, at) => {
    const [isOfServer, mustHaveShard] = [belongsToServer(route.method), needsShard(route.method)];
    const choose = (call: Call): Handler => {
      const who = call.principal;
      if (!(who instanceof Principal)) return route.handler;
      const shard = namespaces.shardOf(who.namespace);
      // Authentication normally assigns the caller's namespace to a shard before we get here. If the namespace still
      // has no shard, the call fails. Falling back to shard 0 would be unsafe, because the namespace could later be
      // assigned to another shard, where its jobs would not be found.
      if (shard === undefined && mustHaveShard) throw noShardYet(who.namespace);
      if (!isOfServer) call.principal = confined(who);
      return ofShards[shard ?? 0][at].handler;
    };
    return { ...route, handler: delegate(route.handler.kind, choose) };
  });
}

/**
 * Returns a handler that calls `choose` for each call, and forwards the call to the chosen handler. That handler must
 * be of the given `kind`.
 */
function delegate(kind: Handler["kind"], choose: (call: Call) => Handler): Handler {
  const chosen = <Kind>(call: Call) => choose(call) as Extract<Handler, { kind: Kind }>;
  switch (kind) {
    case "unary":
      return { kind, handle: (call, request) => chosen<"unary">(call).handle(call, request) };
    case "server_stream":
      return { kind, handle: async (call, request, out) => chosen<"server_stream">(call).handle(call, request, out) };
    case "bidi":
      return { kind, open: (call, out) => chosen<"bidi">(call).open(call, out) };
  }
}
