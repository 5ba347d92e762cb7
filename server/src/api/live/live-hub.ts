// Schedules the live updates of all open dashboards, and limits how much of the event loop they use. In this folder, a
// tenant is a group of callers who may see exactly the same data.

import type { LiveTopic } from "@corvo/gen/corvo/v1/live_pb.js";
import { type Call, type RpcError, rejected } from "@corvo/transport";
import { principalOf, withFrozenAccess } from "../../auth/principal.js";
import type { Board } from "./board.js";
import type { LiveDeps } from "./deps.js";
import { JobChanges } from "./job-changes.js";
import { overviewPartsOf } from "./overview-parts.js";
import { boardOf } from "./topics.js";
import { type Sources, Watcher } from "./watcher.js";

type Request = ConstructorParameters<typeof Watcher>[3];

/** The interval at which updates are sent to open dashboards, in milliseconds. */
const roundIntervalMs = 250;
/**
 * Limits how much CPU time live updates use. After sending updates or refreshing cached rows, the server pauses for
 * this many times the duration of that work, so the work takes at most 4% of the time. Each tenant's refreshes are
 * paused separately, so a slow refresh delays only that tenant's dashboards.
 */
const pauseFactor = 24;
/**
 * While sending updates to open dashboards, the server yields to the event loop after this many milliseconds of work.
 */
const sliceMs = 2;
/** A subscriber is disconnected if it leaves a response unread for this many milliseconds. */
const stuckMsMax = 60_000;

/**
 * After a `Poll` request, the cached rows are kept for this many milliseconds, so that the next poll can reuse them.
 */
const pollCacheMs = 10_000;

/** The connection through which live updates are sent to one subscribed dashboard. */
interface LiveSink {
  /** Sends a response. If the subscriber is slow, it returns a promise that resolves when more can be sent. */
  send(response: Uint8Array): void | Promise<void>;
  end(error: RpcError): void;
}

/**
 * The cached data of one tenant, which is a group of callers who may see the same data. `boards` holds the cached rows
 * of each topic. `call` carries the tenant's permissions, and is used to read the rows during a refresh.
 */
type TenantView = Pick<Sources, "tenant" | "boards"> & { call: Call };

/**
 * Sends periodic live updates to all open dashboards. Subscribers who may see exactly the same data count as one
 * tenant, and share the work of reading, comparing and encoding that data.
 */
export class LiveHub {
  private readonly readers = new Map<Watcher, LiveSink>();
  private readonly changes: JobChanges;
  private tenants = new Map<string, Map<LiveTopic, Board>>();
  private cancelTimer: (() => void) | undefined;
  private isRunning = false;
  private notBeforeMs = 0;
  /**
   * After a slow cache refresh, a tenant must wait before its cache is refreshed again. This map holds the time at
   * which each tenant's wait ends, in milliseconds on the monotonic clock.
   */
  private readonly cooldowns = new Map<string, number>();

  constructor(private readonly deps: LiveDeps) {
    this.changes = new JobChanges(deps.replica.engine.events);
  }

  /**
   * Subscribes a dashboard. `sink` first receives the current state and then every change. Returns a function that ends
   * the subscription.
   */
  watch(call: Call, request: Request, sink: LiveSink): () => void {
    const watcher = new Watcher(this.deps, this.changes, call, request);
    this.readers.set(watcher, sink);
    this.scheduleRound(0);
    return () => {
      this.readers.delete(watcher);
      watcher.close();
    };
  }

  /** Returns the complete current state as one encoded response, for a client that polls instead of streaming. */
  async read(call: Call, request: Request): Promise<Uint8Array> {
    const watcher = new Watcher(this.deps, this.changes, call, request);
    try {
      const [response] = await watcher.next(await this.refresh(this.viewOf(watcher, this.tenants)), true);
      if (this.cancelTimer === undefined) this.scheduleRound(pollCacheMs);
      return response;
    } finally {
      watcher.close();
    }
  }

  private scheduleRound(waitMs: number): void {
    if (this.isRunning) return;
    this.cancelTimer?.();
    const cooldownMs = this.notBeforeMs - this.deps.clock.monotonicMs();
    this.cancelTimer = this.deps.clock.after(Math.max(waitMs, cooldownMs), () => void this.round(), { unref: true });
  }

  private async round(): Promise<void> {
    this.isRunning = true;
    this.cancelTimer = undefined;
    const used = new Map<string, Map<LiveTopic, Board>>();
    const before = process.cpuUsage();
    let costMs = 0;
    let sinceMs = this.deps.clock.monotonicMs();
    this.changes.refresh();
    for (const [watcher, sink] of this.readers) {
      void this.serve(watcher, sink, used);
      const spentMs = this.deps.clock.monotonicMs() - sinceMs;
      if (spentMs < sliceMs) continue;
      costMs += spentMs;
      await new Promise<void>((resolve) => setImmediate(resolve));
      sinceMs = this.deps.clock.monotonicMs();
    }
    const nowMs = this.deps.clock.monotonicMs();
    costMs += nowMs - sinceMs;
    for (const [tenant, untilMs] of this.cooldowns) if (untilMs < nowMs) this.cooldowns.delete(tenant);
    // Drop the cached rows that no subscriber needed in this round of updates.
    this.tenants = used;
    this.notBeforeMs = nowMs + pauseAfter(costMs, before);
    this.isRunning = false;
    if (this.readers.size > 0) this.scheduleRound(roundIntervalMs);
  }

  private async serve(watcher: Watcher, sink: LiveSink, used: Map<string, Map<LiveTopic, Board>>): Promise<void> {
    const nowMs = this.deps.clock.monotonicMs();
    const view = this.viewOf(watcher, used);
    if (watcher.busySinceMs !== 0) {
      if (nowMs - watcher.busySinceMs > stuckMsMax) this.end(watcher, sink, notReading());
      // The previous response is still in progress, so skip this subscriber. A later round will send it the latest
      // state.
      return;
    }
    watcher.busySinceMs = nowMs;
    try {
      if (this.hasOtherLeader()) throw notLeader();
      const sources = (watcher.isNew ? undefined : this.duringCooldown(view)) ?? (await this.refresh(view));
      if (!this.readers.has(watcher)) return;
      for (const response of await watcher.next(sources)) {
        await sink.send(response);
        // Encoding a large state as JSON is slow, so we let other read requests run between two responses.
        await this.deps.readTurns.next(watcher.call);
      }
    } catch (cause) {
      this.end(watcher, sink, cause as RpcError);
    } finally {
      watcher.busySinceMs = 0;
    }
  }

  private end(watcher: Watcher, sink: LiveSink, error: RpcError): void {
    if (this.readers.delete(watcher)) sink.end(error);
  }

  /**
   * Reports whether another node has become the leader. Live updates must come from the leader, because only the leader
   * knows the current throughput rates and workers.
   */
  private hasOtherLeader(): boolean {
    const { cluster } = this.deps;
    return cluster?.hasPeers === true && !cluster.leads && cluster.leader !== undefined;
  }

  /**
   * Returns the caches (`Board` objects) for the dashboard data that a subscriber watches, and creates any that are
   * missing. The caches are also added to `used`, so that they are kept for the next update.
   */
  private viewOf({ call, request }: Watcher, used: Map<string, Map<LiveTopic, Board>>): TenantView {
    const tenant = tenantOf(call);
    const known = used.get(tenant) ?? this.tenants.get(tenant) ?? new Map<LiveTopic, Board>();
    used.set(tenant, known);
    const boards = new Map<LiveTopic, Board>();
    for (const topic of request.topics) {
      const board = known.get(topic) ?? boardOf(this.deps, topic);
      if (board === undefined) continue;
      known.set(topic, board);
      boards.set(topic, board);
    }
    return { tenant, boards, call: withFrozenAccess(call) };
  }

  /**
   * Returns the cached dashboard data of a group of subscribers if it must not be refreshed yet, and otherwise
   * undefined. After a slow refresh, the group has to wait for a cooldown period before the next one.
   */
  private duringCooldown({ tenant, boards }: TenantView): Sources | undefined {
    if (!this.cooldowns.has(tenant)) return undefined;
    const seen = [...boards.values()].map(({ index }) => index);
    const index = Math.min(this.deps.replica.engine.appliedIndex, ...seen);
    return index === -1 ? undefined : { tenant, boards, index };
  }

  /**
   * Refreshes a tenant's cached rows. A slow refresh starts a cooldown period. During that period, the tenant's
   * dashboards are served from the cache, and only new subscriptions and polls trigger another refresh.
   */
  private async refresh({ tenant, boards, call }: TenantView): Promise<Sources> {
    const index = this.deps.replica.engine.appliedIndex;
    const before = process.cpuUsage();
    let tookMs = 0;
    for (const board of boards.values()) tookMs += await board.refresh(call, index);
    if (tookMs > sliceMs) this.cooldowns.set(tenant, this.deps.clock.monotonicMs() + pauseAfter(tookMs, before));
    return { tenant, boards, index };
  }
}

/**
 * Returns how many milliseconds to pause after work that took `tookMs` milliseconds. The pause is proportional to
 * `tookMs` or to the CPU time used since `before`, whichever is less. On a busy machine, the elapsed time alone could
 * make the pause so long that clients would give up and reconnect.
 */
function pauseAfter(tookMs: number, before: NodeJS.CpuUsage): number {
  const { user, system } = process.cpuUsage(before);
  return Math.min(tookMs, (user + system) / 1000) * pauseFactor;
}

/** Returns a key that is equal for callers who may see exactly the same data. */
function tenantOf(call: Call): string {
  const who = principalOf(call);
  if (who === undefined) return "";
  return JSON.stringify([who.namespace, who.identity.queueScope, who.overAll, overviewPartsOf(call)]);
}

function notReading(): RpcError {
  return rejected(
    "UNAVAILABLE",
    "The stream was closed because the client read nothing for 60 seconds. Reconnect to continue.",
  );
}

function notLeader(): RpcError {
  return rejected("NOT_LEADER", "The cluster has a new leader. Retry the request.", { retryAfterMs: 100 });
}
