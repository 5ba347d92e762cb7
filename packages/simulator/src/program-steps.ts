// Generates random programs that use durable steps. They are ordinary programs, some with flow control, between whose commands
// workers write steps and output, and callers send signals, answer questions and retry jobs.

import type { Command, StepUpdate, StepWrite } from "./model/command.js";
import { rollbackOf, stepsToUndo } from "./model/rollback.js";
import type { Job } from "./model/state.js";
import { randomProgram } from "./program.js";
import { randomFlowProgram } from "./program-flow.js";
import { largeObject, queues, randomFence, randomJob, randomJobSpec, randomUsage, some } from "./program-parts.js";
import { Rng } from "./random.js";
import type { JobSpec, Spec, Step, UpdateSpec } from "./spec.js";

/** Each kind of step has its own few names, so that many writes repeat an earlier one and few change its kind. */
const names = { run: ["r1", "r2", "r3", "r4", "r5"], wait: ["w1", "w2", "w3", "w4", "w5"], call: ["c1", "c2", "c3"] };
const allNames = Object.values(names).flat();
const signals = ["paid", "sent"];
const values = ["", "1", "null", largeObject("value")];

const weights = {
  enqueue: 8,
  enqueueBatch: 1,
  batch: 1,
  lifecycle: 2,
  commit: 2,
  replay: 0,
  budget: 2,
  bulkTask: 1,
  pause: 0,
  limit: 1,
  schedule: 0,
  jobVerb: 16,
  tick: 20,
};

/** Returns a random program with durable steps. Most moves of its clock are short, so that leases last for a while. */
export function randomStepProgram(seed: number, steps: number): Step[] {
  const rng = new Rng(seed ^ 0x57e9);
  const mix = {
    run: 3,
    wait: rng.pick([2, 8]),
    call: rng.pick([1, 3, 9]),
    reserve: rng.pick([0, 2, 8]),
    settle: 1,
    begin: 2,
    cancel: 1,
    skip: 1,
  };
  const program = rng.oneIn(4) ? randomFlowProgram(seed, steps) : randomProgram(seed, steps, weights);
  return program.map(({ move, specs }) => {
    // A family needs many commands in a row to be cancelled, retried, leased and continued.
    const added = some(rng, 1, mix.call > 3 ? 5 : 2, () => ({
      ...randomSpec(rng, mix),
      namespace: specs.at(-1)?.namespace,
    }));
    return { move: rng.oneIn(4) ? move : { byMs: rng.pick([0, 1, 99, 100]) }, specs: [...specs, ...added] };
  });
}

/** Returns a program of `randomStepProgram` in which many steps have undos, and workers mostly run them in a rollback. */
export function randomUndoProgram(seed: number, steps: number): Step[] {
  const rng = new Rng(seed ^ 0x0d0);
  const program = randomStepProgram(seed, steps);
  const updates = program.flatMap(({ specs }) => specs).flatMap((spec) => (spec.do === "writeSteps" ? spec.items : []));
  for (const update of updates) {
    update.items = update.items.map((write) => {
      const { name, begin, reserveUsd, call, settle } = write;
      if (rng.oneIn(3)) return write;
      if (settle) return { name, afterVersion: 0, undoKey: name };
      return begin || reserveUsd || call?.detached === false ? { ...write, undoKey: name } : write;
    });
    if (!rng.oneIn(8)) update.undos = some(rng, 1, 3, randomUndo);
  }
  return program;
}

/** Returns a program with a few small families, whose children often roll back before their parents do. */
export function randomFamilyRollbackProgram(seed: number, steps: number): Step[] {
  const rng = new Rng(seed ^ 0xfa3);
  const mix = { run: 1, wait: 0, call: 5, reserve: 0, settle: 0, begin: 6, cancel: 1, skip: 0 };
  const withUndo = (write: StepWrite): StepWrite =>
    (write.begin || write.call?.detached === false) && !rng.oneIn(4) ? { ...write, undoKey: write.name } : write;
  const next = (): Spec => {
    const job = (among: JobSpec["among"]): JobSpec => ({ among, n: rng.below(12) });
    switch (rng.weighted({ enqueue: 1, write: 14, fail: 6, fetch: 8, tick: 4, continueCall: 3, other: 8 })) {
      case "enqueue":
        return { do: "enqueue", job: randomJob(rng) };
      case "write": {
        const [items, undos] = [[withUndo(randomWrite(rng, mix))], some(rng, 3, 3, randomUndo)];
        return { do: "writeSteps", items: [{ job: job("active"), fence: "right", items, undos }] };
      }
      case "fail":
        return { do: "fail", job: job("active"), fence: "right", error: "boom", backtrace: "", final: true };
      case "fetch":
        return {
          do: "fetchBatch",
          count: 3,
          from: { queues: [...queues], workerId: "w1", hostname: "", leaseDuration: 60 },
        };
      case "tick":
        return { do: "tick" };
      case "continueCall":
        return { do: "continueCall", n: rng.below(12) };
      case "other":
        return randomSpec(rng, mix);
    }
  };
  return Array.from({ length: steps }, () => ({ move: { byMs: 100 }, specs: some(rng, 1, 4, next) }));
}

function randomUndo(rng: Rng): Omit<StepWrite, "name"> {
  if (rng.oneIn(6)) return { afterVersion: 0, begin: true };
  const failure = rng.oneIn(5) ? { error: "boom", retryable: rng.oneIn(2) } : {};
  return { afterVersion: 0, run: { result: "", usage: randomUsage(rng), ...failure } };
}

type Mix = Record<"run" | "wait" | "call" | "reserve" | "settle" | "begin" | "cancel" | "skip", number>;

function randomSpec(rng: Rng, mix: Mix): Spec {
  const job = (among: JobSpec["among"]): JobSpec => (rng.oneIn(10) ? randomJobSpec(rng) : { among, n: rng.below(12) });
  const sometimes = (from: readonly string[]): string => (rng.oneIn(3) ? rng.pick(from) : "");
  switch (
    rng.weighted({
      fetch: 10,
      write: 20,
      output: 3,
      signal: 6,
      answer: 5,
      revise: 1,
      retry: 3,
      ack: 3,
      family: 2 * mix.call,
      continueCall: mix.call,
      hold: 2,
      cancel: 1,
      giveUp: 2,
      budget: 1,
    })
  ) {
    case "fetch":
      return {
        do: "fetchBatch",
        count: Math.max(3, mix.call),
        from: { queues: [...queues], workerId: "w1", hostname: "", leaseDuration: 60 },
      };
    case "write":
      return { do: "writeSteps", items: some(rng, 1, 2, () => randomUpdate(rng, job("active"), mix)) };
    case "output": {
      const items = some(rng, 1, 4, () => ({
        kind: rng.pick(["log", "text"]),
        text: `${rng.below(10)}`.repeat(rng.pick([1, 1500])),
      }));
      return { do: "appendOutput", job: job("active"), fence: randomFence(rng), resent: rng.below(3), items };
    }
    case "signal": {
      const command = { verb: "signal", name: rng.pick(signals), value: rng.pick(values) } as const;
      if (rng.oneIn(8))
        return { do: "command", command: { ...command, jobId: "", queue: rng.pick(queues), uniqueKey: "k1" } };
      return {
        do: "onJob",
        job: job(rng.pick(["suspended", "active"])),
        command,
        requestId: rng.oneIn(8) ? "r1" : undefined,
      };
    }
    case "answer": {
      const command = { verb: rng.pick(["approve", "approve", "reject"] as const), note: sometimes(["why"]) };
      return {
        do: "onJob",
        job: job(rng.pick(["asking", "held"])),
        holdsAgo: rng.pick([0, 0, 0, 1, undefined]),
        command,
      };
    }
    case "revise": {
      const from = rng.oneIn(4) ? { fromStart: true } : { fromStep: sometimes(allNames) };
      const command = {
        verb: "revise",
        payload: rng.pick(["", '"child"']),
        checkpoint: "",
        note: "again",
        keepSteps: !from.fromStart && !from.fromStep,
        ...from,
      } as const;
      return { do: "onJob", job: job("held"), holdsAgo: rng.pick([0, 1, undefined]), command };
    }
    case "retry": {
      const from = rng.oneIn(6) ? { fromStart: true } : { fromStep: rng.oneIn(2) ? rng.pick(allNames) : "" };
      const keepSteps = from.fromStep?.endsWith("1");
      const target = job("finishedWithSteps");
      const force = !keepSteps && target.n % (from.fromStart || from.fromStep ? 2 : 7) === 0;
      const ifState = target.n % 3 === 0 ? ["active", "scheduled", "dead", "cancelled", "completed"] : [];
      return { do: "onJob", job: target, command: { verb: "retry", ...from, keepSteps, force, ifState } };
    }
    case "family": {
      const among = rng.weighted({ parent: 3, child: 1, finishedParent: 4, finishedChild: 1 });
      return {
        do: "onJob",
        job: job(among),
        command: among.startsWith("finished") ? { verb: "retry" } : { verb: "cancel", force: rng.oneIn(2) },
      };
    }
    case "cancel":
      return { do: "onJob", job: job("active"), command: { verb: "cancel" } };
    case "giveUp":
      return { do: "fail", job: job("active"), fence: "right", error: "cancelled", backtrace: "", final: true };
    case "continueCall":
      return { do: "continueCall", n: rng.below(12) };
    case "ack": {
      const item = { job: job("active"), fence: "right", result: rng.pick(["", "1", largeObject("child")]) } as const;
      return { do: "ack", item: { ...item, agentStatus: sometimes(["continue"]) }, keepAbsentResult: rng.oneIn(2) };
    }
    case "hold":
      return {
        do: "onJob",
        job: job(rng.pick(["suspended", "suspended", "held"])),
        command: { verb: rng.pick(["hold", "hold", "cancel"]) },
      };
    case "budget":
      return { do: "command", command: randomBudget(rng) };
  }
}

function randomBudget(rng: Rng): Command {
  const [scope, target] = rng.pick([
    ["global", "*"],
    ["queue", "a"],
    ["tag", "risk:high"],
  ] as const);
  const limit = rng.oneIn(3)
    ? { perJobUsd: 2, removeDailyUsd: true }
    : { dailyUsd: rng.pick([3, 8, 20]), removePerJobUsd: true };
  const of = scope === "queue" || limit.dailyUsd === 3 ? "default" : undefined;
  return {
    verb: "setBudget",
    scope,
    target,
    of,
    ...limit,
    onExceed: rng.pick(["hold", "hold", "reject", "alert_only"]),
  };
}

function randomUpdate(rng: Rng, job: JobSpec, mix: Mix): UpdateSpec {
  const writes = new Map(some(rng, 0, 4, () => randomWrite(rng, mix)).map((write) => [write.name, write]));
  const suspend = { steps: [...names.wait, ...names.call].filter(() => !rng.oneIn(4)), count: rng.pick([0, 1, 2, 9]) };
  const fence = rng.weighted({ right: 30, older: 1, newer: 1 });
  return { job, fence, items: [...writes.values()], suspend: rng.oneIn(2) ? suspend : undefined };
}

function randomWrite(rng: Rng, mix: Mix): StepWrite {
  const kind = rng.weighted(mix);
  const name = rng.pick(
    rng.oneIn(40) || kind === "cancel" ? allNames : names[kind === "wait" || kind === "call" ? kind : "run"],
  );
  const write = { name, afterVersion: rng.pick([0, 0, 0, -2]) };
  switch (kind) {
    case "run": {
      const outcome = rng.oneIn(4)
        ? { result: "", error: "boom", retryable: rng.oneIn(2) }
        : { result: rng.pick(values) };
      return { ...write, inserted: rng.oneIn(8), run: { ...outcome, usage: randomUsage(rng) } };
    }
    case "begin":
      return {
        ...write,
        begin: true,
        inserted: rng.oneIn(8),
        uncancellable: rng.oneIn(6),
        maxAttempts: rng.pick([0, 0, 1, 5]),
      };
    case "cancel":
      return { ...write, cancel: true };
    case "skip":
      return { ...write, name: rng.pick(names.wait), skipSignal: "it does not fit" };
    case "reserve":
      return { ...write, reserveUsd: rng.pick([0.25, 1, 1, 3]) };
    case "settle":
      return { ...write, settle: randomUsage(rng) ?? { costUsd: 0 } };
    case "wait": {
      const [signal, steps] = [{ signals: [rng.pick(signals)] }, allNames.filter(() => rng.oneIn(3))];
      // A name mostly keeps its question, because an update that changes one is rejected.
      const asks = rng.oneIn(20) !== name >= "w4";
      const what = asks
        ? { question: name }
        : rng.pick([{}, signal, signal, { signals }, { steps }, { ...signal, steps }]);
      const until = rng.pick([{}, {}, { timeoutMs: rng.pick([0, 100, 1_000]) }, { deadlineMs: rng.pick([-5, 200]) }]);
      return { ...write, wait: { ...what, ...until } };
    }
    case "call": {
      const { queue, priority, maxRetries, tags, delayMs, expireAfterMs } = randomJob(rng);
      // The payload tells `workflow-invariants.ts` that the job is not the callback of a batch.
      const payload = rng.pick(['"child"', largeObject("child")]);
      const job = { queue, payload, priority, maxRetries, tags, delayMs, expireAfterMs };
      return { ...write, uncancellable: rng.oneIn(6), call: { job, detached: rng.oneIn(4) } };
    }
  }
}

/** Makes an update's versions and deadlines absolute, and fits its references to the steps that the job has. */
export function resolveUpdate(
  spec: UpdateSpec,
  job: Job | undefined,
  nowMs: number,
): Pick<StepUpdate, "steps" | "suspend"> {
  const { undos } = spec;
  if (undos && job && rollbackOf(job)) {
    const next = stepsToUndo(job).slice(0, undos.length);
    return { steps: next.map(({ name }, i) => ({ ...undos[i], name: `${name}~undo` })) };
  }
  const recorded = new Set(job?.steps.map(({ name }) => name));
  // An update with an odd number of writes first reports that the handler has received the job's failures.
  const failed =
    job?.steps.filter(
      ({ state, errorReason }) =>
        (state === "failed" || errorReason === "JOB_CANCELLED") && spec.items.length % 2 === 1,
    ) ?? [];
  const handled = failed.map(({ name }) => ({ name, afterVersion: 0, handled: true }));
  const latestVersion = (job?.stepsVersion ?? 0) + failed.filter((step) => step.handledVersion === 0).length;
  const steps = spec.items.flatMap(({ wait, afterVersion, ...write }): StepWrite | [] => {
    const known = job?.steps.find(({ name }) => name === write.name);
    if (write.skipSignal) return known ? { ...write, afterVersion: known.finishedVersion } : [];
    const awaited = wait?.steps?.filter((name) => recorded.has(name) && name !== write.name);
    if (!write.reserveUsd && !write.begin && !write.run?.retryable) recorded.add(write.name);
    // A wait mostly keeps what it waits for, because an update that changes that is rejected.
    const kept = known && afterVersion === 0 ? { signals: known.signals, steps: known.steps } : {};
    return {
      ...write,
      afterVersion: Math.max(0, latestVersion + afterVersion),
      wait: wait && {
        ...wait,
        steps: awaited,
        ...(wait.question ? {} : kept),
        deadlineMs: wait.deadlineMs && nowMs + wait.deadlineMs,
      },
    };
  });
  const awaited = spec.suspend?.steps.filter((name) => recorded.has(name)) ?? [];
  const count = Math.min(spec.suspend?.count ?? 0, awaited.length);
  return { steps: [...handled, ...steps], suspend: awaited.length > 0 ? { steps: awaited, count } : undefined };
}
