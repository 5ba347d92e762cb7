import type { DescMessage, DescMethodUnary, MessageShape } from "@bufbuild/protobuf";
import type { HandlerContext as ConnectContext } from "@connectrpc/connect";
import { type ClientVerb, commandRule } from "@corvo/protocol";
import { refused } from "@corvo/transport";
import { defaultNamespace } from "../auth/principal.js";
import type { Group } from "../group.js";
import { callOf } from "../rpc/call-context.js";
import { command } from "../rpc/commands.js";
import { namespaceName } from "../rpc/context.js";

/** A command for a worker that exists or has an order. Its waiting fetches then follow the order. */
export function orderMethod<I extends DescMessage, O extends DescMessage>(
  group: Group,
  method: DescMethodUnary<I, O>,
  verb: ClientVerb,
): (request: MessageShape<I> & { id: string }, context: ConnectContext) => Promise<MessageShape<O>> {
  const order = command(group, method, commandRule(verb));
  return async (request, context) => {
    const { id } = request;
    const namespace = namespaceName(callOf(context));
    if (group.replica.engine.workerOrder(namespace, id) === "" && !isListed(group, namespace, id))
      throw refused("NOT_FOUND", `worker "${id}" not found`, { field: "id" });
    const response = await order(request, context);
    group.workerOrders.changed(namespace, id);
    return response;
  };
}

function isListed({ replica, workers }: Group, namespace: string, id: string): boolean {
  if (workers.has(namespace, id)) return true;
  for (const worker of replica.engine.eachWorker())
    if (worker.id === id && worker.namespace === (namespace || defaultNamespace)) return true;
  return false;
}
