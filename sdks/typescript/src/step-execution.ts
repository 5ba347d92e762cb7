// One run of a handler that uses steps. It tracks the calls of all parallel branches, and decides when the handler
// cannot continue: because every branch waits, a step has failed, or the lease is lost. The execution then halts: no
// step starts, and the attempt's outcome is fixed. Once no step is running, so that no finished work is lost, the handler is
// unwound, which means that its open and later calls reject with `Interrupted`.
import { clearTimeout, setImmediate, setTimeout } from "node:timers";
import { timestampMs } from "@bufbuild/protobuf/wkt";
import { StepKind, type StepRecord, StepState } from "@corvo/gen/corvo/v1/step_pb.js";
import type { Delivery } from "./delivery.js";
import { CorvoError, isAboutContent } from "./errors.js";
import { describe } from "./failure.js";
import { currentStep } from "./job-scope.js";
import type { Verdict } from "./outcome.js";
import { Interrupted, StepFailed } from "./step-api.js";
import { ignoreUnhandledInterruptions } from "./step-interruption.js";
import { Journal } from "./step-journal.js";

/** The number of steps that a job can have. */
export const stepsMax = 10_000;
/** The bounds of the time between two reads for one deadline. */
const refreshMsMin = 25;
const refreshMsMax = 3_600_000;

/** Why an execution has halted. */
interface Halt {
  readonly verdict: Verdict;
  /** Set if a step's function threw. Middleware may handle that error, but cannot change any other halt. */
  readonly stepError?: { readonly thrown: unknown };
}

/** The result of a step call. It knows whether it is awaited, because only then may its wait suspend the job. */
class StepPromise<T> extends Promise<T> {
  static override readonly [Symbol.species] = Promise;
  isAwaited = false;
  onAwaited: (() => void) | undefined;

  // biome-ignore lint/suspicious/noThenProperty: this is a promise
  override then<A = T, B = never>(
    onValue?: ((value: T) => A | PromiseLike<A>) | null,
    onError?: ((error: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    this.isAwaited = true;
    this.onAwaited?.();
    return super.then(onValue, onError);
  }
}

/** A call that continues when all of its `open` steps have finished. */
interface Waiter {
  readonly open: Set<string>;
  readonly promise: { readonly isAwaited: boolean };
  resume(): void;
}

/** Waits until all of these steps have finished. */
export type Until = (names: readonly string[]) => Promise<void> | undefined;

export class Execution {
  readonly journal: Journal;
  halt: Halt | undefined;
  /** How many of the records from earlier executions the handler has not reached yet. */
  unreached = 0;
  /** True while the handler repeats code that an earlier execution has run. */
  isReplaying = false;
  private readonly names = new Set<string>();
  /** The waiting calls, by the names of their open steps. */
  private readonly waiters = new Map<string, Waiter[]>();
  private readonly deadlineTimers = new Map<string, NodeJS.Timeout>();
  /** The calls that have rejected with a step's failure. The handler has received those that it awaits. */
  private failures: { name: string; promise: { readonly isAwaited: boolean }; report?: Promise<void> }[] = [];
  /** The number of calls that are running a function or talking to the server. */
  private busy = 0;
  private isCheckScheduled = false;
  private isRefreshing = false;
  /** Set when the handler has returned or thrown. */
  private onIdle: (() => void) | undefined;
  /** The functions that reject the calls which have not settled. */
  private readonly unsettled = new Set<(error: unknown) => void>();
  /** Set when the handler is unwound. */
  private interruption: Interrupted | undefined;
  /** How many more calls are rejected after that. A handler that needs more is catching them in an endless loop. */
  private rejectionsLeft = stepsMax;
  /** True in the turn of the event loop in which calls are rejected, when `catch` and `finally` blocks make their calls. */
  private isRejecting = false;
  private hasWarned = false;
  private graceTimer: NodeJS.Timeout | undefined;
  private isOver = false;

  constructor(readonly delivery: Delivery) {
    this.journal = new Journal(delivery, (record) => this.wake(record));
  }

  async load(): Promise<void> {
    await this.journal.load();
    this.unreached = this.journal.records.byName.size;
    this.isReplaying = this.unreached > 0;
  }

  /** True if the handler is no longer given results, and can start no more steps. */
  private get isClosing(): boolean {
    return this.halt !== undefined || this.onIdle !== undefined;
  }

  /** Runs the body of a step call. The handler sees its result or a `StepFailed`, and any other error halts it. */
  call<T>(name: string, body: (until: Until) => Promise<T>): Promise<T> {
    const isAdmitted = this.admit(name);
    let resolve!: (value: T) => void;
    let rejectNow!: (error: unknown) => void;
    const promise = new StepPromise<T>((...settlers) => ([resolve, rejectNow] = settlers));
    const reject = (error: unknown) => {
      // The handler may be awaiting another step first. This does not count as awaiting the promise.
      Promise.prototype.then.call(promise, undefined, () => {});
      rejectNow(error);
    };
    this.unsettled.add(reject);
    if (!isAdmitted) {
      if (this.interruption) this.refuse(name, reject);
      else if (this.isOver) this.unwind();
      return promise;
    }
    const settle = <Value>(how: (value: Value) => void, value: Value) => {
      if (!this.isClosing && this.unsettled.delete(reject)) how(value);
      this.leave();
    };
    this.busy++;
    body((names) => this.wait(names, promise)).then(
      (value) => settle(resolve, value),
      (thrown) => {
        if (!(thrown instanceof StepFailed)) this.fail(name, thrown);
        else this.failures.push({ name: thrown.step, promise });
        settle(reject, thrown);
      },
    );
    return promise;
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

  /** Rejects a call of an unwound handler in the next turn, so that a loop around it cannot block the event loop. */
  private refuse(name: string, reject: (error: unknown) => void): void {
    if (this.rejectionsLeft-- <= 0) {
      this.unsettled.delete(reject);
      return this.abandon(`it keeps calling steps such as "${name}"`);
    }
    if (this.halt?.verdict.call === "suspend" && !this.isRejecting && !this.hasWarned) {
      this.hasWarned = true;
      process.emitWarning(
        `Job ${this.delivery.job.id} was suspended before it reached step "${name}". If a parallel branch awaits something other than a step, wrap that work in job.step().`,
        "CorvoWarning",
      );
    }
    setImmediate(() => this.rejectCalls());
  }

  private rejectCalls(): void {
    if (this.unsettled.size === 0) return;
    ignoreUnhandledInterruptions();
    this.isRejecting = true;
    setImmediate(() => (this.isRejecting = false));
    for (const reject of this.unsettled) reject(this.interruption);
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
    if (verdict) this.delivery.interrupt(this.interruption);
  }

  /** Throws if the handler may no longer finish the job or add children to it. */
  checkNotHalted(): void {
    if (!this.halt) return;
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
    this.isOver = true;
    clearTimeout(this.graceTimer);
    for (const timer of this.deadlineTimers.values()) clearTimeout(timer);
    if (this.halt) this.delivery.leaveHalted(this.halt.verdict, this.halt.stepError);
    else this.onIdle?.();
  }

  /** Marks a name as used, and returns its record from an earlier execution if there is one. */
  claim(name: string, kind: StepKind): StepRecord | undefined {
    // A lone surrogate would come back from the server as a different name.
    if (typeof name !== "string" || name === "" || Buffer.byteLength(name) > 255 || /\p{Surrogate}/u.test(name))
      throw new TypeError("A step's name must be valid text of 1 to 255 bytes.");
    if (this.names.has(name))
      throw misuse(
        "DUPLICATE_STEP",
        "The job has already used this name. In a loop, add an index or an ID to the name.",
      );
    this.names.add(name);
    const record = this.journal.records.byName.get(name);
    if (!record || --this.unreached === 0) this.isReplaying = false;
    if (!record || record.kind === kind) return record;
    const [before, now] = [record.kind, kind].map((one) => StepKind[one].toLowerCase());
    throw stepChanged(`It was recorded with the kind "${before}", but now has the kind "${now}".`);
  }

  /** Tells the server which failures the handler has received. A new step must not start before that is stored. */
  reportFailures(): Promise<unknown> | undefined {
    if (this.failures.length === 0) return undefined;
    const { byName } = this.journal.records;
    this.failures = this.failures.filter(({ name }) => byName.get(name)?.handledVersion === 0);
    const received = this.failures.filter(({ promise }) => promise.isAwaited);
    if (received.length === 0) return undefined;
    // Parallel steps share the reports that are in flight.
    return Promise.all(received.map((one) => (one.report ??= this.journal.write({ name: one.name, handled: true }))));
  }

  /** Halts the handler because of an error in a step call, as opposed to an error in a step's function. */
  fail(name: string, cause: unknown): void {
    const error = cause instanceof CorvoError ? cause : misuse("INVALID_VALUE", describe(cause).error);
    const message = `${error.reason} in step "${String(name).slice(0, 255)}": ${error.message}`;
    const delayMs = error.retryAfterMs ?? (error.reason === "QUEUE_FULL" ? 1_000 : undefined);
    if (delayMs !== undefined) return this.stop({ verdict: { call: "release", how: { delayMs, reason: message } } });
    const thrown = new CorvoError(message, { ...error, cause });
    const final = error.reason !== "STEP_CHANGED" && isAboutContent(error);
    this.stop({ verdict: { call: "fail", thrown, how: { final } } });
  }

  /** Halts the execution, and unwinds the handler as soon as no step is running. The first reason counts. */
  stop(halt: Halt): void {
    if (!this.isOver) this.halt ??= halt;
    this.scheduleCheck();
  }

  /** Halts and throws if the worker is shutting down, because the shutdown timeout could cut a new function short. */
  releaseIfStopping(): void {
    if (!this.delivery.backend.isStopping) return;
    this.stop({ verdict: { call: "release", how: {} } });
    throw new Interrupted(false);
  }

  /** Call it when the lease is gone. A handler that is doing other work keeps its slot until its next step call. */
  onLeaseLost(thrown: CorvoError): void {
    if (this.busy > 0 || this.waiters.size > 0) this.stop({ verdict: { call: "fail", thrown, how: {} } });
  }

  /** Reads the latest records if a heartbeat shows that a waiting branch may be able to continue. */
  onCursor(cursor: string): void {
    if (cursor !== this.journal.records.cursor) this.refresh();
  }

  /**
   * Reads the latest records at a wait's deadline, in case another step keeps the job on this worker until then. If the
   * wait is still open, the server's clock is behind, and each further read doubles the time since the deadline.
   */
  private watchDeadline(name: string): void {
    const deadline = this.journal.records.byName.get(name)?.deadline;
    if (!deadline || this.isClosing || !this.waiters.has(name)) return;
    const delayMs = Math.min(Math.max(Math.abs(timestampMs(deadline) - Date.now()), refreshMsMin), refreshMsMax);
    const onDeadline = () => {
      if (this.waiters.has(name)) this.refresh();
      this.watchDeadline(name);
    };
    clearTimeout(this.deadlineTimers.get(name));
    this.deadlineTimers.set(name, setTimeout(onDeadline, delayMs).unref());
  }

  private refresh(): void {
    if (this.isClosing || this.waiters.size === 0 || this.isRefreshing) return;
    const [name] = this.waiters.keys();
    this.busy++;
    this.isRefreshing = true;
    void this.journal
      .write()
      .catch((thrown) => this.fail(name, thrown))
      .then(() => {
        this.isRefreshing = false;
        this.leave();
      });
  }

  /** Call it when the handler has returned or thrown. `onIdle` is called after the running steps, unless they halt it. */
  drain(onIdle: () => void): void {
    this.onIdle = onIdle;
    this.check();
  }

  private wait(names: readonly string[], promise: Pick<StepPromise<unknown>, "isAwaited" | "onAwaited">) {
    const open = new Set(names.filter((name) => !this.journal.records.isFinished(name)));
    if (open.size === 0) return undefined;
    promise.onAwaited = () => this.scheduleCheck();
    return new Promise<void>((resume) => {
      const waiter = { open, promise, resume };
      for (const name of open) this.waiters.set(name, [...(this.waiters.get(name) ?? []), waiter]);
      if (names.length === 1) this.watchDeadline(names[0]);
      this.leave();
    });
  }

  private wake({ name, state }: StepRecord): void {
    const waiters = this.waiters.get(name);
    if (!waiters || state === StepState.OPEN) return;
    this.waiters.delete(name);
    for (const { open, resume } of waiters) {
      open.delete(name);
      if (open.size > 0) continue;
      this.busy++;
      resume();
    }
  }

  private leave(): void {
    if (--this.busy === 0 && (this.isClosing || this.waiters.size > 0)) this.scheduleCheck();
  }

  /** The check waits for the next turn of the event loop, by which every branch has made its next call. */
  private scheduleCheck(): void {
    if (this.isCheckScheduled) return;
    this.isCheckScheduled = true;
    setImmediate(() => {
      this.isCheckScheduled = false;
      this.check();
    });
  }

  private check(): void {
    if (this.busy > 0 || this.isOver) return;
    const { reports, lostBy } = this.delivery;
    if (reports?.size && !lostBy) return void Promise.allSettled(reports).then(() => this.scheduleCheck());
    if (!this.isClosing) this.halt = this.suspension();
    if (!this.isClosing) return;
    // Most handlers return with all their calls settled, and need not pay for an error.
    if (this.halt || this.unsettled.size > 0) this.unwind();
    if (this.onIdle) return this.end();
    // The job keeps its lease while the handler cleans up, so that its next run does not find a lock still taken.
    const { stuckGraceMs } = this.delivery.backend;
    this.graceTimer ??= setTimeout(() => this.abandon(`it was still running after ${stuckGraceMs} ms`), stuckGraceMs);
    if (this.delivery.lostBy) this.graceTimer.unref();
  }

  /** The job resumes after the fewest finished steps that could let any branch continue. */
  private suspension(): Halt | undefined {
    const steps = new Set<string>();
    let count = Number.POSITIVE_INFINITY;
    for (const [name, waiters] of this.waiters)
      for (const { open, promise } of waiters) {
        if (!promise.isAwaited) continue;
        steps.add(name);
        count = Math.min(count, open.size);
      }
    return steps.size > 0 ? { verdict: { call: "suspend", steps: [...steps], count } } : undefined;
  }
}

function misuse(reason: string, message: string): CorvoError {
  return new CorvoError(message, { code: "invalid_argument", reason });
}

/** Returns the error for a record that does not fit the handler's current code. */
export function stepChanged(difference: string): CorvoError {
  const message = `${difference} Give the step a new name, restore the old code, or retry the job from this step.`;
  return new CorvoError(message, { code: "failed_precondition", reason: "STEP_CHANGED" });
}
