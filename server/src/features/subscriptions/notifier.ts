// Notifies subscribers over HTTP when an empty queue gets a job, so that workers can sleep instead of polling.

import { SubscriptionService } from "@corvo/gen/codeq/v1/subscription_pb.js";
import { ConditionWaits } from "@corvo/protocol";
import { accessOf, restExtensions, SharedLimit, Turn } from "@corvo/transport";
import { mayKnowQueue } from "../../auth/names.js";
import { defaultNamespace, Principal } from "../../auth/principal.js";
import type { RpcDeps } from "../../rpc/deps.js";
import type { WebhookSender } from "../webhooks/sender.js";
import { codeqNotification } from "./notification.js";
import { queuesOf, type Subscription, subscriptionIn, subscriptionPrefix, tenantPrefix } from "./store.js";

export interface NotifierDeps extends Pick<RpcDeps, "replica" | "options" | "clock" | "nowMs" | "guard"> {
  /** Provides the rate limiter for notifications to codeQ clients. */
  readonly codeq: { buckets: { webhook: { waitMs(url: string, kind: "queue_ready"): number } } };
  readonly codeqMetrics: { countNotification(kind: "queue_ready", eventType: string, isDelivered: boolean): void };
}

interface Subscriber extends Subscription {
  id: string;
}

/**
 * After reloading the subscriptions, the notifier waits for this multiple of the time that the reload took before it
 * reloads them again.
 */
const reloadPauseFactor = 20;
const subscribeAccess = accessOf(SubscriptionService.method.subscribe, restExtensions);

/**
 * Notifies subscribers when a queue gets jobs, at most once per subscriber's minimum interval. Only the leader sends
 * notifications. A failed notification is not retried, because workers also poll for jobs.
 */
export class ReadyNotifier {
  /** The subscribers of each queue, by the queue's full name. */
  private readonly ofQueue = new Map<string, Subscriber[]>();
  /** The subscribers that watch every queue in a namespace, keyed by the namespace's prefix. */
  private readonly ofTenant = new Map<string, Subscriber[]>();
  private readonly byId = new Map<string, Subscriber>();
  private version = -1;
  private readAgainMs = 0;
  private readonly turns = new Map<string, number>();
  private readonly notifiedMs = new Map<string, number>();
  /**
   * The notifications that are postponed because their subscriber was notified too recently. Maps a subscription ID to
   * the queues to notify it about, and to the function that cancels its timer.
   */
  private readonly late = new Map<string, { queues: Set<string>; cancelTimer: () => void }>();
  /**
   * Limits how many notifications are in flight, and shares that limit fairly among namespaces. Notifications above the
   * limit are dropped.
   */
  private readonly inFlight: SharedLimit;
  /** The queues that have new jobs and whose subscribers have not been notified yet. */
  private readonly queuesWithNewJobs = new Set<string>();
  /**
   * Maps a subscription ID to the queues about which the subscriber can now be notified. These notifications were
   * postponed earlier, because the subscriber had been notified too recently.
   */
  private readonly due = new Map<string, Set<string>>();
  private notifying = false;
  /** The number of notifications that have no response yet. */
  private sending = 0;
  private readonly waits = new ConditionWaits();
  private stopped = false;

  constructor(
    private readonly deps: NotifierDeps,
    private readonly client: Pick<WebhookSender, "post">,
  ) {
    this.inFlight = new SharedLimit(deps.options.socketsPerUseMax);
  }

  /**
   * Notifies the subscribers of the given queues. Call this after Raft log entries have been applied, with the queues
   * that were empty and now have a job.
   */
  refilled(queues: readonly string[]): void {
    if (queues.length === 0 || !this.deps.replica.serving) return;
    for (const queue of queues) this.queuesWithNewJobs.add(queue);
    if (!this.notifying) void this.notifyAll();
  }

  /**
   * Sends all notifications that are due. A namespace can have thousands of subscribers and queues, so other work runs
   * in between.
   */
  private async notifyAll(): Promise<void> {
    this.notifying = true;
    const turn = new Turn();
    while (this.queuesWithNewJobs.size + this.due.size > 0 && !this.stopped) {
      // Take the list of queues before reloading the subscriptions. In the opposite order, we could miss someone who
      // subscribed during the reload, just before one of these queues got a job.
      const queues = [...this.queuesWithNewJobs];
      const due = [...this.due];
      this.queuesWithNewJobs.clear();
      this.due.clear();
      if (this.deps.replica.engine.documentsVersion !== this.version) await this.read(turn);
      for (const [id, waiting] of due) await this.notifyDelayed(id, waiting, turn);
      for (const queue of queues) await this.notifyAboutQueue(queue, turn);
    }
    this.notifying = false;
    this.waits.check();
  }

  /** Whether every notification that is due was sent and answered. */
  get isIdle(): boolean {
    return !this.notifying && this.sending === 0;
  }

  whenIdle(): Promise<void> {
    return this.waits.until(() => this.isIdle);
  }

  private async notifyAboutQueue(queue: string, turn: Turn): Promise<void> {
    const subscribers = [...(this.ofQueue.get(queue) ?? []), ...(this.ofTenant.get(tenantPrefix(queue)) ?? [])];
    // Filter by access before choosing subscribers. Only one subscriber in each group is notified, and it must be one
    // that may see the queue.
    const allowed = subscribers.filter((one) => this.mayKnow(one, queue));
    for (const one of this.chosen(queue, allowed)) {
      if (this.stopped) return;
      this.notify(one, queue);
      await turn.end();
    }
    await turn.end();
  }

  /**
   * Sends the notifications that were held back by a subscriber's minimum interval between notifications. Only the
   * first queue that still has jobs is announced now, and the others wait for another interval. Does nothing if the
   * subscription no longer exists.
   */
  private async notifyDelayed(id: string, queues: Set<string>, turn: Turn): Promise<void> {
    const one = this.byId.get(id);
    if (one === undefined || this.stopped) return;
    for (const queue of queues) if (this.depthOf(queue) > 0) this.notify(one, queue);
    await turn.end();
  }

  /**
   * Reports whether a subscriber may be notified about this queue. The API key that created the subscription must still
   * have permission to subscribe, and must have access to the queue. A deleted namespace notifies nobody.
   */
  private mayKnow({ keyHash }: Subscriber, queue: string): boolean {
    const { guard } = this.deps;
    const namespace = tenantPrefix(queue).slice(0, -2);
    if (namespace !== "" && guard.directory.wasDeleted(namespace)) return false;
    if (keyHash === undefined) return true;
    const identity = guard.directory.identityOf(keyHash);
    if (identity === undefined) return false;
    const who = new Principal(identity, namespace || defaultNamespace);
    return guard.lost(who, subscribeAccess) === undefined && mayKnowQueue(who, queue);
  }

  stop(): void {
    this.stopped = true;
    for (const { cancelTimer } of this.late.values()) cancelTimer();
    this.late.clear();
  }

  /**
   * Reloads the subscriptions from the engine. Reloads are rate limited, so this may have to wait. Skipping the reload
   * instead would make a new subscriber miss the pending notifications.
   */
  private async read(turn: Turn): Promise<void> {
    const { clock } = this.deps;
    const waitMs = this.readAgainMs - clock.monotonicMs();
    if (waitMs > 0) await new Promise<void>((resolve) => clock.after(waitMs, resolve, { unref: true }));
    if (this.stopped) return;
    const startMs = clock.monotonicMs();
    const { engine } = this.deps.replica;
    this.version = engine.documentsVersion;
    this.ofQueue.clear();
    this.ofTenant.clear();
    this.byId.clear();
    for (const { name, text, namespace } of engine.allDocuments(subscriptionPrefix)) {
      const prefix = namespace === 0 ? "" : `${engine.namespaceName(namespace)}::`;
      // The fields are copied one by one so that all subscriber objects have the same hidden class in V8. This keeps
      // them fast to read, which happens for every queue.
      const { url, queues, commands, mode, groupId, minIntervalSeconds, keyHash } = subscriptionIn({ text });
      const id = name.slice(subscriptionPrefix.length);
      const subscriber = { id, url, queues, commands, mode, groupId, minIntervalSeconds, keyHash };
      this.byId.set(id, subscriber);
      if (queues.length === 0) put(this.ofTenant, prefix, subscriber);
      for (const queue of queuesOf(subscriber)) put(this.ofQueue, prefix + queue, subscriber);
      await turn.end();
    }
    for (const id of this.notifiedMs.keys()) if (!this.byId.has(id)) this.notifiedMs.delete(id);
    this.turns.clear();
    this.readAgainMs = clock.monotonicMs() + (clock.monotonicMs() - startMs) * reloadPauseFactor;
  }

  /**
   * Chooses whom to notify about a queue: every subscriber in `fanout` mode, one subscriber from each group in `group`
   * mode, and one of the subscribers in `hash` mode.
   */
  private chosen(queue: string, subscribers: readonly Subscriber[]): Subscriber[] {
    const chosen: Subscriber[] = [];
    const groups = new Map<string, Subscriber[]>();
    const hashed: Subscriber[] = [];
    for (const one of subscribers)
      if (one.mode === "group") put(groups, one.groupId, one);
      else (one.mode === "hash" ? hashed : chosen).push(one);
    for (const [groupId, candidates] of groups) {
      const key = `${queue} ${groupId}`;
      const turn = this.turns.get(key) ?? 0;
      this.turns.set(key, turn + 1);
      chosen.push(this.firstAvailable(candidates, turn));
    }
    if (hashed.length > 0) chosen.push(this.firstAvailable(hashed, Math.floor(this.deps.nowMs() / 60_000)));
    return chosen;
  }

  /**
   * Returns the first subscriber that may be notified now, because its minimum interval between notifications has
   * passed. The search begins at the index `start` and wraps around. If there is no such subscriber, returns the
   * subscriber at `start`.
   */
  private firstAvailable(candidates: readonly Subscriber[], start: number): Subscriber {
    for (let i = 0; i < candidates.length; i++) {
      const one = candidates[(start + i) % candidates.length];
      if (this.waitMs(one) <= 0) return one;
    }
    return candidates[start % candidates.length];
  }

  /** Returns the milliseconds until a subscriber may be notified again. */
  private waitMs({ id, minIntervalSeconds }: Subscriber): number {
    return (this.notifiedMs.get(id) ?? Number.NEGATIVE_INFINITY) + minIntervalSeconds * 1000 - this.deps.nowMs();
  }

  /**
   * Notifies a subscriber that a queue has jobs. If the subscriber's minimum interval has not passed yet, the
   * notification is delayed instead of dropped, because a worker may be waiting for it.
   */
  private notify(one: Subscriber, queue: string): void {
    if (!this.mayKnow(one, queue)) return;
    const waitMs = this.waitMs(one);
    if (waitMs <= 0) return void this.send(one, queue);
    const waiting = this.late.get(one.id);
    if (waiting !== undefined) return void waiting.queues.add(queue);
    const queues = new Set([queue]);
    const cancelTimer = this.deps.clock.after(waitMs, () => {
      this.late.delete(one.id);
      if (!this.deps.replica.serving) return;
      this.due.set(one.id, new Set([...(this.due.get(one.id) ?? []), ...queues]));
      if (!this.notifying) void this.notifyAll();
    });
    this.late.set(one.id, { queues, cancelTimer });
  }

  private depthOf(queue: string): number {
    return (this.deps.replica.engine.pendingByPriority(queue) ?? []).reduce((sum, count) => sum + count, 0);
  }

  private async send(one: Subscriber, queue: string): Promise<void> {
    const depth = this.depthOf(queue);
    const { codeq, codeqMetrics, options } = this.deps;
    const tenant = tenantPrefix(queue);
    if (depth === 0 || codeq.buckets.webhook.waitMs(one.url, "queue_ready") > 0) return;
    if (!this.inFlight.add([tenant], 1)) return;
    const nowMs = this.deps.nowMs();
    this.notifiedMs.set(one.id, nowMs);
    const own = queue.slice(tenant.length);
    const eventType = one.commands[one.queues.indexOf(own)] ?? own;
    const { headers, body } = codeqNotification(options.codeq.webhookHmacSecret, eventType, depth, nowMs);
    this.sending++;
    const { error } = await this.client.post(one.url, headers, body);
    this.sending--;
    this.waits.check();
    this.inFlight.add([tenant], -1);
    codeqMetrics.countNotification("queue_ready", eventType, error === "");
  }
}

function put(lists: Map<string, Subscriber[]>, key: string, one: Subscriber): void {
  const list = lists.get(key);
  if (list === undefined) lists.set(key, [one]);
  else list.push(one);
}
