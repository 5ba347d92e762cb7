import { randomUUID } from "node:crypto";
import type { ServiceImpl } from "@connectrpc/connect";
import type { SubscriptionService } from "@corvo/gen/codeq/v1/subscription_pb.js";
import { limits, parseHttpUrl } from "@corvo/protocol";
import { type Call, refused } from "@corvo/transport";
import type { Group } from "../group.js";
import { callOf } from "../rpc/call-context.js";
import { readsOf } from "../rpc/context.js";
import { codeqCaller } from "./caller.js";
import { wrong } from "./create.js";
import { putDocument } from "./documents.js";
import { wholeSeconds } from "./task.js";

/** Names of the documents that contain subscriptions. */
export const subscriptionPrefix = "codeq/subscription/";

/** A worker that wants to know when there are tasks. */
export interface Subscription {
  callbackUrl: string;
  /** As the worker writes them: its token allows no other spelling in a claim. Empty: all. */
  commands: string[];
  deliveryMode: "fanout" | "group" | "hash";
  groupId: string;
  minIntervalSeconds: number;
  /** Of the key of Corvo that has made or last renewed it. Undefined: it was another credential. */
  keyHash?: string;
}

const ttlSecondsDefault = 300;
const ttlSecondsMax = 31 * 86_400;
const intervalSecondsMax = 86_400;

export const subscriptionService = (group: Group): ServiceImpl<typeof SubscriptionService> => {
  const store = async (call: Call, id: string, subscription: Subscription, ttlSeconds: number) => {
    const { isOfCorvo, identity } = codeqCaller(call);
    const keyHash = isOfCorvo && identity.credential === "key" ? identity.keyHash : undefined;
    const text = JSON.stringify({ ...subscription, keyHash });
    const seconds = Math.min(ttlSeconds > 0 ? ttlSeconds : ttlSecondsDefault, ttlSecondsMax);
    const expiresMs = Math.ceil(group.nowMs() / 1000 + seconds) * 1000;
    await putDocument(group, call, { name: subscriptionPrefix + id, text, expiresMs });
    return { subscriptionId: id, expiresAt: wholeSeconds(expiresMs) };
  };
  return {
    async subscribe({ callbackUrl, eventTypes, deliveryMode, groupId, minIntervalSeconds, ttlSeconds }, context) {
      const call = callOf(context);
      if (callbackUrl === "") throw wrong("invalid body");
      if (!isUrl(callbackUrl)) throw wrong("invalid callback url");
      const mode = deliveryMode === "" ? "fanout" : deliveryMode;
      if (mode !== "fanout" && mode !== "group" && mode !== "hash") throw wrong("invalid deliveryMode");
      if (mode === "group" && groupId === "") throw wrong("groupId is required");
      if (isLong(groupId)) throw wrong(`groupId is longer than ${limits.queueNameBytesMax} bytes`);
      const subscription: Subscription = {
        callbackUrl,
        commands: commandsFor(call, eventTypes),
        deliveryMode: mode,
        groupId,
        minIntervalSeconds: Math.min(
          minIntervalSeconds > 0 ? minIntervalSeconds : group.options.codeq.subscriptionMinIntervalSeconds,
          intervalSecondsMax,
        ),
      };
      return store(call, randomUUID(), subscription, ttlSeconds);
    },
    async renewSubscription({ id, ttlSeconds }, context) {
      const call = callOf(context);
      const found = readsOf(group, call).document(subscriptionPrefix + id);
      if (found === undefined) throw refused("NOT_FOUND", "not-found");
      return store(call, id, JSON.parse(found.text) as Subscription, ttlSeconds);
    },
  };
};

/** Workers hear only of what they may claim. */
function commandsFor(call: Call, asked: readonly string[]): string[] {
  const { eventTypes } = codeqCaller(call).rights;
  const all = eventTypes.includes("*");
  const wanted = asked.filter((one) => one.trim() !== "");
  if (wanted.length > limits.fetchQueuesMax) throw wrong(`more than ${limits.fetchQueuesMax} eventTypes`);
  if (wanted.some(isLong)) throw wrong(`an event type is longer than ${limits.queueNameBytesMax} bytes`);
  if (!all && wanted.some((one) => !eventTypes.includes(one))) throw refused("FORBIDDEN", "event type not allowed");
  const commands = wanted.length > 0 ? wanted : all ? [] : [...eventTypes];
  // The default tenant has no prefix, so `acme::mail` would be a queue of acme.
  if (commands.some((one) => tenantPrefix(one) !== "")) throw refused("FORBIDDEN", "event type not allowed");
  return commands;
}

/** Each renewal writes the whole subscription again. */
function isLong(name: string): boolean {
  return Buffer.byteLength(name) > limits.queueNameBytesMax;
}

/** What the names of a tenant's queues begin with in the whole server. Empty: the default tenant. */
export function tenantPrefix(queue: string): string {
  const end = queue.indexOf("::");
  return end === -1 ? "" : queue.slice(0, end + 2);
}

function isUrl(text: string): boolean {
  return text.length <= limits.webhookUrlBytesMax && parseHttpUrl(text) !== undefined;
}
