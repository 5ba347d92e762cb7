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

/** Changes are sent up to four times per second. */
const roundIntervalMs = 250;
/**
 * After each round and each cache refresh, the hub pauses for this multiple of the time spent. A tenant therefore uses
 * at most 4 % of the event loop, and only delays its own subscribers.
 */
const pauseFactor = 24;
/** A round yields to other work whenever it has run for this long. */
const sliceMs = 2;
/** A subscriber that leaves a response unread for this long is disconnected. */
const stuckMsMax = 60_000;

/** After a poll, the cached rows are kept this long, so that the next poll can reuse them. */
const pollCacheMs = 10_000;

/** Receives the responses for one subscriber. */
interface LiveSink {
  /** Sends a response. If the subscriber is slow, it returns a promise that resolves when more can be sent. */
  send(response: Uint8Array): void | Promise<void>;
  end(error: RpcError): void;
}

/** A tenant's boards, and a call that has the tenant's access, with which the boards are refreshed. */
type TenantView = Pick<Sources, "tenant" | "boards"> & { call: Call };

/**
 * Sends live updates to dashboards in rounds. A tenant's rows are read, compared and encoded once for all of its
 * subscribers.
 */
export class LiveHub {
  private readonly readers = new Map<Watcher, LiveSink>();
  private readonly changes: JobChanges;
  private tenants = new Map<string, Map<LiveTopic, Board>>();
  private cancelTimer: (() => void) | undefined;
  private isRunning = false;
  private notBeforeMs = 0;
  /** For each tenant whose last refresh was slow, the monotonic time before which its caches are not refreshed. */
  private readonly cooldowns = new Map<string, number>();

  constructor(private readonly deps: LiveDeps) {
    this.changes = new JobChanges(deps.replica.engine.events);
  }

  /** Sends the state and its changes until the returned function is called. */
  watch(call: Call, request: Request, sink: LiveSink): () => void {
    const watcher = new Watcher(this.deps, this.changes, call, request);
    this.readers.set(watcher, sink);
    this.scheduleRound(0);
    return () => {
      this.readers.delete(watcher);
      watcher.close();
    };
  }

  /** Returns the complete state once, for a poll. */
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
    // Boards that no subscriber used in this round are dropped.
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
      // The subscriber gets the latest state once it has read the previous response.
      return;
    }
    watcher.busySinceMs = nowMs;
    try {
      if (this.hasOtherLeader()) throw notLeader();
      const sources = (watcher.isNew ? undefined : this.duringCooldown(view)) ?? (await this.refresh(view));
      if (!this.readers.has(watcher)) return;
      for (const response of await watcher.next(sources)) {
        await sink.send(response);
        // Encoding a large state as JSON is slow, so other reads get a turn between responses.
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

  /** Reports whether another node has become the leader. Only the leader knows the rates and the workers. */
  private hasOtherLeader(): boolean {
    const { cluster } = this.deps;
    return cluster?.hasPeers === true && !cluster.leads && cluster.leader !== undefined;
  }

  /** Returns the boards that a subscriber needs, and adds them to `used`, which keeps them until the next round. */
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
   * Returns the tenant's boards without refreshing them if the tenant is in a cooldown, and otherwise undefined. The
   * parts of a response that do not come from boards stay current.
   */
  private duringCooldown({ tenant, boards }: TenantView): Sources | undefined {
    if (!this.cooldowns.has(tenant)) return undefined;
    const seen = [...boards.values()].map(({ index }) => index);
    const index = Math.min(this.deps.replica.engine.appliedIndex, ...seen);
    return index === -1 ? undefined : { tenant, boards, index };
  }

  /** Refreshes a tenant's boards, and starts a cooldown for the tenant if that was slow. */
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
 * Returns the length of the pause that follows `tookMs` of work. It is based on CPU time, because on a busy machine the
 * elapsed time would cause pauses so long that clients would reconnect.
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
