// One run of a handler that uses steps, by the rules in conformance/sdks/STEPS.md. It tracks the calls of all parallel
// branches, gives them their results one at a time, and decides when the handler cannot continue: because every branch
// waits, a step will be retried, or the lease is lost. The execution then halts: no step starts, and the attempt's outcome
// is fixed. Once no step is running, so that no finished work is lost, the handler is unwound, which means that its open
// and later calls reject with `Interrupted`.
import { clearTimeout, setImmediate, setTimeout } from "node:timers";
import { StepKind, type StepRecord, StepState, WaitTrigger } from "@corvo/gen/corvo/v1/step_pb.js";
import type { CorvoError } from "../core/errors.js";
import { currentStep } from "../core/job-scope.js";
import type { Verdict } from "../jobs/outcome.js";
import { afterMicrotasks } from "./microtasks.js";
import { Interrupted, JobCancelled, StepFailed } from "./step-api.js";
import { SlowBranches } from "./step-branches.js";
import { branchAbandoned, misuse, signalMissed, stepChanged, verdictOnCallError } from "./step-errors.js";
import type { RunningStep } from "./step-function.js";
import type { StepHost } from "./step-host.js";
import { ignoreUnhandledInterruptions, isInterruption } from "./step-interruption.js";
import { type Abandoned, Joins, type OpenCall, reviveIfAwaited } from "./step-joins.js";
import { Journal } from "./step-journal.js";
import { isNewFailure, Order, type Place, type Result } from "./step-order.js";
import { StepPromise } from "./step-promise.js";
import { Replay } from "./step-replay.js";
import { parked, Rollback, rollbackName, type Undoable } from "./step-rollback.js";
import { type Waiter, Waiters } from "./step-waiters.js";

/** How long a result waits for a recorded step that the handler has not reached, in addition to `lingerMs`. */
const overdueMs = 1_000;
/** An inserted result waits less, because the recorded steps usually come after it in the same branch. */
const insertedOverdueMs = 100;
/** How long a handler may be busy outside of steps before its abandoned branches go on. */
const abandonedMs = 30_000;
/** How much longer a rollback waits for slow branches while it lacks an undo. */
const missingUndoMs = 5_000;

/** Why an execution has halted. */
interface Halt {
  readonly verdict: Verdict;
  /** Set if a step's function threw. Middleware may handle that error, but cannot change any other halt. */
  readonly stepError?: { readonly thrown: unknown };
}

/** What the body of a step call works with. */
export interface Call {
  readonly execution: Execution;
  readonly name: string;
  /** Waits until all of these steps have finished. */
  until(names: readonly string[]): Promise<void> | undefined;
  /** The body sets this to the place of its result in the order. A result without a place is delivered at once. */
  place?: Place;
}

export class Execution {
  readonly journal: Journal;
  readonly branches: SlowBranches;
  /** The steps whose functions are running. */
  readonly functions = new Set<RunningStep>();
  /** The steps whose functions have started, and have neither a recorded outcome nor asked for a release. */
  readonly unreported = new Set<string>();
  replay = new Replay(new Map());
  halt: Halt | undefined;
  /** Set if the job is rolling back. */
  rollback: Rollback | undefined;
  private order = new Order(this.replay.unreached);
  private readonly waiters = new Waiters(() => this.refresh());
  /** The failures that the handler has received, with its position at the time, until they are recorded as handled. */
  private readonly received = new Map<string, { afterVersion: number; report?: Promise<number> }>();
  /** The calls of `patched` that have returned false, until a recorded step shows that this was right. */
  private readonly patches: { name: string; afterVersion: number }[] = [];
  /** The number of calls that are running a function or talking to the server. */
  private busy = 0;
  /** The number of tasks that may be about to add an earlier result, so that no result can be delivered yet. */
  private holds = 0;
  /** True once an inserted result has waited in vain, which shows that the code has changed. Later ones do not wait. */
  private hasAddedSteps = false;
  /** True once that has also happened to a result whose step started before the overdue ones. */
  private hasAddedEarlierSteps = false;
  private isDeliveryScheduled = false;
  private isCheckScheduled = false;
  private isRefreshing = false;
  /** Set when the handler has returned or thrown. */
  private onIdle: (() => void) | undefined;
  /** What the handler has returned or thrown. */
  private ending: unknown;
  private readonly unsettled = new Set<OpenCall>();
  private readonly joins = new Joins(this.unsettled);
  /** The calls of abandoned branches, each with the call that was the latest when that happened. */
  private readonly abandoned = new Map<OpenCall, Abandoned & { latestCall: OpenCall | undefined }>();
  /** The waits that have lost a race and taken a signal afterwards, to which the handler did not react. */
  private readonly ignoredWaits: OpenCall[] = [];
  private latestCall: OpenCall | undefined;
  private hasDeliveredError = false;
  /** Set when the handler is unwound. */
  private interruption: Interrupted | undefined;
  /** How many more calls are rejected after that. A handler that needs more is catching them in an endless loop. */
  private rejectionsLeft = 10_000;
  /** True right after calls were rejected, when `catch` and `finally` blocks make their calls. */
  private isRejecting = false;
  private graceTimer: NodeJS.Timeout | undefined;
  private isOver = false;

  constructor(readonly delivery: StepHost) {
    this.journal = new Journal(this);
    this.branches = new SlowBranches(delivery, () => this.proceed());
  }

  async load(): Promise<void> {
    await this.journal.load();
    const { byName } = this.journal.records;
    if (byName.has(rollbackName)) this.rollback = new Rollback(this, byName.get(rollbackName)!);
    this.replay = new Replay(this.rollback?.replayed ?? byName);
    this.order = new Order(this.replay.unreached);
  }

  /** True if the handler is no longer given results, and can start no more steps. */
  private get isClosing(): boolean {
    return this.halt !== undefined || this.onIdle !== undefined;
  }

  /** How long to wait for branches that are busy outside of steps. */
  private get lingerMs(): number {
    return this.journal.records.lingerMs + (this.rollback?.lacksUndo ? missingUndoMs : 0);
  }

  /** True if no function has been left without an outcome, and no other can start. */
  get isBetweenSteps(): boolean {
    return this.isClosing && [...this.unreported].every((name) => this.journal.records.isFinished(name));
  }

  /** Returns the idempotency key of a step. */
  keyOf(name: string): string {
    const { id, agent } = this.delivery.job;
    const { generations } = this.journal.records;
    const generation = generations.get(name);
    return `${id}/${agent?.iteration || 1}${generation ? `.${generation}` : ""}/${name}`;
  }

  /** Runs the body of a step call. The handler sees its result, `StepFailed` or `JobCancelled`. Other errors halt it. */
  call<T>(name: string, body: (call: Call) => Promise<T>): Promise<T> {
    const isAdmitted = this.admit(name);
    let resolve!: (value: T) => void;
    let rejectNow!: (error: unknown) => void;
    const promise = new StepPromise<T>((...settlers) => ([resolve, rejectNow] = settlers));
    const reject = (error: unknown) => {
      // The handler may be awaiting another step first. This does not count as awaiting the promise.
      Promise.prototype.then.call(promise, undefined, () => {});
      rejectNow(error);
    };
    const open: OpenCall = (this.latestCall = { name, promise, reject });
    this.unsettled.add(open);
    if (!isAdmitted) {
      if (this.interruption) this.refuse(open);
      else if (this.isOver) this.unwind();
      return promise;
    }
    let offer: (() => void) | undefined;
    promise.onAwaited = () => {
      if (this.interruption) return this.noteActivity();
      if (this.abandoned.delete(open)) this.branches.stopWaiting();
      this.joins.untraced.add(open);
      offer?.();
      this.proceed();
    };
    const call: Call = { execution: this, name, until: (names) => this.wait(names, promise) };
    const finish = (settle: () => void, failure?: StepRecord) => {
      const deliver = () => {
        if (this.isClosing || !this.unsettled.delete(open)) return;
        this.hasDeliveredError ||= failure !== undefined;
        if (this.unsettled.size > 0 && place) void this.inBackground(name, this.hold(this.findAbandoned(open)));
        else this.joins.untraced.delete(open);
        if (this.signalOf(open) && promise.wasTraced) void this.inBackground(name, this.hold(this.followSignal(open)));
        if (failure?.handledVersion === 0 && !this.received.has(failure.name))
          this.received.set(failure.name, { afterVersion: this.order.position });
        settle();
      };
      const { place } = call;
      offer = place ? () => this.order.add((open.result = { place, failure, deliver })) : deliver;
      if (promise.isAwaited) offer();
      this.leave();
    };
    this.busy++;
    this.branches.stopWaiting();
    body(call).then(
      (value) => finish(() => resolve(value)),
      (thrown) => {
        if (thrown instanceof StepFailed || thrown instanceof JobCancelled) {
          open.error = thrown;
          return finish(() => reject(thrown), this.journal.records.byName.get(thrown.step));
        }
        if (this.rollback && !this.journal.failure) {
          // The other branches may still reach their undos, so an error stops only this one.
          if (thrown !== parked) this.rollback.obstacle ??= thrown;
          this.waiters.add({ open: new Set([rollbackName]), promise, resume() {} });
        } else this.fail(name, thrown);
        this.leave();
      },
    );
    return promise;
  }

  /** Takes the calls of the branches that a delivery abandons out of the order, as if nobody had awaited them. */
  private async findAbandoned(settling: OpenCall): Promise<void> {
    const { latestCall } = this;
    void this.delivery.awaitHandler();
    for (const one of await this.joins.follow(settling)) {
      one.call.promise.isAwaited = false;
      if (one.call.result) this.order.remove(one.call.result);
      this.abandoned.set(one.call, { ...one, latestCall });
    }
  }

  /** Returns a call's record if it is a wait that has taken a signal. */
  private signalOf({ name }: OpenCall): StepRecord | undefined {
    const record = this.journal.records.byName.get(name);
    return record?.trigger === WaitTrigger.SIGNAL ? record : undefined;
  }

  /** Call this just before a wait gets its signal. It notes the wait if it has lost a race, and leads to no further step. */
  private async followSignal(wait: OpenCall): Promise<void> {
    const { latestCall } = this;
    void wait.promise.trace();
    await new Promise<void>(afterMicrotasks);
    if (!wait.promise.hasLostAwaiter || this.latestCall !== latestCall) return;
    this.ignoredWaits.push(wait);
    this.checkSignals(Array.from(this.unsettled, ({ name }) => name));
  }

  /** Fails the job if one of these steps waits for a signal that has gone to a wait which nobody awaits any more. */
  checkSignals(names: string[]): void {
    if (this.rollback || this.isClosing) return;
    const ignored = this.ignoredWaits.filter(({ promise }) => promise.hasLostAwaiter);
    for (const taker of [...ignored, ...this.abandoned.keys()].flatMap((call) => this.signalOf(call) ?? []))
      for (const name of names) {
        const wait = this.journal.records.byName.get(name);
        const isLater = wait && (wait.finishedVersion || Number.POSITIVE_INFINITY) > taker.finishedVersion;
        if (isLater && wait.signals.includes(taker.triggerName)) return this.fail(name, signalMissed(taker));
      }
  }

  /** Fails the calls of abandoned branches when the handler has ended, and then the job if an undo may be missing. */
  private async endAbandoned(): Promise<void> {
    const { latestCall, journal } = this;
    const all = [...this.abandoned.values()].filter((one) => this.hasDeliveredError || one.latestCall !== latestCall);
    this.abandoned.clear();
    // A cancelled job waits for its children by itself, also if a retry has let one of them continue its undo.
    const isCancelled = [...journal.records.byName.values()].some(({ errorReason }) => errorReason === "JOB_CANCELLED");
    const isWork = ({ name, error }: OpenCall) =>
      !error &&
      !(journal.records.byName.get(name) ?? journal.records.byName.get(`${name}/0`))?.undoKey &&
      !(isCancelled && !journal.records.isFinished(name)) &&
      ![StepKind.WAIT, StepKind.QUESTION].some((kind) => journal.records.byName.get(name)?.kind === kind);
    const unfinished = all.find((one) => one.hadError || (one.latestCall !== latestCall && isWork(one.call)))?.call;
    const cancelled = { error: "", errorReason: "STEP_CANCELLED", childJobId: "" };
    for (const { call } of all) {
      this.unsettled.delete(call);
      call.reject(call.error ?? new StepFailed({ ...cancelled, name: call.name }, this.keyOf(call.name)));
    }
    await new Promise<void>(afterMicrotasks);
    const next = this.latestCall === latestCall ? undefined : this.latestCall;
    const call = next ?? unfinished;
    if (!call) return;
    const name = next?.name ?? `after-${[...call.name].slice(0, 60).join("")}`;
    const error = branchAbandoned(next !== undefined, this.ending);
    const run = { error: error.message, errorReason: error.reason };
    if (!journal.records.byName.has(name)) await journal.write({ name, inserted: true, uncancellable: true, run });
    this.fail(call.name, error);
  }

  /** Returns whether a new call may start. */
  private admit(name: string): boolean {
    const { phase, acknowledged, interrupted } = this.delivery;
    const outer = currentStep(this.delivery);
    if (outer !== "") {
      const error = misuse(
        "NESTED_STEP",
        `It is used inside the function of step "${outer}". Move it into the handler.`,
      );
      this.fail(name, error);
      throw error; // The outer function has to return before the job can fail.
    }
    if (phase === "middleware" && !this.halt)
      throw new Error(`Step "${name}" is used outside of the handler. Move it into the handler.`);
    if (phase === "over" && !this.isClosing) this.drain(() => {}); // A branch has outlived a handler without steps.
    if (this.isClosing) return false;
    if (acknowledged) throw new Error(`Step "${name}" cannot run, because commit() has already finished the job.`);
    if (interrupted) this.stop({ verdict: { call: "release", how: {} } });
    return !interrupted;
  }

  /** Marks a name as used, and returns its record from an earlier execution if there is one. */
  claim(name: string, kind: StepKind): StepRecord | undefined {
    const record = this.replay.claim(name, kind);
    if (!record) return undefined;
    this.delivery.output?.replay.dropLogs();
    for (const patch of this.patches.splice(0))
      void this.inBackground(
        patch.name,
        this.journal.write({ ...patch, inserted: true, run: { resultJson: "false" } }),
      );
    return record;
  }

  /** Call it when the handler reaches a recorded step. It returns a promise if the server has yet to learn of the step's undo. */
  declareUndo({ name, undoKey }: StepRecord, options: Undoable): Promise<void> | undefined {
    if (!options.undo) return undefined;
    this.rollback?.collect(name, options);
    return undoKey ? undefined : this.hold(this.journal.write({ name, undoKey: this.keyOf(name) }));
  }

  /** Notes that `patched` has returned false. */
  skipPatch(name: string): void {
    if (!this.rollback) this.patches.push({ name, afterVersion: this.order.position });
  }

  /** Halts and returns true if the handler has left the recorded path after `patched` has returned false. */
  private failOpenPatch(): boolean {
    if (this.patches.length === 0) return false;
    const difference =
      "No recorded step directly follows this call of patched(), so it is unknown whether the job had passed it.";
    const remedy =
      "If you have added a step after it, put that step behind patched() too. If you have removed steps, restore them until such jobs have finished.";
    this.fail(this.patches[0].name, stepChanged(difference, remedy));
    return true;
  }

  /**
   * Call it before a step starts, or before its function runs again. It waits until the server has stored which failures
   * the handler has received, and returns the fields that all writes of the step have.
   */
  async startStep(record?: StepRecord): Promise<{ afterVersion: number; inserted: boolean }> {
    if (this.rollback?.hasStarted) return { afterVersion: 0, inserted: false };
    if (this.rollback) throw parked;
    if (this.failOpenPatch()) throw new Interrupted(false);
    this.delivery.output?.replay.writeLogs();
    const { position } = this.order;
    const inserted = record ? record.inserted : !this.replay.isOver;
    if (this.received.size === 0) return { afterVersion: position, inserted };
    // Parallel steps share the reports that are in flight.
    const reports = Array.from(this.received, ([name, one]) => (one.report ??= this.report(name, one.afterVersion)));
    return { afterVersion: Math.max(position, ...(await Promise.all(reports))), inserted };
  }

  private async report(name: string, afterVersion: number): Promise<number> {
    await this.journal.write({ name, afterVersion, handled: true });
    const { handledVersion } = this.journal.records.byName.get(name)!;
    this.received.delete(name);
    this.order.advanceTo(handledVersion);
    return handledVersion;
  }

  /** Delivers no result until this task has finished. */
  async hold<T>(task: Promise<T>): Promise<T> {
    this.holds++;
    try {
      return await task;
    } finally {
      this.holds--;
      this.proceed();
    }
  }

  private async inBackground(name: string, write: Promise<void>): Promise<void> {
    this.busy++;
    await write.catch((thrown) => this.fail(name, thrown));
    this.leave();
  }

  /** Rejects a call of an unwound handler in the next turn, so that a loop around it cannot block the event loop. */
  private refuse(call: OpenCall): void {
    if (this.rejectionsLeft-- <= 0) {
      this.unsettled.delete(call);
      return this.abandon(`it keeps calling steps such as "${call.name}"`);
    }
    this.noteActivity();
    setImmediate(() => this.rejectCalls());
  }

  /** Call it when an unwound handler goes on. Unless it is reacting to a rejected call, that is a slow branch. */
  private noteActivity(): void {
    if (this.halt?.verdict.call === "suspend" && !this.isRejecting) this.branches.reportLate();
  }

  private rejectCalls(): void {
    if (this.unsettled.size === 0) return;
    ignoreUnhandledInterruptions();
    this.isRejecting = true;
    afterMicrotasks(() => (this.isRejecting = false));
    for (const { reject } of this.unsettled) reject(this.interruption);
    this.unsettled.clear();
  }

  /** Rejects the handler's calls, so that its `finally` blocks run. The worker calls it early if a function is stuck. */
  unwind(): void {
    if (this.interruption || !this.isClosing) return;
    const { verdict, stepError } = this.halt ?? {};
    const cause = stepError?.thrown ?? (verdict?.call === "fail" ? verdict.thrown : undefined);
    this.interruption = new Interrupted(verdict?.call === "suspend", cause);
    this.waiters.clear();
    this.rejectCalls();
    // A suspension leaves the signal alone. A slow branch would stop without reaching its step, and nobody would know.
    if (verdict && verdict.call !== "suspend") this.delivery.interrupt(this.interruption);
  }

  /** Throws if the handler may no longer finish the job or add children to it. */
  checkNotHalted(): void {
    if (!this.halt && !this.rollback) return;
    this.noteActivity();
    ignoreUnhandledInterruptions();
    throw this.interruption ?? new Interrupted(false);
  }

  /** Reports the halt without a handler that has caught its interruption and does not return. */
  private abandon(why: string): void {
    if (this.isOver || this.busy > 0) return;
    this.rejectionsLeft = Math.min(this.rejectionsLeft, 100); // This is enough for slow branches, and stops a slow loop.
    process.emitWarning(
      `The handler of job ${this.delivery.job.id} did not return after it was interrupted: ${why}. Rethrow the error Interrupted in its catch blocks.`,
      "CorvoWarning",
    );
    this.end();
  }

  private end(): void {
    clearTimeout(this.graceTimer);
    this.waiters.clear();
    this.branches.stopWaiting();
    if (this.rollback?.hasStarted === false && (!this.halt || this.halt.verdict.call === "suspend")) {
      this.halt = undefined;
      this.onIdle ??= () => {}; // The handler stays closed even if it has not returned.
      return void this.inBackground(rollbackName, this.rollback.run(this.ending));
    }
    this.isOver = true;
    if (this.halt) this.delivery.leaveHalted(this.halt.verdict, this.halt.stepError);
    else this.onIdle?.();
  }

  /** Halts the handler because of an error in a step call, as opposed to an error in a step's function. */
  fail(name: string, cause: unknown): void {
    if (!this.halt) this.stop({ verdict: verdictOnCallError(name, cause) });
  }

  /** Halts the execution, and unwinds the handler as soon as no step is running. The first reason counts. */
  stop(halt: Halt): void {
    if (!this.isOver) this.halt ??= halt;
    this.scheduleCheck();
  }

  /** Lets the outcome that a function has chosen replace a halt that only releases the job for a shutdown. */
  overruleShutdown(chosen: Halt): void {
    const verdict = this.halt?.verdict;
    if (!verdict || verdict.by || this.isOver) return;
    const { backend, isShuttingDown } = this.delivery;
    const isRefusal = verdict.call === "release" && !verdict.how.delayMs && backend.isStopping;
    if (isRefusal || (verdict.call === "fail" && isShuttingDown)) this.halt = chosen;
  }

  /** Halts and throws if the worker is shutting down, because the shutdown timeout could cut a new function short. */
  releaseIfStopping(): void {
    if (!this.delivery.backend.isStopping) return;
    this.stop({ verdict: { call: "release", how: {} } });
    throw new Interrupted(false);
  }

  /** Call it when the lease is gone. A handler that is doing other work keeps its slot until its next step call. */
  onLeaseLost(thrown: CorvoError): void {
    if (this.busy > 0 || !this.waiters.isEmpty || this.order.next)
      this.stop({ verdict: { call: "fail", thrown, how: {} } });
  }

  /** Reads the latest records if a heartbeat shows that a wait may be over, or that the job may have been cancelled. */
  onCursor(cursor: string): void {
    if (cursor !== this.journal.records.cursor) this.refresh();
  }

  private refresh(): void {
    if (this.isRefreshing || this.journal.isLoading || this.delivery.acknowledged) return;
    if (this.isClosing && this.functions.size === 0) return;
    const [running] = this.functions;
    const name = this.waiters.someStep ?? running?.name ?? "";
    this.isRefreshing = true;
    void this.inBackground(name, this.journal.write()).then(() => (this.isRefreshing = false));
  }

  /**
   * Call it with what the handler has returned or thrown. `onIdle` is called after the running steps, unless they halt
   * the execution.
   */
  drain(onIdle: () => void, ending?: unknown): void {
    if (!isInterruption(ending)) this.noteActivity();
    this.failOpenPatch();
    this.onIdle = onIdle;
    this.ending = ending;
    this.check();
  }

  private wait(names: readonly string[], promise: Waiter["promise"]) {
    this.rollback?.requireOutcomes(names);
    const open = new Set(names.filter((name) => !this.journal.records.isFinished(name)));
    if (open.size === 0) return undefined;
    return new Promise<void>((resolve) => {
      const resume = () => {
        this.busy++;
        resolve();
      };
      this.waiters.add({ open, promise, resume });
      const deadline = this.journal.records.byName.get(names[0])?.deadline;
      if (deadline) this.waiters.watchDeadline(names[0], deadline);
      this.leave();
    });
  }

  /** Call it for each record that a response has changed. */
  onChange({ name, state }: StepRecord): void {
    if (state !== StepState.OPEN) this.waiters.onFinished(name);
  }

  private leave(): void {
    this.busy--;
    this.proceed();
  }

  /** Schedules a decision that depends on which calls the handler awaits. */
  private decideLater(schedule: (callback: () => void) => void, decide: () => void): void {
    schedule(() => {
      if (this.abandoned.size === 0 || this.isClosing) return decide();
      for (const one of this.abandoned.values()) void reviveIfAwaited(one);
      afterMicrotasks(decide);
    });
  }

  /** Delivers the next result as soon as every branch has run up to its next step call. */
  private proceed(): void {
    if (this.isDeliveryScheduled) return;
    this.isDeliveryScheduled = true;
    this.decideLater(afterMicrotasks, () => {
      this.isDeliveryScheduled = false;
      const { next } = this.order;
      if (next && !this.isClosing && !isNewFailure(next)) this.deliver();
      else if (this.busy === 0 && (next || this.isClosing || !this.waiters.isEmpty || this.abandoned.size > 0))
        this.scheduleCheck();
    });
  }

  private deliver(): void {
    const result = this.holds > 0 ? undefined : this.deliverable();
    // A slow branch may be about to start a step, which a `catch` block would then have to undo too.
    if (!result || (isNewFailure(result) && this.branches.mayArrive(0))) return;
    this.branches.stopWaiting();
    this.order.deliver(result);
    this.proceed();
  }

  /** Returns the next result, unless it has to wait for a slower branch. */
  private deliverable(): Result | undefined {
    const { order, branches } = this;
    if (!order.overtakes(order.next!)) return order.next;
    const { lingerMs } = this;
    const inserted = order.findInserted(this.hasAddedEarlierSteps);
    if (inserted) {
      // A function that a crash had interrupted is inserted too, and must not overtake the branch that had beaten it.
      this.hasAddedSteps ||= !branches.mayArrive(insertedOverdueMs + lingerMs);
      return this.hasAddedSteps ? inserted : undefined;
    }
    // The slower branch may be running a step that new code has added, so we only time it while no step is running.
    if (this.busy > 0 && !this.replay.isOver) return void branches.stopWaiting();
    if (branches.mayArrive(overdueMs + lingerMs)) return undefined;
    const earlier = order.findInserted(true);
    if (earlier) {
      this.hasAddedSteps = this.hasAddedEarlierSteps = true;
      return earlier;
    }
    if (this.haltForAddedStep()) return undefined;
    order.skipOverdue();
    return order.next;
  }

  /** Returns true, and halts once no step is running, if the overdue records may lie behind an added wait or call. */
  private haltForAddedStep(): boolean {
    if (this.rollback) return false;
    const awaited = this.waiters.awaited();
    const open = awaited?.steps.flatMap((name) => this.journal.records.byName.get(name) ?? []);
    const blockers = this.order.findBlockers(open ?? []);
    if (blockers.length === 0) return false;
    if (this.busy > 0) return true;
    // The result that we hold back may be the only limit of a wait, so we suspend only for steps that end by themselves.
    if (blockers.some((one) => one.state === StepState.OPEN && one.signals.length === 0 && !one.question))
      this.stop({ verdict: { call: "suspend", ...awaited! } });
    else {
      const difference = "It is new and has not completed, so its branch could lose a race that it had won.";
      const remedy = "Put it behind patched(), and restore any steps that you have removed or renamed.";
      this.fail(blockers[0].name, stepChanged(difference, remedy));
    }
    return true;
  }

  /** What is left to do when nothing is running waits for the next turn of the event loop, in case a branch goes on. */
  private scheduleCheck(): void {
    if (this.isCheckScheduled) return;
    this.isCheckScheduled = true;
    this.decideLater(setImmediate, () => {
      this.isCheckScheduled = false;
      this.check();
    });
  }

  private check(): void {
    if (this.busy > 0 || this.isOver) return;
    if (!this.isClosing && this.order.next) return this.deliver();
    const { reports, lostBy } = this.delivery;
    if (reports?.size && !lostBy) return void Promise.allSettled(reports).then(() => this.scheduleCheck());
    if (!this.isClosing) this.halt = this.suspension();
    if (!this.isClosing) return;
    if (this.abandoned.size > 0 && !this.halt && !this.rollback && !this.delivery.acknowledged)
      return void this.inBackground(this.latestCall!.name, this.endAbandoned());
    // Most handlers return with all their calls settled, and need not pay for an error.
    if (this.halt || this.unsettled.size > 0) this.unwind();
    if (this.onIdle) return this.end();
    // The job keeps its lease while the handler cleans up, so that its next run does not find a lock still taken.
    const { stuckGraceMs } = this.delivery.backend;
    this.graceTimer ??= setTimeout(() => this.abandon(`it was still running after ${stuckGraceMs} ms`), stuckGraceMs);
    if (this.delivery.lostBy) this.graceTimer.unref();
  }

  private suspension(): Halt | undefined {
    const awaited = this.waiters.awaited();
    const { lingerMs } = this;
    // A handler that has nothing else to wait for needs its abandoned branches after all, for example to get their lock.
    if (!awaited && this.abandoned.size > 0 && !this.branches.mayArrive(abandonedMs + lingerMs))
      for (const { promise } of this.abandoned.keys()) promise.markAwaited();
    if (!awaited || this.branches.mayArrive(lingerMs)) return undefined;
    return { verdict: { call: "suspend", ...awaited } };
  }
}
