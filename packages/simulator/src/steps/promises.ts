// Checks what Corvo promises about steps. It keeps a ledger of the functions that workers were told to run, and of
// what people and handlers have decided, and judges each log entry by it. It predicts nothing, so it is no second
// implementation of the engine.

import { CancelCause } from "@corvo/gen/corvo/v1/job_pb.js";
import type { Command, Entry, Outcome, StepRecord, StepUpdate, StepUpdateResult } from "../model/command.js";
import type { Subject } from "../subject.js";
import { EndPromises } from "./end-promises.js";
import { replaceableTags } from "./handlers.js";
import { assert, type Change, History, isFinished, type SeenJob } from "./history.js";

/** A function that a worker was told to run. */
interface Work {
  key: string;
  hasUndo: boolean;
  pins: boolean;
  /** The result that the server has acknowledged. */
  result?: string;
  undoJob?: SeenJob;
  isUndoSkipped?: boolean;
  /** Whether its handler or a person has allowed its undo to run outside of a rollback, or has kept it. */
  mayBeUndone?: boolean;
  isKept?: boolean;
}

const isLeft = ({ undoJob, isUndoSkipped }: Work): boolean => undoJob?.state !== "completed" && !isUndoSkipped;

/**
 * What the server has accepted for a job since its last retry. A job is `decided` if it may roll back, `forced` if its
 * work may stay in place, and has `letGo` if its children may be cancelled although it has not given up.
 */
type Fact = "cancelled" | "decided" | "forced" | "unpinned" | "letGo" | "exhausted";

export class Promises {
  readonly history = new History();
  /** How often each kind of situation has occurred. A check without coverage proves nothing. */
  readonly coverage = new Set<string>();
  readonly #work = new Map<string, Work>();
  readonly #facts = new Map<string, Set<Fact>>();
  /** The latest lease of each job, with the log time until which its worker certainly has it. */
  readonly #leases = new Map<string, { fence: number; untilMs: number }>();
  /** The leases of jobs that were cancelled by force. What their functions return is not recorded. */
  readonly #voidFences = new Set<number | undefined>();
  readonly #retriedAsNew = new Set<string>();
  /** The jobs whose handlers have returned a result that could not be stored. */
  readonly #lackedResult = new Set<string>();
  readonly #ends = new EndPromises(this.coverage);
  #hadRejectingBudget = false;
  #nowMs = 0;
  #previous = { entry: "", run: "" };

  /** Call this after each entry. `isThorough` reads finished jobs too, which takes longer. */
  check(subject: Subject, entry: Entry, outcomes: (Outcome | "again")[], isThorough: boolean): void {
    this.#nowMs = subject.logTimeMs;
    const changes = this.history.update(subject, isThorough);
    for (const { job } of changes)
      for (const { key, reason } of job.steps.values())
        if (reason === "discarded" && this.#work.has(key)) this.#work.get(key)!.pins = false;
    for (const { job, before } of changes)
      if (before && isFinished(before) && !isFinished(job)) this.#facts.delete(job.id);
    for (const [i, outcome] of outcomes.entries()) if (outcome !== "again") this.#observe(entry.commands[i], outcome);
    for (const change of changes) this.#checkChange(change);
    for (const change of changes) this.#ends.check(change, changes);
    for (const change of changes) this.#checkParking(change, entry);
    this.#checkResend(entry, outcomes[0], changes);
    if (isThorough) subject.checkInvariants();
  }

  #observe(command: Command, outcome: Outcome): void {
    // Any report ends a lease, also if it is rejected because the job was taken from the worker.
    if (command.verb === "ack" || command.verb === "fail" || command.verb === "release") this.#endLease(command);
    if (outcome.kind === "fetchedBatch")
      for (const { jobId, fence, leaseDuration } of outcome.jobs) {
        assert(!this.#isLeased(jobId), `leases: ${jobId} was leased while another worker had it`);
        this.#leases.set(jobId, { fence, untilMs: this.#nowMs + leaseDuration * 1_000 });
      }
    if (command.verb === "writeSteps" && outcome.kind === "stepsWritten")
      for (const [i, update] of command.updates.entries()) this.#observeUpdate(update, outcome.results[i]);
    if (command.verb === "setBudget" && command.onExceed === "reject") this.#hadRejectingBudget = true;
    const job = "jobId" in command ? this.history.jobs.get(command.jobId) : undefined;
    if (!job || outcome.kind === "refused") return;
    if (command.verb === "ack") this.#note(job, "letGo");
    if (command.verb === "ack" && command.resultError) this.#lackedResult.add(job.id);
    if (command.verb === "fail" && command.reason)
      this.#note(job, command.reason === "exhausted" ? "exhausted" : "decided");
    if (command.verb === "release" && command.cancel) this.#note(job, "decided");
    // The answer to a question only gives its step an outcome.
    if (command.verb === "reject" && ![...job.steps.values()].some(({ holdId }) => holdId && holdId === command.holdId))
      this.#note(job, "decided");
    if (command.verb === "cancel") this.#observeCancellation(job, command);
    if ((command.verb === "retry" || command.verb === "requeue") && outcome.kind === "done")
      this.#observeRetry(job, command);
  }

  #observeUpdate(update: StepUpdate, { action, error, run, steps }: StepUpdateResult): void {
    const job = this.history.jobs.get(update.jobId!)!;
    this.coverage.add(`action ${action}`);
    if (action === "suspended" && this.#leases.get(job.id)?.fence === update.fence) {
      const own = [...(update.finish ?? []), ...(update.start ?? [])].map(({ name }) => name);
      // An update also changes the steps that it undoes, keeps or skips.
      for (const { wait: { undoSteps = [], keepSteps = [], skippedStep } = {} } of update.start ?? []) {
        const failed = [...undoSteps, ...keepSteps].map((name) => job.steps.get(name)?.child || name);
        own.push(skippedStep, ...failed);
      }
      const missed = steps.find(({ name }) => !own.includes(name));
      assert(!missed, `wake-ups: ${job.id} was suspended before its worker had seen the change of ${missed?.name}`);
    }
    if (action === "suspended" || update.park) this.#endLease(update);
    if (error || job.isGone || this.#voidFences.has(update.fence)) return;
    const stepOf = (name: string) => steps.find((step) => step.name === name) ?? job.steps.get(name)!;
    for (const { name, result } of update.finish ?? []) {
      if (!result) continue;
      const step = stepOf(name!);
      assert(step.state === "completed" && step.result === result, `results: ${name} of ${job.id} is ${step.state}`);
      this.#work.get(step.key)!.result = result;
    }
    for (const { wait } of update.start ?? []) {
      for (const work of this.#workOfFailures(job, wait?.undoSteps?.map(stepOf))) work.mayBeUndone = true;
      for (const work of this.#workOfFailures(job, wait?.keepSteps?.map(stepOf))) work.isKept = true;
    }
    for (const name of run) {
      const { key } = stepOf(name);
      const { undo, irreversible = false } = update.start!.find((start) => start.name === name)!;
      const work = this.#work.get(key) ?? { key, hasUndo: undo !== undefined, pins: false };
      assert(work.result === undefined, `repetition: ${key} runs again after it has completed`);
      assert(work.undoJob === undefined, `repetition: ${key} runs after its undo`);
      assert(!this.#has(job, "cancelled"), `cancellation: ${key} runs after its job was cancelled`);
      this.#work.set(key, Object.assign(work, { pins: irreversible }));
    }
  }

  #observeCancellation(job: SeenJob, { force, undoAnyway }: { force?: boolean; undoAnyway?: boolean }): void {
    for (const member of this.history.familyOf(job)) {
      if (force) this.#note(member, "forced");
      if (force) this.#voidFences.add(this.#leases.get(member.id)?.fence);
      if (force || undoAnyway) this.#note(member, "unpinned");
    }
    const pin = this.#pinOf(job);
    assert(!pin, `pins: ${job.id} was cancelled after ${pin?.key}`);
    this.#note(job, "cancelled");
    this.#note(job, "decided");
  }

  #observeRetry(job: SeenJob, { asNew, skipUndo }: { asNew?: boolean; skipUndo?: boolean }): void {
    assert(!this.#retriedAsNew.has(job.id), `retries: ${job.id} was retried after a new job had replaced it`);
    if (asNew) return void this.#retriedAsNew.add(job.id);
    const skipped = skipUndo ? this.#undosLeft(job).find(({ undoJob }) => undoJob && isFinished(undoJob)) : undefined;
    if (skipped) skipped.isUndoSkipped = true;
    else for (const work of this.#exhaustedWork(job)) work[skipUndo ? "isKept" : "mayBeUndone"] = true;
    if (!skipped && !job.ending && !isFinished(job)) this.#facts.delete(job.id);
  }

  #checkChange({ job, before, hasContinued }: Change): void {
    if (hasContinued && before) this.#checkDecided(before);
    if (job.undoing && !before) this.#checkUndo(job, job.undoing);
    if (job.steps !== before?.steps)
      for (const { kind, state, reason, undos } of job.steps.values()) {
        this.coverage.add(`${kind} ${reason || state}`);
        for (const undo of undos) this.coverage.add(`undo ${undo.undecided ? "undecided" : undo.state}`);
      }
    if (job.isGone && !before!.isGone && !isFinished(before!)) {
      this.#note(job, "letGo");
      const child = this.history.childrenOf(job).find((one) => !isFinished(one) && !this.#pinOf(one));
      assert(!child, `deletion: ${job.id} is gone, and its child ${child?.id} is ${child?.state}`);
    }
    if (job.state === before?.state) return;
    this.coverage.add(`${before?.state} to ${job.state}`);
    const isFinal = (job.steps.size > 0 || job.parent || job.undoing) && !this.#lackedResult.has(job.id);
    assert(before?.state !== "completed" || !isFinal, `repetition: ${job.id} was completed, and runs again`);
    if (job.state === "completed") this.#checkDecided(job);
    if (!isFinished(job) || this.#has(job, "forced")) return;
    const child = this.history.childrenOf(job).find((one) => !isFinished(one));
    assert(!child, `children: ${job.id} is ${job.state}, and its child ${child?.id} is ${child?.state}`);
    if (job.state === "completed")
      return assert(!this.#has(job, "cancelled"), `cancellation: ${job.id} has completed after it was cancelled`);
    const [left] = this.#undosLeft(job);
    assert(!left, `rollback: ${job.id} is ${job.state}, and ${left?.key} is not undone`);
  }

  /** Checks that a job which has ended well has left no exhausted step in place that nobody has kept. */
  #checkDecided(job: SeenJob): void {
    const left = this.#exhaustedWork(job).find((work) => !work.isKept && isLeft(work));
    assert(!left, `endings: ${job.id} has ended well, and ${left?.key} is neither undone nor kept`);
  }

  /** Checks that a bug parks a workflow, and that time alone takes nothing from a parked one. */
  #checkParking({ job, before }: Change, { commands }: Entry): void {
    if (!before) return;
    if (job.state === "dead" && before.state !== "dead" && job.steps.size > 0)
      assert(this.#has(job, "exhausted") || this.#mayRollBack(job), `parking: ${job.id} is dead without a reason`);
    if (job.parent?.state !== "parked" || job.parent.isGone || commands.length > 0) return;
    const isPurged = job.isGone && !before.isGone && before.state !== "completed";
    assert(!isPurged, `parking: retention has taken ${job.id} from the parked ${job.parent.id}`);
  }

  #checkUndo(undoJob: SeenJob, { jobId, key, completed }: NonNullable<SeenJob["undoing"]>): void {
    const job = this.history.jobs.get(jobId)!;
    const undo = `${jobId} undoes ${key}`;
    const requested = this.#undosLeft(job).find((work) => work.key === key && work.mayBeUndone);
    const next = requested ?? this.#undosLeft(job).at(-1);
    assert(next && next.key === key, `order: ${undo}, but the next undo is that of ${next?.key}`);
    assert(!next.undoJob || next.undoJob.isGone, `repetition: ${undo} in a second job`);
    assert(completed === (next.result !== undefined), `results: ${undo}, and is wrong about its completion`);
    if (requested) {
      requested.undoJob = undoJob;
      this.coverage.add("undo of a failed step");
      return;
    }
    const hasBegun = this.#undosOf(job).some((work) => work.undoJob && (!work.mayBeUndone || job.ending));
    assert(hasBegun || this.#mayRollBack(job), `decisions: ${undo} although nobody has decided that`);
    assert(!this.#pinOf(job), `pins: ${undo} after ${this.#pinOf(job)?.key}`);
    // Nobody is left to wait for the workers that still have the children of a deleted child.
    for (const member of this.history.familyOf(job, ({ isGone }) => !isGone)) {
      assert(!this.#isLeased(member.id), `leases: ${undo} while a worker has ${member.id}`);
      assert(member === job || isFinished(member), `children: ${undo} while ${member.id} is ${member.state}`);
    }
    next.undoJob = undoJob;
    this.coverage.add(key.startsWith(jobId) ? "own undo" : "undo from another job");
  }

  /** An entry that only repeats the update before it must get the same functions to run, and change nothing. */
  #checkResend({ clockMs, commands }: Entry, outcome: Outcome | "again" | undefined, changes: Change[]): void {
    const result = typeof outcome === "object" && outcome.kind === "stepsWritten" ? outcome.results[0] : undefined;
    const previous = this.#previous;
    this.#previous = { entry: result ? JSON.stringify([clockMs, commands]) : "", run: `${result?.run}` };
    if (!result || commands.length > 1 || previous.entry !== this.#previous.entry) return;
    this.coverage.add("resend");
    assert(previous.run === `${result.run}`, `resends: the first answer ran ${previous.run}, the second ${result.run}`);
    for (const { job, before } of changes) {
      const isSame = job.state === before?.state && job.cursor === before.cursor && job.attempt === before.attempt;
      assert(isSame, `resends: ${job.id} was changed by ${this.#previous.entry}`);
    }
  }

  /** Returns the work that a rollback of this job reverses, in the order of the steps. */
  #undosOf(job: SeenJob): Work[] {
    const steps = [...job.steps.values()].sort((a, b) => a.createdVersion - b.createdVersion);
    return steps.flatMap((step) => this.#undosOfStep(step));
  }

  #undosOfStep(step: StepRecord): Work[] {
    const [child, work] = [this.history.childOf(step), this.#work.get(step.key)];
    return child?.state === "completed" ? this.#undosOf(child) : work?.hasUndo ? [work] : [];
  }

  /** The work of a wait is that of the child which has ended it. */
  #workOfFailures(job: SeenJob, failures: (StepRecord | undefined)[] = []): Work[] {
    const holders = failures.flatMap((step) => (step?.child ? job.steps.get(step.child) : step) ?? []);
    return holders.flatMap((step) => this.#undosOfStep(step));
  }

  #exhaustedWork(job: SeenJob): Work[] {
    const exhausted = [...job.steps.values()].filter(({ reason }) => reason === "exhausted");
    return this.#workOfFailures(job, exhausted);
  }

  #undosLeft(job: SeenJob): Work[] {
    return this.#undosOf(job).filter(isLeft);
  }

  #pinOf(job: SeenJob): Work | undefined {
    if (this.#has(job, "unpinned")) return undefined;
    const steps = this.history.familyOf(job).flatMap((member) => [...member.steps.values()]);
    return steps.map(({ key }) => this.#work.get(key)).find((work) => work?.pins);
  }

  /** A sequence that replaces jobs, and a budget that rejects them, are decisions that someone has made in advance. */
  #mayRollBack(job: SeenJob): boolean {
    const { parent, tags, cancelCause } = job;
    const isOverBudget = this.#hadRejectingBudget && cancelCause === CancelCause.BUDGET;
    if (this.#has(job, "decided") || tags === replaceableTags || isOverBudget) return true;
    return parent !== undefined && (this.#has(parent, "letGo") || parent.isGone || this.#mayRollBack(parent));
  }

  #isLeased(jobId: string): boolean {
    return this.#nowMs < (this.#leases.get(jobId)?.untilMs ?? 0);
  }

  #endLease({ jobId = "", fence }: { jobId?: string; fence?: number }): void {
    if (this.#leases.get(jobId)?.fence === fence) this.#leases.delete(jobId);
  }

  #note({ id }: SeenJob, fact: Fact): void {
    this.#facts.set(id, new Set(this.#facts.get(id)).add(fact));
  }

  #has({ id }: SeenJob, fact: Fact): boolean {
    return this.#facts.get(id)?.has(fact) ?? false;
  }
}
