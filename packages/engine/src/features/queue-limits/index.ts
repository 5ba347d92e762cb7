// Limits on a whole queue: how many jobs run at once, how many start within a time window, and how many may wait. A new
// limit never affects jobs that are already running or waiting.

import { RemedyAction } from "@corvo/gen/corvo/v1/explain_pb.js";
import { QueueService } from "@corvo/gen/corvo/v1/queue_pb.js";
import type { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { isRefusal, type Refusal, refuse } from "@corvo/protocol";
import { command, defineFeature, perCommand } from "../../core/feature.js";
import {
  type ExplainSubject,
  formatTime,
  listedMax,
  type Reason,
  ReasonCode,
  runningTimes,
} from "../../core/reasons.js";
import { existingQueue, getOrCreateQueue } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { textOf } from "../../core/tables/bytes.js";
import { EventType } from "../../core/tables/event-types.js";
import { List, type Queue, resumesAttempt } from "../../core/tables/queues.js";
import { Hashed } from "../../core/tables/rolling-hash.js";
import { uniqueKeyHolder } from "../unique-keys/index.js";
import { LimitsGate, ThrottleLog } from "./gate.js";

const { method } = QueueService;

export const queueLimits = defineFeature({
  commands: [
    command(method.setConcurrency, (s, { name, max }) =>
      changeLimits(s, getOrCreateQueue(s, name), (gate) => (gate.concurrencyMax = Math.max(0, max))),
    ),
    command(method.setDepthLimit, (s, { name, max }) =>
      changeLimits(s, getOrCreateQueue(s, name), (gate) => (gate.depthMax = Math.max(0, max))),
    ),
    command(method.setThrottle, (s, { name, rate, windowMs }) => {
      if (rate <= 0)
        return refuse("INVALID_VALUE", `Invalid value ${rate} for "rate": use a number greater than 0.`, {
          field: "rate",
        });
      if (windowMs <= 0)
        return refuse("INVALID_VALUE", `Invalid value ${windowMs} for "window_ms": use a number greater than 0.`, {
          field: "window_ms",
        });
      return changeLimits(s, getOrCreateQueue(s, name), (gate) => {
        gate.throttle ??= new ThrottleLog(rate, windowMs);
        gate.throttle.change(rate, windowMs, s.logTimeMs);
      });
    }),
    command(method.removeThrottle, (s, { name }) =>
      changeLimits(s, existingQueue(s, name), (gate) => (gate.throttle = undefined)),
    ),
  ],
  hooks: {
    admitToQueue: depthRefusal,
    explainQueue: explainLimits,
    restoreGate: LimitsGate.restore,
    describeQueue(queue, settings) {
      const gate = limitsOf(queue);
      settings.maxConcurrency = gate?.concurrencyMax ?? 0;
      settings.maxDepth = gate?.depthMax ?? 0;
      settings.rateLimit = gate?.throttle?.rate ?? 0;
      settings.rateWindowMs = gate?.throttle?.windowMs ?? 0;
    },
  },
});

function limitsOf(queue: Queue): LimitsGate | undefined {
  return queue.gates.find((gate) => gate instanceof LimitsGate);
}

function changeLimits(s: State, queue: Queue | Refusal | undefined, change: (gate: LimitsGate) => void) {
  if (isRefusal(queue)) return queue;
  if (queue !== undefined) {
    const gate = limitsOf(queue) ?? new LimitsGate();
    change(gate);
    const others = queue.gates.filter((other) => other !== gate);
    s.queues.setGates(queue, gate.settings.some((value) => value !== 0) ? [...others, gate] : others);
    for (const value of gate.settings) s.hash.mix(Hashed.gate, queue.serial, value);
    if (queue.pending > 0) s.wake(queue);
    s.emitQueueEvent(EventType.queueLimitsChanged, queue);
  }
  return { status: "ok" };
}

/** What the earlier jobs of a list will add once the whole list has been checked. */
const listed = perCommand(() => ({
  jobs: new Map<Queue, number>(),
  keys: new Set<string>(),
  start: -1,
  repeats: false,
}));

/** Reports whether a request counts towards a depth limit. A job that will turn out to be a duplicate needs no room. */
export function needsRoom(s: State, r: EnqueueRequestReader, queue: Queue, inList: boolean): boolean {
  const list = listed(s);
  // Several depth limits can ask about the same item, which must not count as a repetition of itself.
  if (inList && list.start !== r.start)
    Object.assign(list, { start: r.start, repeats: repeatsEarlierItem(s, r, queue) });
  return !(inList && list.repeats) && uniqueKeyHolder(s, queue, r) === undefined;
}

/** Rejects a job if its queue is full. */
function depthRefusal(s: State, r: EnqueueRequestReader, queue: Queue, inList: boolean): Refusal | undefined {
  const max = limitsOf(queue)?.depthMax ?? 0;
  if (max === 0 || !needsRoom(s, r, queue, inList)) return undefined;
  const added = inList ? (listed(s).jobs.get(queue) ?? 0) + 1 : 1;
  if (inList) listed(s).jobs.set(queue, added);
  const depth = queue.pending + queue.blocked + queue.scheduled + queue.retrying + queue.waiting;
  if (depth + added <= max) return undefined;
  const message = `Queue ${queue.ownName} is full: it has ${depth} waiting, and its maximum size is ${max}. Retry later, or raise the limit.`;
  // A second is short enough to keep a busy queue filled, and long enough that hours of retries cost little.
  return refuse("QUEUE_FULL", message, { field: "queue", retryAfterMs: 1000 });
}

function repeatsEarlierItem(s: State, r: EnqueueRequestReader, queue: Queue): boolean {
  const { keys } = listed(s);
  const repeats = (...candidates: [scope: string, key: string][]): boolean => {
    const given = candidates.filter(([, key]) => key !== "").map(([scope, key]) => `${scope} ${key}`);
    if (given.some((key) => keys.has(key))) return true;
    for (const key of given) keys.add(key);
    return false;
  };
  return (
    repeats([`idempotency ${queue.serial}`, r.idempotencyKey]) ||
    repeats(["request", r.requestId], [`unique ${queue.serial}`, r.uniqueKey])
  );
}

function explainLimits({ s, row: explained, queue, name, nowMs }: ExplainSubject, reasons: Reason[]): void {
  const { concurrencyMax = 0, throttle } = limitsOf(queue) ?? {};
  if (concurrencyMax > 0 && queue.leases >= concurrencyMax) {
    const stopping = queue.revokedLeases > 0 ? `, ${queue.revokedLeases} still stopping` : "";
    const jobIds: string[] = [];
    const startsMs: number[] = [];
    const workers = new Set<string>();
    for (let row = queue.head[List.active]; row !== -1 && jobIds.length < listedMax; row = s.jobs.next(row)) {
      jobIds.push(s.jobId(row));
      startsMs.push(s.jobs.startedMs(row));
      const worker = s.workers.byNumber[s.jobs.worker(row)];
      if (worker !== undefined && worker.idBytes > 0) workers.add(textOf(worker.name, 0, worker.idBytes));
    }
    const { sentence, atMs } = runningTimes(startsMs, nowMs);
    reasons.push({
      code: ReasonCode.concurrencyLimit,
      message: `Queue ${name} has reached its concurrency limit of ${concurrencyMax} (${queue.active} running${stopping}).${sentence}`,
      atMs,
      limit: concurrencyMax,
      current: queue.leases,
      jobIds,
      workers: [...workers],
      remedy: { action: RemedyAction.SET_QUEUE_CONCURRENCY, name, value: concurrencyMax * 2 },
    });
  }
  if (throttle === undefined || throttle.room(nowMs) > 0) return;
  if (explained === -1 ? queue.resumable > 0 : s.jobs.hasFlag(explained, resumesAttempt)) return;
  const untilMs = throttle.freeAtMs(nowMs);
  reasons.push({
    code: ReasonCode.throttled,
    message: `Queue ${name} has reached its rate limit of ${throttle.rate} per ${throttle.windowMs} ms. The next job can start at ${formatTime(untilMs)}.`,
    untilMs,
    limit: throttle.rate,
    current: throttle.rate,
  });
}
