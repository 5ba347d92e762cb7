// The list of requests that wait for jobs to finish. `AwaitJobs` and codeQ's request for a result both use it.

import { EventType, type ParsedId } from "@corvo/engine";
import type { Call } from "@corvo/transport";
import { principalOf } from "../auth/principal.js";
import { namespaceName, readsOf } from "./context.js";
import type { RpcDeps } from "./deps.js";

/** A job ID contains the job's sequence number modulo this value. */
const seqMax = 2 ** 40;
/** These events stand for the removal of unfinished jobs that get no events of their own. */
const removesUnnamedJobs = new Set<number>([EventType.queueCleared, EventType.queueDeleted]);

/** What a request waits for. */
export interface JobWait {
  ids: readonly ParsedId[];
  /** The states that end the wait although the job has not finished. */
  states?: readonly number[];
  forMs: number;
  /** A later wait with the same ID ends this one. */
  waitId?: string;
}

interface Waiter {
  /** The awaited jobs, by sequence number. */
  readonly ids: ReadonlyMap<number, ParsedId>;
  isReady(id: ParsedId): boolean;
  end(): void;
}

/**
 * Wakes the requests that wait for the jobs of one shard. Each job event wakes only the requests that wait for that
 * job, so many waiting requests are cheap, and events are not read at all while none waits.
 */
export class JobWaits {
  /** Whether the node is shutting down, so that no request waits any more. */
  isClosed = false;
  private readonly all = new Set<Waiter>();
  /** The waiters of each job, by its sequence number. */
  private readonly byJob = new Map<number, Set<Waiter>>();
  private readonly byWaitId = new Map<string, Waiter>();
  /** The number of the last event that was checked. */
  private seen = 0;

  constructor(private readonly deps: Pick<RpcDeps, "replica" | "clock" | "guard" | "open">) {}

  /** Returns a function that reports whether a job has finished, is gone, or has one of the states. */
  readiness(call: Call, states: readonly number[] = []): (id: ParsedId) => boolean {
    const reads = readsOf(this.deps, call);
    return (id) => {
      const state = reads.stateOfLive(id);
      return state === undefined || states.includes(state);
    };
  }

  /**
   * Resolves when one of the jobs is ready or the time is up. It resolves earlier if the caller has disconnected or
   * should ask another node. Rejects if the caller has lost access.
   */
  async wait(call: Call, { ids, states, forMs, waitId }: JobWait): Promise<void> {
    const key = waitId ? `${namespaceName(call)} ${waitId}` : "";
    this.byWaitId.get(key)?.end();
    const isReady = this.readiness(call, states);
    if (this.isClosed || call.aborted || forMs <= 0 || ids.length === 0 || ids.some(isReady)) return;

    const { guard, clock, open } = this.deps;
    const who = principalOf(call);
    const undo: (() => void)[] = [];
    try {
      undo.push(open.waitingFetches.enter(call));
      undo.push(open.awaitedJobs.enter(call, ids.length));
      await new Promise<void>((end, reject) => {
        undo.push(this.add({ ids: new Map(ids.map((id) => [id.seq40, id])), isReady, end }, key));
        undo.push(clock.after(forMs, end));
        if (who) undo.push(guard.watch(who, guard.ruleOf(call), (why) => guard.watched.later(() => reject(why))));
        call.onAbort(end);
      });
    } finally {
      for (const step of undo) step();
    }
    guard.checkAgain(call);
  }

  /** Ends the waits for the jobs that have become ready. Call this after each applied log entry. */
  applied(): void {
    if (this.all.size === 0) return;
    const { events } = this.deps.replica.engine;
    const from = this.seen + 1;
    this.seen = events.lastSeq;
    const count = this.seen + 1 - from;
    // Some events may have been discarded already, or there may be more events than awaited jobs.
    if (from < events.firstSeq || count < 0 || count > this.byJob.size) return this.checkAll();
    for (let seq = from; seq <= this.seen; seq++) {
      const slot = events.slot(seq);
      if (removesUnnamedJobs.has(events.typeAt(slot))) return this.checkAll();
      this.check(events.jobSeqAt(slot) % seqMax);
    }
  }

  /** Ends all waits, so that their callers ask again and reach the current leader. */
  endAll(): void {
    for (const waiter of this.all) waiter.end();
  }

  /** Ends all waits, and keeps later requests from waiting. It is part of shutdown. */
  close(): void {
    this.isClosed = true;
    this.endAll();
  }

  /** Adds a waiter, and returns a function that removes it. */
  private add(waiter: Waiter, key: string): () => void {
    if (this.all.size === 0) this.seen = this.deps.replica.engine.events.lastSeq;
    this.all.add(waiter);
    if (key !== "") this.byWaitId.set(key, waiter);
    for (const seq of waiter.ids.keys()) this.byJob.set(seq, (this.byJob.get(seq) ?? new Set()).add(waiter));
    return () => {
      this.all.delete(waiter);
      if (this.byWaitId.get(key) === waiter) this.byWaitId.delete(key);
      for (const seq of waiter.ids.keys()) {
        const ofJob = this.byJob.get(seq)!;
        if (ofJob.delete(waiter) && ofJob.size === 0) this.byJob.delete(seq);
      }
    };
  }

  private checkAll(): void {
    for (const seq of this.byJob.keys()) this.check(seq);
  }

  private check(seq: number): void {
    const waiters = this.byJob.get(seq);
    if (waiters === undefined) return;
    for (const waiter of waiters) if (waiter.isReady(waiter.ids.get(seq)!)) waiter.end();
  }
}
