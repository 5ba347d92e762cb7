// Generates the random parts of commands, such as jobs, acks and chains. Values come from small sets, so that they
// collide often.

import type { BatchCallback, ChainJob, ChainSpec, FetchFrom, NewJob, UsageReport } from "./model/command.js";
import type { Rng } from "./random.js";
import type { AckSpec, BatchSpec, FenceSpec, JobSpec, JobToAdd } from "./spec.js";

export const queues = ["a", "b", "mail"] as const;
const keys = ["k1", "k2"] as const;
export const priorities = ["critical", "high", "normal", "low", "High", "2", "3", "9"] as const;

/** Returns a JSON object that is large enough to be stored as a value in the archive. */
export const largeObject = (name: string): string => JSON.stringify({ [name]: name.repeat(1100 / name.length) });

export const payloads = [
  "",
  '{"n":1}',
  '"text"',
  " [1, 2.50] ",
  "null",
  largeObject("payload"),
  '{"ü":"\\u00e9 日本"}',
] as const;
/** These payloads are formatted as `JSON.stringify` would, because the model does not preserve formatting. */
const laterSteps: readonly Omit<ChainJob, "queue">[] = [
  { payload: "" },
  { payload: largeObject("step"), options: { priority: "high", maxRetries: 1, delayMs: 0 } },
  { payload: '{"previous_job_id":"mine","error":2}' },
  { payload: "17" },
  { payload: "[1]", options: { priority: "7", maxRetries: 5, delayMs: 1, tags: '{"risk":"low"}' } },
];
export const jsonObjects = ["{}", '{"step":1}', largeObject("heartbeat")] as const;

export function randomCallback(rng: Rng): BatchCallback {
  return {
    callbackQueue: rng.oneIn(5) ? "" : rng.pick(queues),
    callbackPayload: rng.pick(["", largeObject("batch"), "[7]"]),
  };
}

export function randomBatch(rng: Rng): BatchSpec {
  return { among: rng.weighted({ open: 6, any: 1, missing: 1 }), n: rng.below(5) };
}

/** Returns a chain whose first step is the job itself. */
function randomChain(rng: Rng, queue: string): ChainSpec {
  const handler = () => (rng.oneIn(2) ? { queue: rng.pick(queues), ...rng.pick(laterSteps) } : undefined);
  const next = some(rng, 1, 2, () => ({ queue: rng.pick(queues), ...rng.pick(laterSteps) }));
  return { steps: [{ queue, payload: "" }, ...next], onFailure: handler(), onExit: handler() };
}

/** Returns a step of a chain that the client manages itself, or only a chain ID and a step number. */
function randomRaw(rng: Rng, chain: ChainSpec): Partial<NewJob> {
  const chainId = rng.pick(["", "mine", "mine", "yours"]);
  const chainStep = rng.pick([undefined, 0, 0, 1, 1, 2, -1, -2, -7]);
  if (rng.oneIn(5)) return { chain: undefined, chainId, chainStep, chainConfig: rng.pick(["", '{"mine":1}']) };
  return { chain: { ...chain, raw: true, steps: chain.steps.slice(0, rng.pick([1, 2, 3])) }, chainId, chainStep };
}

/** Returns a job for a step, which cannot have dependencies. */
export function randomStepJob(rng: Rng): JobToAdd {
  return { ...randomJob(rng), after: undefined };
}

export function randomJob(rng: Rng): JobToAdd {
  const job: JobToAdd = { queue: rng.pick(queues), payload: rng.pick(payloads) };
  if (rng.oneIn(3)) job.priority = rng.pick(priorities);
  if (rng.oneIn(3)) {
    job.uniqueKey = rng.pick(keys);
    if (rng.oneIn(2)) job.uniquePeriod = rng.pick([-5, 0, 1, 10, 4_000]);
  }
  if (rng.oneIn(6)) job.idempotencyKey = rng.pick(keys);
  if (rng.oneIn(9)) job.callbackUrl = "https://example.com/ended";
  if (rng.oneIn(2)) job.maxRetries = rng.pick([0, 1, 2, 2, 5, 1_000_000]);
  if (rng.oneIn(2))
    job.retryBackoff = rng.pick([
      "none",
      "fixed",
      "linear",
      "exponential",
      "Fixed",
      "whatever",
      "full_jitter",
      "equal_jitter",
    ]);
  if (rng.oneIn(3)) job.retryBaseDelay = rng.pick(["", "0s", "0", "1ms", "1us", "1s", "1m30s", "2h", "1.5s", "9000h"]);
  if (rng.oneIn(4)) job.retryMaxDelay = rng.pick(["", "0s", "1ms", "3s", "1h"]);
  if (rng.oneIn(8)) job.retryBaseDelayMs = rng.pick([0, 7, 1_000]);
  if (rng.oneIn(8)) job.retryMaxDelayMs = rng.pick([0, 20, 100_000]);
  if (rng.oneIn(5)) job.expireAfter = rng.pick(["", "0s", "1ms", "1500us", "1s", "1m", "24h"]);
  if (rng.oneIn(8)) job.expireAfterMs = rng.pick([0, 1, 2_500]);
  if (rng.oneIn(3))
    job.tags = rng.pick(['{"tenant":"t1"}', '{"tenant":"t2","risk":"high"}', '{"tenant":1,"risk":"high"}', "[]"]);
  if (rng.oneIn(5)) job.checkpoint = job.priority === undefined ? largeObject("first") : '{"cp":0}';
  if (rng.oneIn(10)) job.delayMs = rng.pick([0, 1, 1_000, 30_000]);
  const parent = rng.below(8);
  if (parent === 0) job.parentId = "job_parent";
  if (parent === 1) job.childOf = randomJobSpec(rng);
  if (rng.oneIn(6)) job.joins = randomBatch(rng);
  if (rng.oneIn(6)) job.chain = randomChain(rng, job.queue);
  if (rng.oneIn(9)) Object.assign(job, randomRaw(rng, job.chain ?? randomChain(rng, rng.pick(queues))));
  if (rng.oneIn(5))
    job.after = some(rng, 1, 3, () => ({
      among: rng.weighted({ active: 10, pending: 6, completed: 2, any: 4, missing: 1, forged: 1 }),
      n: rng.below(10),
    }));
  if (job.after && job.after[0].n < 5) job.ignoreMissingDependencies = true;
  if (rng.oneIn(2))
    job.agent = {
      maxIterations: rng.pick([0, 3, -1]),
      maxCostUsd: rng.pick([0, 1.5, -2]),
      iterationTimeout: rng.pick(["", "90s", "1s"]),
    };
  return job;
}

export function randomFrom(rng: Rng): FetchFrom {
  const from = {
    queues: some(rng, 1, 3, () => rng.pick([...queues, "nobody's"])),
    workerId: rng.pick(["w1", "w2", ""]),
    hostname: rng.pick(["host1", ""]),
    leaseDuration: rng.pick([0, -1, 1, 1, 2, 60, 100, 86_400]),
  };
  if (from.workerId === "w1" && from.leaseDuration === 100)
    return { ...from, jobDefaults: [{ maxRetries: 2, retryBaseDelay: "1s", timeLimitMs: from.hostname ? 2_000 : 0 }] };
  return from.workerId === "w2" ? { ...from, stopGraceMs: 1_500 } : from;
}

/** Returns a batch fetch. The workers with the two longest leases prefetch jobs. */
export function randomBatchFrom(rng: Rng): FetchFrom {
  const from = randomFrom(rng);
  return from.leaseDuration < 100 ? from : { ...from, freeSlots: from.leaseDuration === 100 ? 1 : 0 };
}

const amounts = [0, 0.1, 0.25, 1, 1 / 3, 1e-9, 0.000_000_15, -1] as const;

export const randomAck = (rng: Rng): AckSpec => ({
  job: randomLeased(rng),
  fence: randomFence(rng),
  result: rng.pick(["", "", largeObject("result"), "17"]),
  checkpoint: rng.oneIn(4) ? largeObject("ack") : "",
  agentStatus: rng.oneIn(3) ? rng.pick(["continue", "continue", " Continue ", "hold", "done", "what"]) : "",
  holdReason: rng.oneIn(5) ? rng.pick(["mine", " "]) : "",
  stepStatus: rng.oneIn(5) ? rng.pick(["exit", " Exit ", "continue", "what"]) : "",
  usage: randomUsage(rng),
});

export function randomUsage(rng: Rng): UsageReport | undefined {
  if (rng.oneIn(2)) return undefined;
  return { costUsd: rng.pick(amounts), inputTokens: rng.pick([0, 10, -3]), model: rng.pick(["", "m1", " m1 ", "m2"]) };
}

export const randomFence = (rng: Rng): FenceSpec => rng.weighted({ none: 4, right: 8, older: 2, newer: 1 });
export const randomLeased = (rng: Rng): JobSpec =>
  rng.oneIn(5) ? randomJobSpec(rng) : { among: "active", n: rng.below(8) };
export const randomJobSpec = (rng: Rng): JobSpec => ({
  among: rng.weighted({
    any: 6,
    missing: 1,
    forged: 1,
    pending: 2,
    active: 2,
    held: 3,
    completed: 2,
    retrying: 2,
    dead: 3,
    cancelled: 2,
    scheduled: 2,
  }),
  n: rng.below(50),
});

export function some<T>(rng: Rng, min: number, max: number, make: (rng: Rng) => T): T[] {
  return Array.from({ length: min + rng.below(max - min + 1) }, () => make(rng));
}
