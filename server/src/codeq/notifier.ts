import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { SubscriptionService } from "@corvo/gen/codeq/v1/subscription_pb.js";
import { accessOf, restExtensions, SharedLimit, Turn } from "@corvo/transport";
import { mayKnowQueue } from "../auth/names.js";
import { defaultNamespace, Principal } from "../auth/principal.js";
import type { Group } from "../group.js";
import type { WebhookClient } from "../webhooks/client.js";
import { signedHeaders } from "./sign.js";
import { type Subscription, subscriptionPrefix, tenantPrefix } from "./subscriptions.js";
import { queueOf } from "./task.js";

interface Subscriber extends Subscription {
  id: string;
}

/** Maximum number of notifications at a time. Tenants share it; those above it are not sent. */
const inFlightMax = 256;
/** Reading all subscriptions again takes at most one part in so many of the time. */
const readShare = 20;
const subscribeAccess = accessOf(SubscriptionService.method.subscribe, restExtensions);

/**
 * Tells subscribers that a queue without tasks has one. Only the leader does, once, and without another attempt: workers
 * look for tasks by themselves, too.
 */
export class ReadyNotifier {
  /** Subscribers of a queue, by its name in the whole server. */
  private readonly ofQueue = new Map<string, Subscriber[]>();
  /** Subscribers of all queues of a tenant, by the prefix of their names. */
  private readonly ofTenant = new Map<string, Subscriber[]>();
  private version = -1;
  private readAgainMs = 0;
  private readonly turns = new Map<string, number>();
  private readonly toldMs = new Map<string, number>();
  /** By subscription: the queues whose notification waits for the end of its interval. */
  private readonly late = new Map<string, { queues: Set<string>; timer: NodeJS.Timeout }>();
  private readonly inFlight = new SharedLimit(inFlightMax);
  /** Queues that have got tasks, but their subscribers were not told yet. */
  private readonly news = new Set<string>();
  private telling = false;
  private stopped = false;

  constructor(
    private readonly group: Pick<Group, "replica" | "options" | "nowMs" | "codeq" | "codeqMetrics" | "guard">,
    private readonly client: Pick<WebhookClient, "post">,
  ) {}

  /** Call it after entries were applied. `queues`: those that had no task and got one. */
  refilled(queues: readonly string[]): void {
    if (queues.length === 0 || !this.group.replica.serving) return;
    for (const queue of queues) this.news.add(queue);
    if (!this.telling) void this.tellAll();
  }

  /** A tenant can have thousands of subscribers and queues, so other work runs in between. */
  private async tellAll(): Promise<void> {
    this.telling = true;
    const turn = new Turn();
    while (this.news.size > 0 && !this.stopped) {
      // Those who subscribed before these queues got tasks are in the state now.
      const queues = [...this.news];
      this.news.clear();
      if (this.group.replica.engine.documentsVersion !== this.version) await this.read(turn);
      for (const queue of queues) await this.tellOf(queue, turn);
    }
    this.telling = false;
  }

  private async tellOf(queue: string, turn: Turn): Promise<void> {
    const subscribers = [...(this.ofQueue.get(queue) ?? []), ...(this.ofTenant.get(tenantPrefix(queue)) ?? [])];
    // Before the choice: a member that may not be told must not take the notification of its group.
    const allowed = subscribers.filter((one) => this.mayKnow(one, queue));
    for (const one of this.chosen(queue, allowed)) {
      if (this.stopped) return;
      this.tell(one, queue);
      await turn.end();
    }
    await turn.end();
  }

  /** False: the key of the subscription could not make it now, or has no access to this queue. */
  private mayKnow({ keyHash }: Subscriber, queue: string): boolean {
    if (keyHash === undefined) return true;
    const { guard } = this.group;
    const identity = guard.directory.identityOf(keyHash);
    if (identity === undefined) return false;
    const who = new Principal(identity, tenantPrefix(queue).slice(0, -2) || defaultNamespace);
    return guard.lost(who, subscribeAccess) === undefined && mayKnowQueue(who, queue);
  }

  stop(): void {
    this.stopped = true;
    for (const { timer } of this.late.values()) clearTimeout(timer);
    this.late.clear();
  }

  /** Waits if the last read was a moment ago: with the old list, a new subscriber would never learn of these tasks. */
  private async read(turn: Turn): Promise<void> {
    const waitMs = this.readAgainMs - performance.now();
    if (waitMs > 0) await sleep(waitMs, undefined, { ref: false });
    if (this.stopped) return;
    const startMs = performance.now();
    const { engine } = this.group.replica;
    this.version = engine.documentsVersion;
    this.ofQueue.clear();
    this.ofTenant.clear();
    const ids = new Set<string>();
    for (const { name, text, namespace } of engine.allDocuments(subscriptionPrefix)) {
      const prefix = namespace === 0 ? "" : `${engine.namespaceName(namespace)}::`;
      // Field by field, so that all subscribers have one shape: they are read for each queue.
      const { callbackUrl, commands, deliveryMode, groupId, minIntervalSeconds, keyHash }: Subscription =
        JSON.parse(text);
      const id = name.slice(subscriptionPrefix.length);
      const subscriber: Subscriber = { id, callbackUrl, commands, deliveryMode, groupId, minIntervalSeconds, keyHash };
      ids.add(subscriber.id);
      if (subscriber.commands.length === 0) put(this.ofTenant, prefix, subscriber);
      for (const queue of new Set(subscriber.commands.map(queueOf))) put(this.ofQueue, prefix + queue, subscriber);
      await turn.end();
    }
    for (const id of this.toldMs.keys()) if (!ids.has(id)) this.toldMs.delete(id);
    this.turns.clear();
    this.readAgainMs = performance.now() + (performance.now() - startMs) * readShare;
  }

  /** All with the mode `fanout`, one of each group, and one with the mode `hash`. */
  private chosen(queue: string, subscribers: readonly Subscriber[]): Subscriber[] {
    const chosen: Subscriber[] = [];
    const groups = new Map<string, Subscriber[]>();
    const hashed: Subscriber[] = [];
    for (const one of subscribers)
      if (one.deliveryMode === "group") put(groups, one.groupId, one);
      else (one.deliveryMode === "hash" ? hashed : chosen).push(one);
    for (const [groupId, members] of groups) {
      const key = `${queue} ${groupId}`;
      const turn = this.turns.get(key) ?? 0;
      this.turns.set(key, turn + 1);
      chosen.push(this.freeFrom(members, turn));
    }
    if (hashed.length > 0) chosen.push(this.freeFrom(hashed, Math.floor(this.group.nowMs() / 60_000)));
    return chosen;
  }

  /** One of them that may be told now, beginning with this number, or else the one with this number. */
  private freeFrom(members: readonly Subscriber[], start: number): Subscriber {
    for (let i = 0; i < members.length; i++) {
      const one = members[(start + i) % members.length];
      if (this.waitMs(one) <= 0) return one;
    }
    return members[start % members.length];
  }

  /** Until the subscriber may be told again. */
  private waitMs({ id, minIntervalSeconds }: Subscriber): number {
    return (this.toldMs.get(id) ?? Number.NEGATIVE_INFINITY) + minIntervalSeconds * 1000 - this.group.nowMs();
  }

  /** Tells the subscriber now, or after its interval if there are still tasks: a worker that waits for it must not miss them. */
  private tell(one: Subscriber, queue: string): void {
    if (!this.mayKnow(one, queue)) return;
    const waitMs = this.waitMs(one);
    if (waitMs <= 0) return void this.send(one, queue);
    const waiting = this.late.get(one.id);
    if (waiting !== undefined) return void waiting.queues.add(queue);
    const queues = new Set([queue]);
    const timer = setTimeout(() => {
      this.late.delete(one.id);
      if (!this.group.replica.serving) return;
      // One now, the others after further intervals.
      for (const late of queues) if (this.depthOf(late) > 0) this.tell(one, late);
    }, waitMs);
    this.late.set(one.id, { queues, timer });
  }

  private depthOf(queue: string): number {
    return (this.group.replica.engine.pendingByPriority(queue) ?? []).reduce((sum, count) => sum + count, 0);
  }

  private async send({ id, callbackUrl, commands }: Subscriber, queue: string): Promise<void> {
    const queueDepth = this.depthOf(queue);
    const { codeq, codeqMetrics, options } = this.group;
    const tenant = tenantPrefix(queue);
    if (queueDepth === 0 || codeq.buckets.webhook.waitMs(callbackUrl, "queue_ready") > 0) return;
    if (!this.inFlight.add([tenant], 1)) return;
    const nowMs = this.group.nowMs();
    this.toldMs.set(id, nowMs);
    const own = queue.slice(tenant.length);
    const eventType = commands.find((command) => queueOf(command) === own) ?? own;
    const sentAt = new Date(nowMs).toISOString().replace(/\.\d+Z$/, "Z");
    const claimUrl = "/v1/codeq/tasks/claim";
    const news = { eventType, available: true, queueDepth, claimUrl, sentAt, notificationId: `ntf-${randomUUID()}` };
    const body = Buffer.from(JSON.stringify(news));
    const headers = signedHeaders(options.codeq.webhookHmacSecret, body, nowMs);
    const { error } = await this.client.post(callbackUrl, headers, body);
    this.inFlight.add([tenant], -1);
    codeqMetrics.told("queue_ready", eventType, error === "");
  }
}

function put(lists: Map<string, Subscriber[]>, key: string, one: Subscriber): void {
  const list = lists.get(key);
  if (list === undefined) lists.set(key, [one]);
  else list.push(one);
}
