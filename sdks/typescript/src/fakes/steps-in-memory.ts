// Stands in for the server's step records when `work` tests a handler. The job is really suspended and replayed, but
// what it waits for comes from the test, and the clock jumps to the next deadline.
import { create } from "@bufbuild/protobuf";
import { timestampFromMs, timestampMs } from "@bufbuild/protobuf/wkt";
import {
  StepAction,
  StepKind,
  type StepOutcome,
  type StepRecord,
  StepRecordSchema,
  StepState,
  type StepUpdate,
  type StepWrite,
  StepWriteSchema,
  type UnreadSignal,
  UnreadSignalSchema,
  WaitTrigger,
} from "@corvo/gen/corvo/v1/step_pb.js";
import type { EnqueueRequest, UsageReport } from "@corvo/gen/corvo/v1/worker_pb.js";
import { jsonText } from "../core/json.js";
import { checkedMs } from "../core/retry.js";
import { checkedList } from "../gen/conversions.js";
import { decodeSteps, type JobSteps } from "../jobs/job-records.js";
import { rollbackName, undoSuffix } from "../steps/step-rollback.js";

/** What a job under test receives from the outside world. */
export interface StepInputs {
  /** The values that have been sent to the job, as a list for each signal's name: `{ paid: [true] }`. */
  signals?: Record<string, readonly unknown[]>;
  /** The answers to the job's questions, by the name of the step: `{ review: true }`. */
  answers?: Record<string, boolean | { approved: boolean; actor?: string; note?: string }>;
  /**
   * The results of child jobs, by the name of the step: `{ "translate/0": "Hallo" }`. An `Error` makes the child dead
   * without a rollback of its own, so its call's undo runs. A child that is not listed runs in the worker's own handler, if
   * the worker has one.
   */
  children?: Record<string, unknown>;
  /**
   * Cancels the job when it reaches the step with this name, so that the call rejects with `JobCancelled`. The outcome is
   * `cancel` if the handler then undoes its steps without an error. `work` rejects if the job never reaches the step.
   */
  cancelAt?: string;
  /**
   * How long to wait before each suspension, in ms, for a parallel branch that is busy outside of steps and does not use
   * `job.signal`. A server wakes the job for such a branch, but a test would be over by then. Default: 0.
   */
  lingerMs?: number;
}

interface Host {
  /** Records a child job and returns its ID. */
  add(request: EnqueueRequest): string;
  charge(usage: UsageReport | undefined): void;
  /** Returns undefined if the child does not finish. */
  run(request: EnqueueRequest, id: string): Promise<Partial<StepRecord> | undefined>;
}

const resultBytesMax = 256 * 1024;
const stepsMax = 10_000;

export class InMemorySteps {
  private readonly records = new Map<string, StepRecord>();
  /** The record that changed at each version. A cursor is a position in this list. */
  private readonly changes: StepRecord[] = [];
  private readonly unread: UnreadSignal[];
  private readonly unstarted = new Map<string, EnqueueRequest>();
  private nowMs = Date.now();
  private lingerMs: number;
  /** True if a late branch has woken the job. */
  private isWoken = false;
  /** How far the cancellation has come. It is raised once a step has got it, and handled once another step follows. */
  cancellation: "none" | "requested" | "raised" | "handled" = "none";
  /** How many more steps are safe from a cancellation, because they probably undo work after a failure or a timeout. */
  private protectedSteps = 0;

  constructor(
    private readonly inputs: StepInputs,
    /** The job as a fetch would return it, which is kept up to date. */
    private readonly job: { attempt: number; maxRetries: number; attemptsBefore: number; stepsCursor: string },
    private readonly host: Host,
  ) {
    this.lingerMs = checkedMs("lingerMs", inputs.lingerMs ?? 0, 0);
    this.unread = Object.entries(inputs.signals ?? {}).flatMap(([name, values]) =>
      checkedList(`signals.${name}`, values).map((value = true) =>
        create(UnreadSignalSchema, { name, valueJson: jsonText(value, "signal") }),
      ),
    );
  }

  get summary(): JobSteps {
    return decodeSteps(this.records.values(), this.unread);
  }

  list(cursor: string) {
    const steps = [...new Set(this.changes.slice(Number(cursor)))];
    return { steps, cursor: this.job.stepsCursor, version: this.changes.length };
  }

  /** True if the job gets another attempt after this one has failed. An open step may have more than the job. */
  get hasAttemptsLeft(): boolean {
    return this.open().some(({ maxAttempts }) => this.attempts < maxAttempts) || this.attempts < this.job.maxRetries;
  }

  /** True if the handler has received its cancellation, and none of the steps that it started afterwards has failed. */
  get isUndone(): boolean {
    const records = [...this.records.values()];
    const cancelled = records.findLastIndex(({ errorReason }) => errorReason === "JOB_CANCELLED");
    return cancelled >= 0 && !records.slice(cancelled).some(({ state }) => state === StepState.FAILED);
  }

  /** The number of attempts since the job's last progress. */
  private get attempts(): number {
    return this.job.attempt - this.job.attemptsBefore;
  }

  update({ steps, cursor, furtherSteps, lateMs }: StepUpdate) {
    const tooLarge = (action: StepAction, message: string) => ({
      action,
      error: { code: "invalid_argument", reason: "TOO_LARGE", message },
    });
    if (steps.some(({ run }) => Buffer.byteLength(run?.resultJson ?? "") > resultBytesMax))
      return tooLarge(StepAction.FAIL_STEP, `A step's result can have at most ${resultBytesMax} bytes.`);
    if (this.records.size + steps.filter(({ name }) => !this.records.has(name)).length + furtherSteps > stepsMax)
      return tooLarge(StepAction.DISCARD, `A job can have at most ${stepsMax} steps.`);
    if (steps.some(({ undoKey, call }) => undoKey && call?.detached)) {
      const message =
        "A detached child cannot have an undo, because it could act after it. Remove one of the two options.";
      return { action: StepAction.DISCARD, error: { code: "invalid_argument", reason: "INVALID_VALUE", message } };
    }
    const blocking =
      steps.some(({ name }) => name.endsWith(undoSuffix)) &&
      [...this.records.values()].find(({ blocksRollback, detached }) => blocksRollback && !detached);
    if (blocking) {
      const message = `No undo can run before the child job of step "${blocking.name}" has undone its steps.`;
      return { action: StepAction.DISCARD, error: { code: "invalid_argument", reason: "INVALID_VALUE", message } };
    }
    for (const write of steps) this.write(write);
    if (lateMs > 0 && 2 * lateMs + 1000 > 1.5 * this.lingerMs) {
      this.lingerMs += 2 * lateMs + 1000;
      this.isWoken = true;
      this.change(this.changes[0], {}); // A new cursor makes the worker read the new time.
    }
    return {
      ...this.list(cursor),
      state: "active",
      attemptsLeft: Math.max(0, this.job.maxRetries - this.attempts),
      // The worker then asks before each function, so the cancellation can arrive exactly at its step, and an undo can be rejected.
      cancelling: this.inputs.cancelAt !== undefined || this.records.has(rollbackName),
      lingerMs: this.lingerMs,
    };
  }

  /** Call it when the job would end as dead or cancelled. Returns true if it has to run once more for its undos. */
  startRollback(error: string): boolean {
    if (this.records.has(rollbackName) || ![...this.records.values()].some(({ undoKey }) => undoKey)) return false;
    const start = this.add(create(StepWriteSchema, { name: rollbackName }));
    this.finish(start, { kind: StepKind.ROLLBACK, state: StepState.COMPLETED, error });
    const stopped = { state: StepState.CANCELLED, errorReason: "STEP_CANCELLED", error: "The job was rolled back." };
    for (const record of this.open()) this.finish(record, stopped);
    for (const { name, undoKey, childUndone } of [...this.records.values()])
      if (undoKey && childUndone)
        this.finish(this.add(create(StepWriteSchema, { name: name + undoSuffix, inserted: true })), { childUndone });
    if (this.cancellation !== "none") this.cancellation = "handled";
    return true;
  }

  /** For a child that has ended without completing, these fields tell its call what it has and has not undone. */
  get undosAsChild(): Pick<StepRecord, "blocksRollback" | "childUndone"> {
    const work = [...this.records.values()].filter(({ kind, childJobId }) => kind === StepKind.RUN || childJobId);
    const isUndone = ({ name }: StepRecord) => this.records.get(name + undoSuffix)?.state === StepState.COMPLETED;
    const blocksRollback = work.some((one) => one.blocksRollback || (one.undoKey && !isUndone(one)));
    const hasOnlyUndoneChildren = work.length > 0 && work.every(({ childUndone }) => childUndone);
    const hasUndos = work.some(({ undoKey }) => undoKey);
    return { blocksRollback, childUndone: !blocksRollback && (hasUndos || hasOnlyUndoneChildren) };
  }

  /** Lets things happen until `count` of the named steps have finished. Returns false if they never will. */
  async advance(names: readonly string[], count: number): Promise<boolean> {
    const isUncancellable = names.some((name) => this.records.get(name)?.uncancellable);
    if (this.cancellation === "requested" && !isUncancellable) this.raiseCancellation();
    const { isWoken } = this;
    this.isWoken = false;
    if (isWoken) return true;
    for (const record of this.open()) await this.deliver(record);
    for (;;) {
      for (const record of this.open()) this.poll(record);
      if (names.filter((name) => this.records.get(name)?.finishedVersion).length >= count) return true;
      const deadlines = this.open().flatMap(({ deadline }) => (deadline ? [timestampMs(deadline)] : []));
      if (deadlines.length === 0) return false;
      this.nowMs = Math.min(...deadlines);
    }
  }

  private open(): StepRecord[] {
    return [...this.records.values()].filter(({ state }) => state === StepState.OPEN);
  }

  private write(write: StepWrite): void {
    const { name, afterVersion, run, wait, call, reserveUsd, settle, handled, skipSignal, undoKey } = write;
    const known = this.records.get(name);
    if (handled) return this.markHandled(known!, afterVersion);
    if (skipSignal) return this.skipSignal(known!, skipSignal);
    if (known && undoKey && !write.begin && reserveUsd === 0) return;
    const record = known ?? this.add(write);
    if (!known && this.isCancelled(write)) return this.raiseCancellation(record);
    const usage = run?.usage ?? settle;
    this.change(record, { reservedUsd: reserveUsd, attempt: this.job.attempt, usage: usage ?? record.usage });
    if (undoKey) this.change(record, { undoKey, undoVersion: this.changes.length + 1 });
    this.host.charge(usage);
    if (run) this.recordOutcome(record, run);
    if (wait) this.poll(record);
    if (!call?.job) return;
    this.change(record, { childJobId: this.host.add(call.job) });
    this.unstarted.set(name, call.job);
  }

  private add({ name, afterVersion, inserted, uncancellable, maxAttempts, wait, call }: StepWrite): StepRecord {
    const kind = call ? StepKind.CALL : !wait ? StepKind.RUN : wait.question ? StepKind.QUESTION : StepKind.WAIT;
    const { signals, steps, question, timeoutMs } = wait ?? {};
    const record = create(StepRecordSchema, {
      ...{ name, kind, afterVersion, inserted, uncancellable, maxAttempts, signals, steps, question },
      state: StepState.OPEN,
      createdVersion: this.changes.length + 1,
      startedAt: timestampFromMs(this.nowMs),
      deadline: timeoutMs === undefined ? wait?.deadline : timestampFromMs(this.nowMs + Number(timeoutMs)),
      detached: call?.detached,
      fingerprint: call?.fingerprint,
    });
    this.records.set(name, record);
    return record;
  }

  private recordOutcome(record: StepRecord, { resultJson, error, errorReason, retryable }: StepOutcome): void {
    const { maxRetries } = this.job;
    const failures = record.failures + Number(error !== "");
    const hasAttemptsLeft =
      failures < (record.maxAttempts || maxRetries) && this.attempts < Math.max(record.maxAttempts, maxRetries);
    if (retryable && hasAttemptsLeft) this.change(record, { error, errorReason, failures });
    else this.finish(record, { resultJson, error, errorReason, failures });
  }

  private markHandled(record: StepRecord, receivedVersion: number): void {
    this.change(record, { handledVersion: this.changes.length + 1, receivedVersion });
    if (record.errorReason === "JOB_CANCELLED") this.cancellation = "handled";
    else this.protectedSteps = this.records.size + 1;
  }

  private skipSignal(record: StepRecord, why: string): void {
    this.change(record, {
      ...{ state: StepState.OPEN, finishedVersion: 0, finishedAt: undefined },
      ...{ trigger: WaitTrigger.UNSPECIFIED, triggerName: "", resultJson: "" },
      error: `The step skipped the signal "${record.triggerName}": ${why}`,
      skippedSignals: record.skippedSignals + 1,
    });
    this.poll(record);
  }

  /** Returns whether a new step gets the job's cancellation instead of starting. */
  private isCancelled({ name, wait, run, inserted, uncancellable }: StepWrite): boolean {
    const { cancelAt } = this.inputs;
    if (this.cancellation === "none" && cancelAt !== undefined && [cancelAt, `${cancelAt}/0`].includes(name))
      this.cancellation = "requested";
    if (wait) this.protectedSteps = 0;
    const isProtected = this.protectedSteps-- > 0 || uncancellable || (inserted && !wait) || run !== undefined;
    return !isProtected && (this.cancellation === "requested" || this.cancellation === "raised");
  }

  /** Cancels a step that was about to start, and everything that the job is waiting for. */
  private raiseCancellation(starting?: StepRecord): void {
    this.cancellation = "raised";
    for (const name of this.unstarted.keys()) if (!this.records.get(name)!.uncancellable) this.unstarted.delete(name);
    for (const record of this.open())
      if (record === starting || (record.kind !== StepKind.RUN && !record.uncancellable))
        this.finish(record, {
          state: StepState.CANCELLED,
          error: "The job was cancelled.",
          errorReason: "JOB_CANCELLED",
        });
  }

  /** Answers a question, or finishes a child. */
  private async deliver(record: StepRecord): Promise<void> {
    const { answers = {}, children = {} } = this.inputs;
    const { name } = record;
    if (record.question !== "" && Object.hasOwn(answers, name)) {
      const answer = answers[name];
      const { approved, actor = "", note = "" } = typeof answer === "object" ? answer : { approved: answer };
      this.finish(record, { trigger: WaitTrigger.ANSWER, approved: approved === true, actor, note });
    }
    const request = this.unstarted.get(name);
    if (!request) return;
    this.unstarted.delete(name);
    const outcome = Object.hasOwn(children, name)
      ? givenOutcome(children[name])
      : await this.host.run(request, record.childJobId);
    if (outcome) this.finish(record, outcome);
  }

  /** Finishes a wait if one of its signals, its steps or its deadline has come. */
  private poll(record: StepRecord): void {
    const position = this.unread.findIndex(({ name }) => record.signals.includes(name));
    const step = record.steps.find((name) => this.records.get(name)?.finishedVersion);
    if (position >= 0) {
      const [{ name, valueJson }] = this.unread.splice(position, 1);
      this.finish(record, { trigger: WaitTrigger.SIGNAL, triggerName: name, resultJson: valueJson });
    } else if (step) this.finish(record, { trigger: WaitTrigger.STEP, triggerName: step });
    else if (record.deadline && timestampMs(record.deadline) <= this.nowMs)
      this.finish(record, { trigger: WaitTrigger.TIMEOUT });
  }

  private finish(record: StepRecord, fields: Partial<StepRecord>): void {
    const state = fields.state ?? (fields.error ? StepState.FAILED : StepState.COMPLETED);
    const finishedAt = timestampFromMs(this.nowMs);
    this.change(record, { ...fields, state, finishedVersion: this.changes.length + 1, finishedAt });
    if (hasWaitedInVain(record)) this.protectedSteps = this.records.size + 1;
    if (!record.inserted) this.job.attemptsBefore = this.job.attempt - 1;
  }

  private change(record: StepRecord, fields: Partial<StepRecord>): void {
    this.job.stepsCursor = String(this.changes.push(Object.assign(record, fields)));
  }
}

function hasWaitedInVain({ question, trigger, approved, signals, steps }: StepRecord): boolean {
  if (question !== "") return trigger !== WaitTrigger.UNSPECIFIED && !approved;
  return trigger === WaitTrigger.TIMEOUT && signals.length + steps.length > 0;
}

function givenOutcome(given: unknown): Partial<StepRecord> {
  if (given instanceof Error) return { error: given.message || given.name, errorReason: "CHILD_DEAD" };
  return { resultJson: jsonText(given, "child's result") };
}
