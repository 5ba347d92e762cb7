// Generates random programs. To test a new command, give it a weight in `kinds` and a case in `bareSpec`.

import type { Command, JobState } from "./model/command.js";
import { jobStates, jobVerbs } from "./model/command.js";
import {
  jsonObjects,
  largeObject,
  payloads,
  priorities,
  queues,
  randomAck,
  randomBatch,
  randomBatchFrom,
  randomCallback,
  randomFence,
  randomFrom,
  randomJob,
  randomJobSpec,
  randomLeased,
  randomStepJob,
  randomUsage,
  some,
} from "./program-parts.js";
import { randomSchedule, randomSlotReport } from "./program-schedules.js";
import { Rng } from "./random.js";
import type { JobSpec, JobToAdd, Move, Spec, Step, TaskSpec } from "./spec.js";

/** Returns a random program. The same seed always gives the same program. `program-flow.ts` adds flow control. */
export function randomProgram(seed: number, steps: number, otherWeights: Partial<typeof kinds> = {}): Step[] {
  const rng = new Rng(seed);
  // Swarm testing: each program omits some kinds of steps, so that the others occur together more often.
  const weights = { ...kinds, ...otherWeights };
  // A few jobs with their own request IDs: some are repeated unchanged, others with different content.
  const items = Array.from({ length: 5 }, () => withRequestId(randomJob(rng), rng.pick(["i1", "i2", "i3"])));
  for (const kind of Object.keys(weights) as (keyof typeof kinds)[])
    if (kind !== "enqueue" && kind !== "fetch" && rng.oneIn(4)) weights[kind] = 0;
  // Some programs have several namespaces in which everything has the same names.
  const namespaces = rng.oneIn(5) ? ["", "acme", "acme", "zeta"] : [""];
  return Array.from({ length: steps }, () => {
    const specs = some(rng, 1, rng.pick([1, 1, 1, 3, 6]), () =>
      ofNamespace(corrupted(rng, randomSpec(rng, weights), items), rng.pick(namespaces)),
    );
    if (weights.schedule > 0 && rng.oneIn(2)) specs.push(randomSlotReport(rng));
    // A leadership command is the first of its entry and occurs once.
    return { move: randomMove(rng), specs: specs.filter((spec, i) => i === 0 || spec.do !== "leadership") };
  });
}

/** The queue `mail` is paused, cleared and deleted by a pattern, and the other queues by their names. */
const pattern = "m*";

/** Gives a command a caller in this namespace, unless it is an approval policy or one of the leader's commands. */
function ofNamespace(spec: Spec, namespace: string): Spec {
  const shared = spec.do === "command" && spec.command.verb === "setPolicy";
  return namespace === "" || shared || ["tick", "leadership", "slots", "bulkStep", "again"].includes(spec.do)
    ? spec
    : { ...spec, namespace };
}

/** Gives a job a request ID. Its hash is filled in when the job is resolved. */
function withRequestId(job: JobToAdd, id: string): JobToAdd {
  return { ...job, requestId: { id, hash: "" } };
}

/** Puts jobs with request IDs into batches and frames, and sometimes an invalid item into a frame. */
function corrupted(rng: Rng, spec: Spec, items: readonly JobToAdd[]): Spec {
  if (spec.do !== "enqueueBatch" && spec.do !== "lifecycle") return spec;
  if (rng.oneIn(3)) spec.jobs.push(rng.pick(items));
  if (spec.do === "enqueueBatch") return spec;
  if (rng.oneIn(15)) spec.jobs.unshift({ queue: "" });
  if (rng.oneIn(15)) spec.acks.push({ job: { among: "nameless", n: 0 }, fence: "none", result: "" });
  if (rng.oneIn(15)) spec.from = { ...spec.from, queues: [] };
  return spec;
}

const kinds = {
  enqueue: 14,
  enqueueBatch: 4,
  batch: 3,
  fetch: 12,
  fetchBatch: 6,
  ack: 10,
  ackBatch: 4,
  fail: 8,
  release: 4,
  commit: 5,
  heartbeat: 7,
  lifecycle: 6,
  jobVerb: 12,
  revise: 3,
  replay: 6,
  budget: 9,
  policy: 1,
  move: 4,
  priority: 3,
  bulk: 3,
  bulkTask: 7,
  pause: 3,
  clear: 1,
  destroy: 1,
  limit: 4,
  schedule: 5,
  tick: 14,
  leadership: 2,
  again: 4,
};

function randomMove(rng: Rng): Move {
  if (rng.oneIn(40))
    return { setByMs: rng.pick([-86_400_000, -3_600_000, -30_000, -51, 51, 3_600_000, 2_592_000_000]) };
  if (rng.oneIn(4)) return { toTimerAndMs: rng.pick([-1, 0, 0, 1, 5]) };
  return {
    byMs: rng.pick([
      0,
      0,
      0,
      1,
      1,
      2,
      10,
      100,
      999,
      1_000,
      1_001,
      5_000,
      60_000,
      60_001,
      700_000,
      3_599_999,
      3_600_000,
      -1,
      -50,
      -5_000,
      rng.below(3_000),
    ]),
  };
}

function randomSpec(rng: Rng, weights: typeof kinds): Spec {
  const spec = bareSpec(rng, rng.weighted(weights));
  if (rng.oneIn(6) && !["heartbeat", "bulk", "bulkStep", "slots", "tick", "leadership", "again"].includes(spec.do))
    spec.requestId = rng.pick(["r1", "r2", "r3", "r4"]);
  return spec;
}

function bareSpec(rng: Rng, kind: keyof typeof kinds): Spec {
  const queue = rng.pick(queues);
  switch (kind) {
    case "enqueue":
      return rng.oneIn(5)
        ? {
            do: "enqueue",
            job: randomJob(rng),
            scheduledInMs: rng.pick([-1_000, -1_700_000_000_000, 0, 1, 500, 1_000, 30_000, 0.25, 1e11]),
          }
        : { do: "enqueue", job: randomJob(rng) };
    case "enqueueBatch":
      return {
        do: "enqueueBatch",
        jobs: some(rng, 1, 4, randomJob),
        batch: rng.oneIn(3) ? randomCallback(rng) : undefined,
      };
    case "batch":
      return rng.oneIn(2) ? { do: "createBatch", ...randomCallback(rng) } : { do: "sealBatch", of: randomBatch(rng) };
    case "fetch":
      return { do: "fetch", from: randomFrom(rng) };
    case "fetchBatch":
      return { do: "fetchBatch", from: randomBatchFrom(rng), count: rng.pick([0, -3, 1, 2, 3, 100, 20_000]) };
    case "ack":
      return { do: "ack", item: randomAck(rng), keepAbsentResult: rng.oneIn(2) };
    case "ackBatch":
      return { do: "ackBatch", items: some(rng, 1, 4, randomAck), keepAbsentResult: rng.oneIn(2) };
    case "fail":
      return {
        do: "fail",
        job: randomLeased(rng),
        fence: randomFence(rng),
        error: rng.pick(["", "boom", "größer"]),
        backtrace: rng.oneIn(2) ? "at line 1\n".repeat(110) : "",
        ...rng.pick([{}, {}, {}, { final: true }, { retryAfterMs: 0 }, { retryAfterMs: 1_500 }]),
      };
    case "commit":
      return {
        do: "commit",
        item: randomAck(rng),
        keep: rng.oneIn(3),
        checkpoint: rng.oneIn(3) ? '{"cp":"step"}' : "",
        jobs: rng.oneIn(12) ? [{ queue: "" }] : some(rng, 0, 3, randomStepJob),
        keepAbsentResult: rng.oneIn(2),
      };
    case "release":
      return {
        do: "release",
        job: randomLeased(rng),
        fence: randomFence(rng),
        checkpoint: rng.oneIn(3) ? largeObject("back") : "",
        reason: rng.oneIn(3) ? "später" : "",
        ...rng.pick([
          {},
          { unstarted: true },
          { delayMs: 0 },
          { countAttempt: true },
          { cancel: true },
          { delayMs: 1 },
          { delayMs: 30_000 },
        ]),
      };
    case "heartbeat":
      return {
        do: "heartbeat",
        jobs: some(rng, 1, 3, () => ({
          job: randomLeased(rng),
          fence: randomFence(rng),
          progress: rng.oneIn(2) ? rng.pick(jsonObjects) : "",
          checkpoint: rng.oneIn(2) ? rng.pick(jsonObjects) : "",
          usage: randomUsage(rng),
          leaseDuration: rng.pick([0, 0, 1, 300]),
        })),
      };
    case "revise":
      return {
        do: "onJob",
        job: rng.oneIn(4) ? randomJobSpec(rng) : { among: "held", n: rng.below(50) },
        command: {
          verb: "revise",
          payload: rng.oneIn(2) ? rng.pick(payloads) : "",
          checkpoint: rng.oneIn(4) ? largeObject("person") : "",
          note: rng.oneIn(2) ? rng.pick(["please", "größer"]) : "",
        },
      };
    case "replay":
      return {
        do: "onJob",
        job: rng.oneIn(3) ? randomJobSpec(rng) : { among: "agent", n: rng.below(50) },
        command: { verb: "replay", from: rng.pick([0, 1, 1, 1, 2, 3]) },
      };
    case "budget":
      return { do: "command", command: randomBudget(rng) };
    case "policy":
      return { do: "command", command: randomPolicy(rng) };
    case "lifecycle":
      return {
        do: "lifecycle",
        from: randomBatchFrom(rng),
        count: rng.pick([0, 0, 1, 2, 50]),
        acks: some(rng, 0, 3, randomAck),
        jobs: some(rng, 0, 3, randomJob),
        correlation: rng.below(1_000),
      };
    case "jobVerb":
      return randomJobVerb(rng);
    case "move":
      return { do: "onJob", job: randomJobSpec(rng), command: { verb: "move", queue } };
    case "priority":
      return {
        do: "onJob",
        job: fittingJob(rng, ["pending", "pending", "scheduled"]),
        command: { verb: "changePriority", priority: rng.pick(priorities) },
      };
    case "bulk":
      return randomBulk(rng, queue);
    case "bulkTask":
      return randomBulkTask(rng, queue);
    case "pause":
      if (queue === "mail") {
        const verb = rng.pick(["pauseQueues", "pauseQueues", "resumeQueues", "resumeQueues", "resumeQueues"] as const);
        return { do: "command", command: verb === "pauseQueues" ? { verb, pattern, note: "" } : { verb, pattern } };
      }
      return {
        do: "command",
        command: {
          verb: rng.pick(["pauseQueue", "drainQueue", "resumeQueue", "resumeQueue", "resumeQueue"]),
          name: queue,
        },
      };
    case "clear":
      if (queue === "mail")
        return {
          do: "command",
          command: {
            verb: "clearQueues",
            pattern,
            confirm: pattern,
            includeWorkflows: false,
            keepDelayed: false,
            token: "",
          },
        };
      return {
        do: "command",
        command: {
          verb: "clearQueue",
          name: queue,
          keepDelayed: queue === queues[1],
        },
      };
    case "destroy":
      if (queue === "mail") return { do: "command", command: { verb: "destroyQueues", pattern, confirm: pattern } };
      return { do: "command", command: { verb: "destroyQueue", name: queue } };
    case "limit":
      return { do: "command", command: randomLimit(rng, queue) };
    case "schedule":
      return randomSchedule(rng, randomJob(rng));
    case "tick":
      return { do: "tick" };
    case "leadership":
      return { do: "leadership", pauseMs: rng.pick([0, 1, 500, 60_000, 1_000_000]) };
    case "again":
      return { do: "again", n: rng.below(1_000) };
  }
}

function randomBulk(rng: Rng, queue: string): Extract<Spec, { do: "bulk" }> {
  const action = rng.pick([...jobVerbs, "move", "changePriority"] as const);
  const states =
    action === "move" ? jobStates : action === "changePriority" ? (["pending", "scheduled"] as const) : fitting[action];
  return {
    do: "bulk",
    action,
    jobs: some(rng, 1, 5, () => fittingJob(rng, states)),
    queue,
    priority: rng.pick(priorities),
  };
}

/** Returns a command for a bulk task. Most steps process a whole block, and tasks are rarely cancelled. */
function randomBulkTask(rng: Rng, queue: string): Spec {
  const of: TaskSpec = { among: rng.weighted({ running: 12, any: 2, missing: 1 }), n: rng.below(4) };
  const kind = rng.weighted({ start: 3, step: 8, cancel: 1 });
  if (kind === "step")
    return { do: "bulkStep", of, how: rng.weighted({ whole: 6, part: 4, again: 3, before: 1, behind: 1 }) };
  if (kind === "cancel") return { do: "bulkCancel", of };
  const { action, jobs, priority } = randomBulk(rng, queue);
  const more = rng.oneIn(2) ? randomBulk(rng, queue).jobs : [];
  return {
    do: "bulkStart",
    action,
    jobs: rng.oneIn(12) ? [] : [...jobs, ...more],
    blockJobs: rng.pick([1, 2, 2, 3, 500]),
    queue,
    priority,
  };
}

const fitting: Record<(typeof jobVerbs)[number], readonly JobState[]> = {
  retry: ["dead", "cancelled", "completed", "scheduled"],
  requeue: ["dead"],
  cancel: ["pending", "active", "scheduled", "retrying"],
  hold: ["pending", "active", "scheduled", "retrying"],
  approve: ["held"],
  reject: ["held"],
  delete: ["completed", "cancelled", "active", "pending"],
};

/** Returns an operator's command, usually for a job in a state that allows it. */
function randomJobVerb(rng: Rng): Spec {
  const verb = rng.pick(jobVerbs);
  return { do: "onJob", job: fittingJob(rng, fitting[verb]), command: { verb } };
}

/** Selects a job, which is in one of these states in three of four cases. */
function fittingJob(rng: Rng, states: readonly JobState[]): JobSpec {
  return rng.oneIn(4) ? randomJobSpec(rng) : { among: rng.pick(states), n: rng.below(50) };
}

function randomLimit(rng: Rng, queue: string): Command {
  switch (rng.weighted({ concurrency: 4, throttle: 3, unthrottle: 2, depth: 2 })) {
    case "concurrency":
      return { verb: "setConcurrency", name: queue, max: rng.pick([0, 1, 1, 2, -1]) };
    case "throttle":
      return {
        verb: "setThrottle",
        name: queue,
        rate: rng.pick([1, 2, 3]),
        windowMs: rng.pick([1, 100, 1_000, 60_000]),
      };
    case "unthrottle":
      return { verb: "removeThrottle", name: queue };
    case "depth":
      return { verb: "setDepthLimit", name: queue, max: rng.pick([0, 0, 1, 2, 4, -1]) };
  }
}

function randomBudget(rng: Rng): Command {
  const scope = rng.pick(["queue", "queue", "tag", "global"] as const);
  const target =
    scope === "queue" ? rng.pick(queues) : scope === "tag" ? rng.pick(["tenant:t1", "tenant=t2", "risk:high"]) : "*";
  const of = rng.oneIn(4) || scope === "queue" ? "default" : undefined;
  if (rng.oneIn(3)) return { verb: "deleteBudget", scope, target, of };
  // A per-job limit with `reject` on a tag affects only acks; fetches continue.
  if (scope === "tag" && rng.oneIn(2))
    return {
      verb: "setBudget",
      scope,
      target,
      perJobUsd: rng.pick([0, 0.1]),
      removeDailyUsd: true,
      onExceed: "reject",
      of,
    };
  const limit = () => (rng.oneIn(3) ? undefined : rng.pick([0, 0.25, 0.5, 1, 2, 5]));
  const [dailyUsd, perJobUsd] = [limit(), limit()];
  const onExceed = rng.pick(["", "hold", "hold", "reject", "alert_only"] as const);
  return {
    verb: "setBudget",
    scope,
    target,
    dailyUsd,
    perJobUsd,
    // A request that omits `onExceed` keeps the limits that it omits too.
    removeDailyUsd: onExceed !== "" && dailyUsd === undefined,
    removePerJobUsd: onExceed !== "" && perJobUsd === undefined,
    onExceed,
    of,
  };
}

function randomPolicy(rng: Rng): Command {
  return {
    verb: "setPolicy",
    name: rng.pick(["p1", "p2"]),
    mode: rng.pick(["", "any", "all"]),
    enabled: !rng.oneIn(4),
    queue: rng.oneIn(3) ? rng.pick(queues) : "",
    ...(rng.oneIn(3) ? { tagKey: "tenant", tagValue: "t1" } : { tagKey: "", tagValue: "" }),
    minCostUsd: rng.oneIn(3) ? rng.pick([0, 0.5]) : undefined,
    minIteration: rng.oneIn(3) ? 2 : 0,
  };
}
