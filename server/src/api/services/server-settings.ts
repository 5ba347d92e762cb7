// Ensures that a change to a server-wide webhook or policy has reached every shard before the caller gets a response.

import type { HandlerContext } from "@connectrpc/connect";
import { ConfinedAdmin, principalOf } from "../../auth/principal.js";
import { callOf } from "../../util/call-context.js";
import type { ServiceDeps } from "./deps.js";

/**
 * Wraps an RPC handler that changes webhooks or policies. If the change is server-wide, the wrapper delays the response
 * until the change has been copied to all shards.
 */
export function inAllShards<Request, Response>(
  { serverSettings }: Pick<ServiceDeps, "serverSettings">,
  method: (request: Request, context: HandlerContext) => Promise<Response>,
): typeof method {
  return async (request, context) => {
    const response = await method(request, context);
    if (principalOf(callOf(context)) instanceof ConfinedAdmin) await serverSettings.whenCopied();
    return response;
  };
}
