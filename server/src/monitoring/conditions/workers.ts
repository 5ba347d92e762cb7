// Detects queues whose workers are missing or have stopped responding. Only the shard leader reports these problems,
// because only the leader sees waiting fetches, and one log line for the whole cluster is enough.

import { formatJobId } from "@corvo/protocol";
import type { EventHub } from "../../features/events/event-hub.js";
import { lacksWorker } from "../../features/workers/missing-workers.js";
import type { WorkerRegistry } from "../../features/workers/worker-registry.js";
import type { RpcDeps } from "../../rpc/deps.js";
import type { Condition } from "./condition-log.js";

/** The parts of one shard that these checks read. */
export interface QueueWatchDeps extends Pick<RpcDeps, "replica" | "clock" | "log"> {
  readonly events: EventHub;
  readonly workers: WorkerRegistry;
}

/**
 * Each check examines at most this many queues, because a server can have 100,000 queues. The next check continues
 * where the previous check stopped.
 */
const queuesPerCheck = 500;
/**
 * A queue must lack workers for this long before it is reported, because workers need time to reconnect after a restart
 * or a change of leader.
 */
const reconnectMs = 15_000;
/**
 * The warning about a queue's expired leases ends once no lease has expired for this long. A job that crashes its
 * worker is usually retried sooner, so repeated crashes count as one problem.
 */
const crashQuietMs = 5 * 60_000;
const deathsPerMinuteMax = 10;
const runbook = "docs/operations/troubleshooting.md#workers-are-crashing";

const unlessLeader =
  ({ replica }: QueueWatchDeps) =>
  () =>
    replica.serving ? undefined : "this node is no longer the leader";

/** Returns a function that finds the queues of a shard whose ready jobs have no worker. */
export function watchQueues(deps: QueueWatchDeps): () => Condition[] {
  const { replica, clock, workers } = deps;
  function* scan(): Generator<undefined, Condition[]> {
    const found: Condition[] = [];
    const nowMs = clock.nowMs();
    let seen = 0;
    for (const queue of replica.engine.queueActivity(nowMs, (name) => replica.waiters.has(name), workers.slotsOf)) {
      if (lacksWorker(queue, nowMs))
        found.push({
          starts: "a queue has ready jobs but no worker",
          ends: "a queue is no longer waiting for a worker",
          level: "warn",
          subject: { queue: queue.name },
          facts: {
            pending: queue.pending,
            hint: "start a worker for this queue, and check that producers and workers use the same queue name",
            runbook: "docs/operations/troubleshooting.md#a-queue-has-no-workers",
          },
          ageMs: nowMs - Math.max(queue.oldestPendingMs, queue.why?.atMs ?? 0),
          delayMs: reconnectMs,
          whyUnknown: unlessLeader(deps),
        });
      if (++seen % queuesPerCheck === 0) yield;
    }
    return found;
  }
  let scanning = scan();
  let latest: Condition[] = [];
  return () => {
    const step = replica.serving ? scanning.next() : scanning.return([]);
    if (step.done) [latest, scanning] = [step.value, scan()];
    return latest;
  };
}

/**
 * Watches the events of all shards for expired leases, and logs each job that becomes dead because its lease expired.
 */
export class ExpiredLeases {
  private readonly byQueue = new Map<string, Condition>();
  private deaths = { sinceMs: Number.NEGATIVE_INFINITY, count: 0 };

  constructor(shards: readonly QueueWatchDeps[]) {
    for (const deps of shards) {
      const { engine } = deps.replica;
      const { events } = engine;
      let [seenSeq, seenCount] = [events.lastSeq, engine.eventsOf("reclaimed")];
      // This callback runs after every log entry and must be cheap, so it reads the new events only if the count of
      // expired leases has risen.
      deps.events.onEntry(() => {
        const count = engine.eventsOf("reclaimed");
        if (count > seenCount && deps.replica.serving) this.read(deps, seenSeq);
        seenSeq = events.lastSeq;
        seenCount = count;
      });
    }
  }

  /** Returns a condition for each queue in which a lease has expired since the previous call. */
  take(): Condition[] {
    const found = [...this.byQueue.values()];
    this.byQueue.clear();
    return found;
  }

  private read(deps: QueueWatchDeps, afterSeq: number): void {
    const expired = new Map<number, { job: string; worker: string; attempt: number }>();
    const { events } = deps.replica.engine;
    for (let seq = Math.max(afterSeq + 1, events.firstSeq); seq <= events.lastSeq; seq++) {
      const event = events.record(seq);
      const { type, queue, jobSeq, attempt, workerId: worker } = event;
      if (type === "reclaimed") {
        const facts = { job: formatJobId(event.jobCreatedMs, jobSeq), worker, attempt };
        expired.set(jobSeq, facts);
        this.byQueue.set(queue, {
          starts: "a worker stopped responding, and the leases of its jobs expired",
          ends: "leases have stopped expiring in a queue",
          level: "warn",
          subject: { queue },
          facts: { ...facts, hint: "check whether the worker crashed, was killed or is blocked", runbook },
          quietMs: crashQuietMs,
          whyUnknown: unlessLeader(deps),
        });
      } else if (type === "retrying") expired.delete(jobSeq);
      else if (type === "dead" && expired.has(jobSeq)) this.died(deps, { queue, ...expired.get(jobSeq) });
    }
  }

  private died({ log, clock }: QueueWatchDeps, facts: Record<string, unknown>): void {
    const nowMs = clock.monotonicMs();
    if (nowMs - this.deaths.sinceMs >= 60_000) this.deaths = { sinceMs: nowMs, count: 0 };
    const count = ++this.deaths.count;
    if (count <= deathsPerMinuteMax)
      log.warn("a job died because its worker stopped responding", {
        ...facts,
        hint: "the job may be crashing its worker; find the cause before you retry it",
        runbook,
      });
    else if (count === deathsPerMinuteMax + 1)
      log.warn(
        "more jobs died because their workers stopped responding; they are not logged individually for the next minute",
        {
          hint: "run corvo error list to see why jobs are failing",
        },
      );
  }
}
