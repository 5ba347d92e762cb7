// Runs random programs on the engine and the model side by side, and reports the first difference between them.

import { isDeepStrictEqual } from "node:util";
import { EventCheck } from "./event-check.js";
import { flowFacts } from "./flow-check.js";
import { Invariants } from "./invariants.js";
import type { AckStatus, Command, Entry, Outcome } from "./model/command.js";
import { findDeadlockedJob } from "./model/deadlocks.js";
import { allKeys, isRecovering, stateOf } from "./model/limits.js";
import { Model } from "./model/model.js";
import { unpredicted } from "./model/worker-verbs.js";
import { ProbeCheck } from "./probe-check.js";
import { randomProgram } from "./program.js";
import { ProgramRunner } from "./program-runner.js";
import { Rng } from "./random.js";
import { ScheduleCheck } from "./schedule-check.js";
import { sentBack } from "./sent-back.js";
import { shrink } from "./shrink.js";
import type { Step } from "./spec.js";
import { Subject, type SubjectCut } from "./subject.js";

/** What the programs of a run have covered. A check without coverage proves nothing. */
export interface Coverage {
  programs: number;
  entries: number;
  commands: number;
  restores: number;
  /** The number of restores from a snapshot that was read while later entries were being applied. */
  restoresOfRunningCuts: number;
  /** The number of commands that needed a lookup in the archive. */
  archived: number;
  /** The number of commands that were sent again because their job had finished in the meantime. */
  sentAgain: number;
  /** The number of rejected commands that were shown to have no effect. */
  rejectedAgain: number;
  /** How often each verb had each kind of outcome. */
  outcomes: Map<string, number>;
}

export function noCoverage(): Coverage {
  return {
    programs: 0,
    entries: 0,
    commands: 0,
    restores: 0,
    restoresOfRunningCuts: 0,
    archived: 0,
    sentAgain: 0,
    rejectedAgain: 0,
    outcomes: new Map(),
  };
}

/** Is thrown when two results that should be equal are different. */
export class Disagreement extends Error {
  constructor(what: string, engine: unknown, model: unknown) {
    super(`${what}\n  engine: ${shown(engine)}\n  model:  ${shown(model)}`);
    this.name = "Disagreement";
  }
}

interface RunningCut {
  cut: SubjectCut;
  /** Entries that were applied since the snapshot, to be applied to the restored engine too, with their results. */
  since: { index: number; apply: (subject: Subject) => unknown; answered: unknown }[];
  left: number;
}

/**
 * Runs a program on engine and model, one entry after the other. Compares all responses, all jobs and queues after each
 * entry, the timers, and the state after snapshots and replays. Throws at the first difference.
 */
export async function checkProgram(
  program: readonly Step[],
  seed: number,
  coverage = noCoverage(),
  model = new Model(),
): Promise<void> {
  const rng = new Rng(seed ^ 0x5eed);
  const player = new ProgramRunner(model);
  const invariants = new Invariants();
  const subject = new Subject();
  const events = new EventCheck();
  const probes = new ProbeCheck();
  const schedules = new ScheduleCheck();
  let running: RunningCut | undefined;
  const rejected: Command[] = [];
  coverage.programs++;
  for (const step of program) {
    let entry: Entry | undefined = player.entry(step);
    for (let tries = 0; entry; tries++) {
      const sent: Entry = entry;
      const shut = player.model.queues().filter(({ name }) => !player.model.fetchable([name]));
      const responses = subject.apply(sent);
      running?.since.push({ index: sent.index, apply: (other) => other.apply(sent), answered: responses });
      const back = sentBack(sent, responses);
      const expected = player.run(back.effective, back.places);
      invariants.begin(entry.clockMs, player.pausedMs, entry.clockStepMs);
      const bySchedules = schedules.check(subject.events(schedules.seq), sent);
      const added = bySchedules.added.map((id) => ({ id, job: subject.job(id) }));
      invariants.bySchedules(added, bySchedules.cancelled);
      for (const [i, command] of entry.commands.entries()) {
        const response = responses[i];
        if (response === "again" && expected[i]) invariants.observe(command, expected[i]);
        if (response === "again") continue;
        player.model.adopt(expected[i]!, response);
        same(
          `answer to command ${i} of entry ${entry.index}, ${JSON.stringify(command)}`,
          tolerated(response, expected[i]),
          expected[i],
        );
        invariants.observe(command, response);
        if (response.kind === "refused") rejected.push(command);
        count(coverage.outcomes, `${command.verb} ${response.kind}`);
        if (response.kind === "acked" && response.agent) count(coverage.outcomes, `iteration ${response.agent.state}`);
        if (response.kind === "refused" && response.reason === "BUDGET_EXCEEDED")
          count(coverage.outcomes, `over budget ${command.verb}`);
        if (response.kind === "refused" && response.reason === "DEADLOCK")
          count(coverage.outcomes, `deadlock ${command.verb}`);
        if (response.kind === "refused" && response.reason === "QUEUE_FULL")
          count(coverage.outcomes, `full ${command.verb}`);
        if (response.kind === "frame" && response.error.includes(" is full: ")) count(coverage.outcomes, "full frame");
        const ackStatuses =
          response.kind === "frame" ? response.ackStatuses : response.kind === "ackedBatch" ? response.statuses : [];
        if (ackStatuses.includes("budget_exceeded")) count(coverage.outcomes, "over budget ack");
        if (response.kind === "extended" && Object.values(response.jobs).some((one) => one.budgetExceeded))
          count(coverage.outcomes, "over budget heartbeat");
        if (response.kind === "enqueued" && response.status === "merged" && command.verb === "enqueue")
          count(coverage.outcomes, `merged by ${command.job.flow?.sequence?.mode}`);
        if (response.kind === "failed" && response.status === "held") count(coverage.outcomes, "held on failure");
        coverage.commands++;
        if (command.namespace && command.requestId && response.kind !== "refused")
          count(coverage.outcomes, "of a namespace with a request id");
      }
      coverage.entries++;
      if (player.model.state.budgetHeld.length > 0) count(coverage.outcomes, "held for a budget");
      for (const { cause } of model.state.revoked) count(coverage.outcomes, `lease revoked, ${cause}`);
      for (const key of allKeys(model.state))
        count(coverage.outcomes, `key ${key.saver ? "saving room" : stateOf(model.state, key)}`);
      for (const { breaker } of allKeys(model.state)) {
        if (breaker?.recoveryUnits) count(coverage.outcomes, "key recovering");
        if (breaker?.outage?.probes) count(coverage.outcomes, "key probed");
        if (breaker?.outage?.aside.length) count(coverage.outcomes, "job stepped aside");
      }
      probes.check(subject, model.state, entry);
      compare(subject, player, entry);
      events.check(subject, (id) => model.state.jobs.get(id), (entry.clockStepMs ?? 0) < 0 ? entry.index : undefined);
      checkReady(subject.takeReady(), shut, player.model);
      if (back.commands.length > 0 && tries === 5)
        throw new Error(`entry ${entry.index}: a command on a finished job was sent back five times`);
      coverage.sentAgain += back.commands.length;
      entry = back.commands.length > 0 ? player.again(back.commands) : undefined;
    }
    if (rng.oneIn(10)) {
      const { index, clockMs } = player.again([]);
      player.model.begin(index, clockMs);
      const { verb, body } = events.step(subject, rng);
      const apply = (other: Subject): void => other.own(index, clockMs, verb, body);
      apply(subject);
      running?.since.push({ index, apply, answered: undefined });
      events.check(subject, (id) => model.state.jobs.get(id));
    }
    // A rejected outcome does have an effect on a revoked lease.
    const harmless = rejected.filter(
      (one) => !("jobId" in one && model.state.revoked.some(({ job }) => job.id === one.jobId)),
    );
    if (rejected.length > 0 && !running && rng.oneIn(5)) await checkRejected(subject, player, harmless, coverage);
    rejected.length = 0;
    if (rng.oneIn(30)) running?.since.push(checkPurge(subject, player, rng.pick([0, 1, 1_000, 60_000])));
    if (!running && rng.oneIn(20)) running = { cut: subject.cut(), since: [], left: rng.pick([0, 0, 1, 3, 10]) };
    else if (running) running.left--;
    if (running?.left !== 0) continue;
    await checkCut(running, subject, player);
    coverage[running.since.length > 0 ? "restoresOfRunningCuts" : "restores"]++;
    running = undefined;
  }
  if (running) await checkCut(running, subject, player);
  for (const { id, output } of model.state.jobs.values()) same(`output of ${id}`, subject.output(id), output);
  coverage.archived += subject.archived;
  countWorkflowOutcomes(player.model, coverage.outcomes);
  same("state after replaying the whole log", subject.replay().digest(), subject.digest());
}

/** Counts the outcomes that show in the state at the end of a program. */
function countWorkflowOutcomes(model: Model, outcomes: Map<string, number>): void {
  for (const { state, total, callbackJobId } of model.batches())
    if (total > 0) count(outcomes, `batch ${state}${callbackJobId ? " with callback" : ""}`);
  for (const { id, state, step, createdMs, endedMs } of model.chains())
    if (id !== "new" && step > 0 && endedMs !== createdMs) count(outcomes, `named chain ${state}`);
  for (const { state, step } of model.chains())
    count(outcomes, `chain ${state}${step > 0 ? " behind its first step" : ""}`);
  for (const { succeeded, deleted } of Object.values(model.families()))
    if (succeeded + deleted > 0) count(outcomes, "children ended");
  for (const { runs, lastSlotMs, skipped, missed, bufferedMs } of model.schedules()) {
    const counters = { fired: lastSlotMs, skipped, missed, buffered: bufferedMs, "by hand": lastSlotMs ? 0 : runs };
    for (const [what, some] of Object.entries(counters)) if (some) count(outcomes, `slot ${what}`);
  }
  for (const { status, items, affected, createdMs, endedMs } of model.bulkTasks())
    if (affected > 0 && affected < items.length && createdMs !== endedMs) count(outcomes, `bulk task ${status}`);
  for (const { errors } of model.state.jobs.values())
    if (errors.some(({ kind }) => kind === "time_limit")) count(outcomes, "time limit exceeded");
  for (const { dependsOn, startedMs } of model.state.jobs.values())
    if (dependsOn.length > 0 && startedMs) count(outcomes, "dependent started");
}

/** Compares everything that is visible of engine and model after an entry. */
function compare(subject: Subject, { model, seen }: ProgramRunner, entry: Entry): void {
  const at = `after entry ${entry.index} at ${entry.clockMs}`;
  for (const id of seen) same(`job ${id} ${at}`, subject.job(id), model.job(id));
  same(`queues ${at}`, subject.queues(), model.queues());
  same(`budgets ${at}`, subject.budgets(), model.budgets());
  same(`usage ${at}`, subject.usage(), model.usage());
  same(`batches ${at}`, subject.batches(), model.batches());
  same(`chains ${at}`, subject.chains(), model.chains());
  same(`children ${at}`, subject.families(), model.families());
  same(`schedules ${at}`, subject.schedules(), model.schedules());
  same(`bulk tasks ${at}`, subject.bulkTasks(), model.bulkTasks());
  same(`schedules that ask for slots ${at}`, subject.scheduleQueries(), model.scheduleQueries());
  same(`workers ${at}`, subject.workers(), model.workers());
  for (const [what, engine, expected] of flowFacts(subject, model.state)) same(`${what} ${at}`, engine, expected);
  // The engine may have earlier timers than the model, with which it forgets the keys that have recovered.
  const hasKeyTimers = allKeys(model.state).some((key) => isRecovering(model.state, key));
  const earliestMs = hasKeyTimers && subject.nextTickMs() > model.state.nowMs ? model.nextTickMs() : -Infinity;
  same(`next timer ${at}`, Math.max(subject.nextTickMs(), earliestMs), model.nextTickMs());
  for (const { name } of model.queues()) {
    same(`is ${name} fetchable ${at}`, subject.fetchable([name]), model.fetchable([name]));
    same(
      `when does the throttle of ${name} end ${at}`,
      Math.max(subject.throttledUntilMs(name), model.state.nowMs),
      model.throttledUntilMs(name),
    );
  }
  same(`log time ${at}`, subject.logTimeMs, model.state.nowMs);
  same(`job in a deadlock ${at}`, findDeadlockedJob(model.state)?.id, undefined);
  subject.checkInvariants();
}

/**
 * The engine must report queues that become available, so that waiting fetches are woken. The replica itself watches
 * throttles that end.
 */
function checkReady(ready: readonly string[], shut: readonly { name: string }[], model: Model): void {
  const now = new Map(model.queues().map((queue) => [queue.name, queue]));
  // A new day opens a queue before the tick that wakes its fetches.
  if (model.state.budgets.some(({ dueMs = Infinity }) => dueMs <= model.state.nowMs)) return;
  for (const { name } of shut) {
    const opened = now.get(name)?.rateLimit === 0 && model.fetchable([name]);
    if (opened && !ready.includes(name))
      throw new Error(`queue ${name} has become fetchable and is not among the ready ones: ${ready.join(", ")}`);
  }
}

/** Runs a purge or a retention that depends on the state, and checks that it removes only jobs that are old enough. */
function checkPurge(subject: Subject, player: ProgramRunner, olderByMs: number): RunningCut["since"][number] {
  const { index, clockMs } = player.again([]);
  player.model.begin(index, clockMs);
  const { state } = player.model;
  const endedBeforeMs = state.nowMs - olderByMs;
  const isByState = index % 2 === 0;
  const deadMs = isByState ? 10 * olderByMs : olderByMs;
  const what = isByState
    ? {
        retention: { completedMs: olderByMs, deadMs, cancelledMs: olderByMs },
        forgetAfterMs: olderByMs,
        erase: true,
      }
    : { endedBeforeMs };
  subject.purge(index, clockMs, what);
  const purged: string[] = [];
  for (const job of player.model.jobs()) {
    if (subject.job(job.id)) continue;
    const endedMs =
      { completed: job.completedMs, dead: job.failedMs, cancelled: job.cancelledMs }[job.state as string] ?? Infinity;
    // Retention counts only serving time. An operator's purge also goes by the time that the job shows.
    const servedMs = state.servingMs - (state.jobs.get(job.id)!.endedServingMs ?? Infinity);
    if (servedMs <= (job.state === "dead" ? deadMs : olderByMs) && (isByState || endedMs >= endedBeforeMs))
      throw new Error(`retention of what ended before ${endedBeforeMs} took ${job.id}, ${job.state} since ${endedMs}`);
    purged.push(job.id);
  }
  player.model.purged(purged, endedBeforeMs);
  const at = `after retention of what ended before ${endedBeforeMs}`;
  same(`batches ${at}`, subject.batches(), player.model.batches());
  same(`chains ${at}`, subject.chains(), player.model.chains());
  same(`children ${at}`, subject.families(), player.model.families());
  return { index, apply: (other) => other.purge(index, clockMs, what), answered: undefined };
}

/** Checks that an entry with rejected commands has the same effect as an entry without them. */
async function checkRejected(
  subject: Subject,
  player: ProgramRunner,
  commands: readonly Command[],
  coverage: Coverage,
): Promise<void> {
  const copy = await subject.cut().restore();
  const { index, clockMs } = player.again([]);
  player.model.begin(index, clockMs);
  player.model.end();
  subject.applyPlain({ index, clockMs, commands: [] });
  // Other commands of the entry may have made one of them possible.
  const responses = copy.applyPlain({ index, clockMs, commands: [...commands] });
  if (responses.every((response) => response !== "again" && response.kind === "refused")) {
    same(
      `rejections: state after refusing ${JSON.stringify(commands)}, beside that without`,
      copy.digest(),
      subject.digest(),
    );
    same("rejections: events after refusals, beside those without", copy.events(0), subject.events(0));
    coverage.rejectedAgain += commands.length;
  }
}

/**
 * Checks that an engine restored from a snapshot has the state at the snapshot's start, and then behaves like the
 * original.
 */
async function checkCut({ cut, since }: RunningCut, subject: Subject, player: ProgramRunner): Promise<void> {
  const restored = await cut.restore();
  same(`state restored from the cut at entry ${cut.index}`, restored.digest(), cut.digest);
  for (const { index, apply, answered: responded } of since)
    same(`answers of the restored engine to entry ${index}`, apply(restored), responded);
  same(`state of the restored engine after ${since.length} more entries`, restored.digest(), subject.digest());
  for (const id of player.seen) same(`job ${id} in the restored engine`, restored.job(id), player.model.job(id));
  same(`events of the restored engine`, restored.events(0), subject.events(0));
  restored.checkInvariants();
}

/** Runs one random program. A failure is shrunk and reported with the steps that remain. */
export async function checkSeed(
  seed: number,
  steps: number,
  coverage: Coverage,
  generate: (seed: number, steps: number) => Step[] = randomProgram,
): Promise<void> {
  const program = generate(seed, steps);
  try {
    await checkProgram(program, seed, coverage);
  } catch (cause) {
    // A smaller program that fails differently does not explain this failure.
    const kind = kindOf(cause as Error);
    const small = await shrink(program, async (candidate) => kindOf(await failureOf(candidate, seed)) === kind);
    const failure = await failureOf(small, seed);
    throw new Error(
      `engine and model disagree; shrunk from ${steps} to ${small.length} steps:\n${small.map((step) => `  ${JSON.stringify(step)}`).join("\n")}\n${failure?.message}`,
      { cause: failure },
    );
  }
}

/** Identifies a kind of failure by its message up to the first number. */
function kindOf(failure: Error | undefined): string | undefined {
  return failure?.message.split(/[0-9{]/)[0];
}

async function failureOf(program: readonly Step[], seed: number): Promise<Error | undefined> {
  try {
    await checkProgram(program, seed);
    return undefined;
  } catch (cause) {
    return cause as Error;
  }
}

/**
 * Removes the accepted differences from the engine's response: error messages that the model does not predict, and `not
 * active` instead of `not found` for a job that was purged.
 */
export function tolerated(response: Outcome, expected: Outcome | undefined): Outcome {
  if (response.kind === "refused" && expected?.kind === "refused") {
    if (
      expected.reason === "NOT_FOUND" &&
      response.reason === "WRONG_STATE" &&
      response.message?.includes("is not active")
    )
      return expected;
    return expected.message === undefined ? { ...response, message: undefined } : response;
  }
  const normalized = (given: AckStatus[], wanted: AckStatus[]) =>
    given.map((status, i) => (wanted[i] === "not_found" && status === "not_active" ? "not_found" : status));
  if (response.kind === "frame" && expected?.kind === "frame") {
    const ackStatuses = normalized(response.ackStatuses, expected.ackStatuses);
    const isFree = expected.error.endsWith(unpredicted) && response.error.startsWith(expected.error.slice(0, -1));
    return { ...response, ackStatuses, error: isFree ? expected.error : response.error };
  }
  if (response.kind === "ackedBatch" && expected?.kind === "ackedBatch")
    return { ...response, statuses: normalized(response.statuses, expected.statuses) };
  if (response.kind === "extended" && expected?.kind === "extended") {
    const entries = Object.entries(response.jobs).map(([id, one]) => {
      const purged = one.reason === "not_active" && expected.jobs[id]?.reason === "not_found";
      return [id, purged ? { ...one, reason: "not_found" } : one] as const;
    });
    return { ...response, jobs: Object.fromEntries(entries) };
  }
  return response;
}

export function same(what: string, engine: unknown, model: unknown): void {
  // The fields are almost always in the same order, which is fast to check.
  if (JSON.stringify(engine) === JSON.stringify(model)) return;
  if (!isDeepStrictEqual(plain(engine), plain(model))) throw new Disagreement(what, engine, model);
}

/** Removes undefined fields, because absent and undefined are equal here. */
function plain(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(plain);
  if (typeof value !== "object" || value === null) return value;
  const entries = Object.entries(value).filter(([, field]) => field !== undefined);
  return Object.fromEntries(entries.sort(([a], [b]) => (a < b ? -1 : 1)).map(([key, field]) => [key, plain(field)]));
}

function shown(value: unknown): string {
  return JSON.stringify(plain(value)) ?? "nothing";
}

function count(counts: Map<string, number>, key: string): void {
  counts.set(key, (counts.get(key) ?? 0) + 1);
}
