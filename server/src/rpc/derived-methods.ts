// Provides generic handlers for the RPC methods that need no hand-written code. A method that has the `command` option
// in its `.proto` definition is validated, written to the Raft log and applied by the engine. A read-only method that
// the engine lists in `rpcQueries` is answered directly from the engine's state.
import type { DescMethod, DescMethodUnary, Message } from "@bufbuild/protobuf";
import type { HandlerContext } from "@connectrpc/connect";
import { isQuery } from "@corvo/engine";
import { findVerb, isRefusal } from "@corvo/protocol";
import { callOf } from "../util/call-context.js";
import { toRpcError } from "../util/messages.js";
import { command } from "./commands.js";
import { readsOf } from "./context.js";
import type { RpcDeps } from "./deps.js";

/**
 * Returns a generic implementation for an RPC that maps directly to a Raft command or an engine query. Throws for any
 * other RPC, so that a missing handler stops the server from starting.
 */
export function deriveMethod(deps: RpcDeps, method: DescMethod): (request: Message, context: HandlerContext) => object {
  if (findVerb(method) !== undefined) return command(deps, method as DescMethodUnary);
  if (!isQuery(method))
    throw new Error(
      `Nothing implements the rpc ${method.name}. Give it the command option, add it to the rpcQueries of an engine feature, or write a handler in api/services.`,
    );
  return (request, context) => {
    const response = readsOf(deps, callOf(context)).query(method, request, deps.nowMs());
    if (isRefusal(response)) throw toRpcError(response);
    return response;
  };
}
