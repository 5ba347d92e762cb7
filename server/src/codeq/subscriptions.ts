// Implements codeQ's subscriptions, with which workers ask to be notified over HTTP when tasks are ready.

import type { ServiceImpl } from "@connectrpc/connect";
import type { SubscriptionService } from "@corvo/gen/codeq/v1/subscription_pb.js";
import { limits, parseHttpUrl } from "@corvo/protocol";
import { type Call, rejected } from "@corvo/transport";
import {
  addSubscription,
  renewSubscription,
  type SubscriptionSpec,
  tenantPrefix,
} from "../features/subscriptions/store.js";
import { hostCheck } from "../features/webhooks/addresses.js";
import { callOf } from "../util/call-context.js";
import { wholeSeconds } from "../util/times.js";
import { codeqCaller } from "./caller.js";
import { invalidRequest } from "./create.js";
import type { CodeqDeps } from "./deps.js";
import { queueOf } from "./task.js";

const intervalSecondsMax = 86_400;

export const subscriptionService = (deps: CodeqDeps): ServiceImpl<typeof SubscriptionService> => ({
  async subscribe({ callbackUrl, eventTypes, deliveryMode, groupId, minIntervalSeconds, ttlSeconds }, context) {
    const call = callOf(context);
    if (callbackUrl === "") throw invalidRequest("invalid body");
    const url = callbackUrl.length > limits.webhookUrlBytesMax ? undefined : parseHttpUrl(callbackUrl);
    if (url === undefined) throw invalidRequest("invalid callback url");
    const blocked = hostCheck(deps.options)?.(url.hostname);
    if (blocked !== undefined) throw invalidRequest(`invalid callback url: ${blocked}`);
    const mode = deliveryMode === "" ? "fanout" : deliveryMode;
    if (mode !== "fanout" && mode !== "group" && mode !== "hash") throw invalidRequest("invalid deliveryMode");
    if (mode === "group" && groupId === "") throw invalidRequest("groupId is required");
    if (isLong(groupId)) throw invalidRequest(`groupId is longer than ${limits.queueNameBytesMax} bytes`);
    const commands = commandsFor(call, eventTypes);
    const spec: SubscriptionSpec = {
      url: callbackUrl,
      queues: commands.map(queueOf),
      commands,
      mode,
      groupId,
      minIntervalSeconds: Math.min(
        minIntervalSeconds > 0 ? minIntervalSeconds : deps.options.codeq.subscriptionMinIntervalSeconds,
        intervalSecondsMax,
      ),
    };
    const { id, expiresMs } = await addSubscription(deps, call, spec, ttlSeconds);
    return { subscriptionId: id, expiresAt: wholeSeconds(expiresMs) };
  },
  async renewSubscription({ id, ttlSeconds }, context) {
    const expiresMs = await renewSubscription(deps, callOf(context), id, ttlSeconds);
    if (expiresMs === undefined) throw rejected("NOT_FOUND", "not-found");
    return { subscriptionId: id, expiresAt: wholeSeconds(expiresMs) };
  },
});

/**
 * Returns the task types ("commands" in codeQ) to subscribe to. An empty list means all types. Throws if the worker
 * asked for a type that it may not claim.
 */
function commandsFor(call: Call, asked: readonly string[]): string[] {
  const { eventTypes } = codeqCaller(call).rights;
  const all = eventTypes.includes("*");
  if (asked.length > limits.fetchQueuesMax)
    throw invalidRequest(
      `a subscription can list at most ${limits.fetchQueuesMax} eventTypes; split them over several subscriptions`,
    );
  const wanted = asked.filter((one) => one.trim() !== "");
  if (wanted.some(isLong)) throw invalidRequest(`an event type is longer than ${limits.queueNameBytesMax} bytes`);
  if (!all && wanted.some((one) => !eventTypes.includes(one))) throw rejected("FORBIDDEN", "event type not allowed");
  const commands = wanted.length > 0 ? wanted : all ? [] : [...eventTypes];
  // Reject task types that start with a namespace prefix. The default tenant's queues have no prefix, so it could
  // otherwise use a type such as `acme::mail` to watch a queue of the tenant `acme`.
  if (commands.some((one) => tenantPrefix(one) !== "")) throw rejected("FORBIDDEN", "event type not allowed");
  return commands;
}

/**
 * Reports whether a name in a subscription is too long. The length is limited because each renewal writes the whole
 * subscription to the Raft log again.
 */
function isLong(name: string): boolean {
  return Buffer.byteLength(name) > limits.queueNameBytesMax;
}
