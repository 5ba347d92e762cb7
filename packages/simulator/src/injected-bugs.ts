// Bugs that can be planted in the model, to prove that the comparison with the engine finds them.

import { serialOfTask } from "./model/bulk.js";
import type { Command, Outcome } from "./model/command.js";
import { allKeys } from "./model/limits.js";
import type { Model } from "./model/model.js";
import { leaveSequence } from "./model/sequences.js";

type BugInjector = (model: Model, command: Command, run: (command: Command) => Outcome) => Outcome;

export interface InjectedBug {
  /** A seed whose program finds the bug. When it no longer does, the failing test says how to find another one. */
  foundBy: number;
  mistake: BugInjector;
}

function foundBy(seed: number, mistake: BugInjector): InjectedBug {
  return { foundBy: seed, mistake };
}

/** Returns a bug in which a job keeps its unique key when this verb finishes it. */
function keptBy(verb: string): BugInjector {
  return ({ state }, command, run) => {
    const locks = [...state.locks];
    const outcome = run(command);
    if (command.verb.startsWith(verb)) for (const [name, lock] of locks) state.locks.set(name, lock);
    return outcome;
  };
}

/** The planted bugs, by their descriptions. */
export const planted: Record<string, InjectedBug> = {
  "a lease that ends a millisecond early": foundBy(7, ({ state }, command, run) => {
    if (command.verb !== "tick") return run(command);
    state.pausedMs--;
    const outcome = run(command);
    state.pausedMs++;
    return outcome;
  }),
  "an ack that keeps the unique key": foundBy(1, keptBy("ack")),
  "a cancelled job that keeps the unique key": foundBy(1, keptBy("cancel")),
  "fences that are not checked": foundBy(3, (_model, command, run) =>
    run(command.verb === "fail" ? { ...command, fence: 0 } : command),
  ),
  "a retry that keeps the attempts": foundBy(2, ({ state }, command, run) => {
    const job = command.verb === "retry" ? state.jobs.get(command.jobId) : undefined;
    const attempt = job?.attempt;
    const outcome = run(command);
    if (job && attempt !== undefined) job.attempt = attempt;
    return outcome;
  }),
  "an approved job that jumps the queue": foundBy(9, ({ state }, command, run) => {
    const outcome = run(command);
    const job = command.verb === "approve" && outcome.kind === "done" ? state.jobs.get(command.jobId) : undefined;
    const line = job && state.queue(job.queue).lines[job.priority];
    if (line) line.unshift(...line.splice(-1));
    return outcome;
  }),
  "an iteration that is counted although it is held for a person": foundBy(15, ({ state }, command, run) => {
    const job = command.verb === "ack" && command.agentStatus === "hold" ? state.jobs.get(command.jobId) : undefined;
    const outcome = run(command);
    if (job && outcome.kind === "acked") job.iteration++;
    return outcome;
  }),
  "a budget for all that looks at one queue only": foundBy(17, ({ state }, command, run) => {
    const reports = command.verb === "setBudget" && command.scope === "global" ? state.reports.splice(0) : [];
    state.reports.push(...reports.filter(({ queue }) => queue === "a"));
    const outcome = run(command);
    if (reports.length > 0) state.reports.splice(0, state.reports.length, ...reports);
    return outcome;
  }),
  "attempts of earlier iterations that count": foundBy(14, ({ state }, command, run) => {
    if (command.verb === "fail") for (const job of state.jobs.values()) job.attemptsBefore = 0;
    return run(command);
  }),
  "a requeue that gives new attempts": foundBy(1, ({ state }, command, run) => {
    const outcome = run(command);
    const job = command.verb === "requeue" && outcome.kind === "done" ? state.jobs.get(command.jobId) : undefined;
    if (job) job.attempt = 0;
    return outcome;
  }),
  "held jobs that count as waiting ones": foundBy(8, ({ state }, command, run) => {
    const held = [...state.jobs.values()].filter((job) => job.state === "held");
    if (command.verb !== "enqueue") return run(command);
    for (const job of held) job.state = "retrying";
    const outcome = run(command);
    for (const job of held) job.state = "held";
    return outcome;
  }),
  "a member that runs again and does not count": foundBy(7, ({ state }, command, run) => {
    const outcomes = [...state.batches.values()].map((batch) => ({ batch, before: new Map(batch.outcomes) }));
    const outcome = run(command);
    if (command.verb === "retry")
      for (const { batch, before } of outcomes)
        if (before.has(command.jobId)) batch.outcomes.set(command.jobId, before.get(command.jobId)!);
    return outcome;
  }),
  "a callback for each time that a batch is done": foundBy(67, ({ state }, command, run) => {
    if (command.verb === "retry")
      for (const batch of state.batches.values()) if (batch.outcomes.has(command.jobId)) batch.completedMs = undefined;
    return run(command);
  }),
  "a chain that goes on twice": foundBy(19, ({ state }, command, run) => {
    const outcome = run(command);
    const job = command.verb === "retry" && outcome.kind === "done" ? state.jobs.get(command.jobId) : undefined;
    for (const chain of state.chains)
      if (job && chain.id === job.chainId && (job.chainStep ?? 0) >= 0) chain.cursor = job.chainStep ?? 0;
    return outcome;
  }),
  "a named chain that goes on from each of its jobs": foundBy(11, ({ state }, command, run) => {
    const job = command.verb === "ack" ? state.jobs.get(command.jobId) : undefined;
    const chain = job?.chainId === "mine" ? state.chains.find(({ id }) => id === "mine") : undefined;
    if (chain && job?.chainStep !== undefined && job.chainStep >= 0) chain.cursor = job.chainStep;
    return run(command);
  }),
  "an isolated job that shares its worker with a suspect": foundBy(40, ({ state }, command, run) => {
    if (command.verb === "tick") return run(command);
    const isolated = [...state.jobs.values()].filter((job) => job.suspicion === "isolated");
    for (const job of isolated) job.suspicion = "suspect";
    const outcome = run(command);
    for (const job of isolated) job.suspicion &&= "isolated";
    return outcome;
  }),
  "a dependency that is met by a death": foundBy(3, ({ state }, command, run) => {
    const outcome = run(command);
    if (command.verb === "fail")
      for (const job of state.jobs.values()) if (job.dependsOn.includes(command.jobId)) job.met.add(command.jobId);
    return outcome;
  }),
  "children that are not counted when they are deleted": foundBy(9, ({ state }, command, run) => {
    const outcome = run(command);
    if (command.verb === "delete") for (const { outcomes } of state.families.values()) outcomes.delete(command.jobId);
    return outcome;
  }),
  "a bulk action that takes jobs from the wrong state": foundBy(11, ({ state }, command, run) => {
    const held =
      command.verb === "bulk" && command.action === "retry"
        ? [...state.jobs.values()].filter((job) => job.state === "held")
        : [];
    for (const job of held) job.state = "dead";
    const outcome = run(command);
    for (const job of held) if (job.state === "dead") job.state = "held";
    return outcome;
  }),
  "a bulk task whose jobs have another turn when a step comes twice": foundBy(42, ({ state }, command, run) => {
    const task =
      command.verb === "bulk" && command.of
        ? state.bulkTasks.find(({ id }) => serialOfTask(id) === command.of?.serial)
        : undefined;
    const words =
      command.verb === "bulk" && command.of && task?.state === "running" ? task.words[command.of.block] : undefined;
    if (words?.includes("waiting")) words.fill("waiting");
    return run(command);
  }),
  "a bulk task that goes on after it was cancelled": foundBy(2, ({ state }, command, run) => {
    const task = command.verb === "bulkCancel" ? state.bulkTasks.find(({ id }) => id === command.id) : undefined;
    const ran = task?.state === "running";
    const outcome = run(command);
    if (task && ran) Object.assign(task, { state: "running", endedMs: undefined });
    return outcome;
  }),
  "a bulk task that is kept for an hour only": foundBy(2, ({ state }, command, run) => {
    const outcome = run(command);
    for (const task of [...state.bulkTasks])
      if ((task.endedMs ?? Infinity) + 3_600_000 <= state.nowMs)
        state.bulkTasks.splice(state.bulkTasks.indexOf(task), 1);
    return outcome;
  }),
  "request ids that are the same in all namespaces": foundBy(4, (_model, { namespace: _namespace, ...command }, run) =>
    run(command as Command),
  ),
  "items whose request ids are the same in all namespaces": foundBy(47, ({ state }, command, run) => {
    const key = state.itemKey;
    state.itemKey = ({ id }) => id;
    const outcome = run(command);
    state.itemKey = key;
    return outcome;
  }),
  "a chain that goes on although its step said exit": foundBy(52, (_model, command, run) => {
    if (command.verb === "ack")
      return run({
        ...command,
        stepStatus: command.stepStatus?.trim().toLowerCase() === "exit" ? "" : command.stepStatus,
      });
    return run(command);
  }),
  "a slot that does not ask whether the job before has ended": foundBy(2, (_model, command, run) =>
    run(
      command.verb === "putSchedule" && command.overlap !== "cancel_previous"
        ? { ...command, overlap: "allow" }
        : command,
    ),
  ),
  "missed slots that are made up for although they are to pass": foundBy(9, (_model, command, run) =>
    run(command.verb === "putSchedule" && command.catchUp === "none" ? { ...command, catchUp: "last" } : command),
  ),
  "a schedule whose slots count anew when it is put again": foundBy(2, ({ state }, command, run) => {
    const known = command.verb === "putSchedule" ? state.schedules.get(command.name) : undefined;
    if (known) known.content = { ...known.content, cron: "@every 1h" };
    return run(command);
  }),
  "a slot that is not put off": foundBy(3, ({ state }, command, run) => {
    const { jitterMs } = state;
    if (command.verb === "tick") state.jitterMs = () => 0;
    const outcome = run(command);
    state.jitterMs = jitterMs;
    return outcome;
  }),
  "request ids that are forgotten": foundBy(5, (_model, { requestId: _requestId, ...command }, run) =>
    run(command as Command),
  ),
};

/** The planted bugs that only programs with flow control can find. */
export const plantedInFlow: Record<string, InjectedBug> = {
  "small jobs that overtake a job with a high cost": foundBy(6, ({ state }, command, run) => {
    for (const key of allKeys(state)) key.saver = undefined;
    return run(command);
  }),
  "a real cost that is ignored": foundBy(2, (_model, command, run) =>
    run(
      command.verb === "ack"
        ? { ...command, limits: command.limits?.map((one) => ({ ...one, cost: undefined })) }
        : command,
    ),
  ),
  "groups that save up credit while others run": foundBy(1, ({ state }, command, run) => {
    for (const queue of state.queues.values()) queue.turn = 0;
    return run(command);
  }),
  "a payload that is replaced after its job has run": foundBy(20, ({ state }, command, run) => {
    for (const job of state.sequenced) job.takesMerges ||= job.flow?.sequence?.mode === "replace" && job.attempt > 0;
    return run(command);
  }),
  "a revoked lease that frees its limits at once": foundBy(1, ({ state }, command, run) => {
    const outcome = run(command);
    for (const lease of state.revoked) lease.units = [];
    return outcome;
  }),
  "a sequence that continues while its first job is retrying": foundBy(1, ({ state }, command, run) => {
    const outcome = run(command);
    for (const job of [...state.sequenced]) if (job.state === "retrying") leaveSequence(state, job);
    return outcome;
  }),
};

/** The planted bugs that programs with many children and holds find. */
export const plantedInFamilies: Record<string, InjectedBug> = {
  "a retry that lets a job run although it needs a decision": foundBy(1, ({ state }, command, run) => {
    const job = command.verb === "retry" ? state.jobs.get(command.jobId) : undefined;
    if (job && job.state !== "held") job.holds = [];
    return run(command);
  }),
  "a child that escapes the budgets of its ancestors": foundBy(5, ({ state }, command, run) => {
    for (const job of state.jobs.values()) job.lineage = undefined;
    return run(command);
  }),
  "a limit that ends with its ancestor": foundBy(5, ({ state }, command, run) => {
    for (const { final } of state.totals.values())
      if (final) Object.assign(final, { budgets: [], maxCostNanos: Infinity });
    return run(command);
  }),
};
