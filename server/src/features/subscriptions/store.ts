// Creates and renews the subscriptions through which codeQ workers ask to be notified of new jobs. Each subscription
// is a JSON document in the replicated state, and expires unless it is renewed.

import { randomUUID } from "node:crypto";
import type { DocumentRecord } from "@corvo/engine";
import { type Call, RpcError } from "@corvo/transport";
import { type Principal, principalOf } from "../../auth/principal.js";
import { readsOf } from "../../rpc/context.js";
import type { RpcDeps } from "../../rpc/deps.js";
import { putDocument } from "../../rpc/put-document.js";

/** Each subscription is stored in the replicated state as a JSON document whose name starts with this prefix. */
export const subscriptionPrefix = "subscription/";

/** Describes where and how a worker wants to be notified of new jobs. */
export interface SubscriptionSpec {
  url: string;
  /** The queues to watch. An empty list means all queues of the namespace. */
  queues: string[];
  /**
   * The command (codeQ's term for a task type) for each item of `queues`, spelled exactly as the worker sent it. The
   * worker's token only lets it claim tasks with that spelling.
   */
  commands: string[];
  mode: "fanout" | "group" | "hash";
  groupId: string;
  minIntervalSeconds: number;
}

export interface Subscription extends SubscriptionSpec {
  /** The hash of the API key that created or last renewed the subscription. It is undefined for other credentials. */
  keyHash?: string;
}

/** How long a subscription lasts if its worker asks for 0 seconds or less. */
const ttlSecondsDefault = 300;
const ttlSecondsMax = 31 * 86_400;

/** Adds a subscription to the caller's namespace. */
export async function addSubscription(deps: RpcDeps, call: Call, spec: SubscriptionSpec, ttlSeconds: number) {
  const who = principalOf(call);
  const id = randomUUID();
  const text = JSON.stringify({ ...spec, keyHash: keyHashOf(who) } satisfies Subscription);
  const expiresMs = expiryOf(deps.nowMs(), ttlSeconds, who);
  await putDocument(deps, call, { name: subscriptionPrefix + id, text, expiresMs });
  return { id, expiresMs };
}

/**
 * Renews a subscription and returns its new expiry time, or undefined if the caller's namespace has no such
 * subscription.
 */
export async function renewSubscription(
  deps: RpcDeps,
  call: Call,
  id: string,
  ttlSeconds: number,
): Promise<number | undefined> {
  const who = principalOf(call);
  const name = subscriptionPrefix + id;
  const found = readsOf(deps, call).document(name);
  if (found === undefined) return undefined;
  const text = JSON.stringify({ ...subscriptionIn(found), keyHash: keyHashOf(who) });
  const expiresMs = expiryOf(deps.nowMs(), ttlSeconds, who);
  try {
    // `replaces` makes the write fail if the subscription has changed since it was read. A renewal therefore cannot
    // bring back a subscription that has just expired.
    await putDocument(deps, call, { name, text, expiresMs, replaces: found.revision });
    return expiresMs;
  } catch (cause) {
    if (!(cause instanceof RpcError && cause.reason === "WRONG_STATE")) throw cause;
    return readsOf(deps, call).document(name)?.expiresMs;
  }
}

export function subscriptionIn({ text }: Pick<DocumentRecord, "text">): Subscription {
  return JSON.parse(text) as Subscription;
}

/** Returns a subscription's queues without duplicates. Their names have no namespace prefix. */
export function queuesOf({ queues }: Pick<SubscriptionSpec, "queues">): string[] {
  return [...new Set(queues)];
}

/** Returns the namespace prefix of a full queue name, such as `acme::`. It is empty for the default namespace. */
export function tenantPrefix(queue: string): string {
  const end = queue.indexOf("::");
  return end === -1 ? "" : queue.slice(0, end + 2);
}

/**
 * Returns a subscription's expiry time in Unix milliseconds. A subscription normally ends when the caller's credential
 * expires, but it is never cut to less than `ttlSecondsDefault`. Otherwise a codeQ worker, which renews at fixed
 * intervals, would lose its subscription whenever it renewed with a token that was about to expire.
 */
function expiryOf(nowMs: number, ttlSeconds: number, who: Principal | undefined): number {
  const after = (seconds: number): number => Math.ceil(nowMs / 1000 + seconds) * 1000;
  const validMs = Math.min(who?.identity.expiresAtMs || Infinity, who?.session?.expiresAtMs ?? Infinity);
  const wantedMs = after(Math.min(ttlSeconds > 0 ? ttlSeconds : ttlSecondsDefault, ttlSecondsMax));
  return Math.min(wantedMs, Math.max(Math.floor(validMs / 1000) * 1000, after(ttlSecondsDefault)));
}

function keyHashOf(who: Principal | undefined): string | undefined {
  return who?.credentialKind === "key" ? who.identity.keyHash : undefined;
}
