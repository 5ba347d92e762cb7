// Stands in for the server's step records when `work` tests a handler. The job is really suspended and replayed, but
// what it waits for comes from the test, and the clock jumps to the next deadline.
import { create } from "@bufbuild/protobuf";
import { timestampFromMs, timestampMs } from "@bufbuild/protobuf/wkt";
import {
  StepKind,
  type StepRecord,
  StepRecordSchema,
  StepState,
  type StepUpdate,
  type StepWrite,
  type UnreadSignal,
  UnreadSignalSchema,
  WaitTrigger,
} from "@corvo/gen/corvo/v1/step_pb.js";
import type { EnqueueRequest, UsageReport } from "@corvo/gen/corvo/v1/worker_pb.js";
import { checkedList } from "./conversions.js";
import { decodeSteps, type JobSteps } from "./job-records.js";
import { jsonText } from "./json.js";

/** What a job under test receives from the outside world. */
export interface StepInputs {
  /** The values that have been sent to the job, as a list for each signal's name: `{ paid: [true] }`. */
  signals?: Record<string, readonly unknown[]>;
  /** The answers to the job's questions, by the name of the step: `{ review: true }`. */
  answers?: Record<string, boolean | { approved: boolean; actor?: string; note?: string }>;
  /**
   * The results of child jobs, by the name of the step: `{ "translate/0": "Hallo" }`. An `Error` makes the child dead.
   * A child that is not listed gets one attempt in the worker's own handler, if the worker has one.
   */
  children?: Record<string, unknown>;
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

  constructor(
    private readonly inputs: StepInputs,
    /** The job as a fetch would return it, which is kept up to date. */
    private readonly job: { attempt: number; maxRetries: number; attemptsBefore: number; stepsCursor: string },
    private readonly host: Host,
  ) {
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

  update({ steps, cursor }: StepUpdate) {
    const tooLarge = (message: string) => ({ error: { code: "invalid_argument", reason: "TOO_LARGE", message } });
    if (steps.some(({ run }) => Buffer.byteLength(run?.resultJson ?? "") > resultBytesMax))
      return tooLarge(`A step's result can have at most ${resultBytesMax} bytes.`);
    if (this.records.size + steps.filter(({ name }) => !this.records.has(name)).length > stepsMax)
      return tooLarge(`A job can have at most ${stepsMax} steps.`);
    for (const write of steps) this.write(write);
    const { maxRetries, attempt, attemptsBefore } = this.job;
    return { ...this.list(cursor), state: "active", attemptsLeft: maxRetries - attempt + attemptsBefore };
  }

  /** Lets things happen until `count` of the named steps have finished. Returns false if they never will. */
  async advance(names: readonly string[], count: number): Promise<boolean> {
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

  private write({ name, afterVersion, run, wait, call, reserveUsd, settle, handled }: StepWrite): void {
    if (handled) return this.change(this.records.get(name)!, { handledVersion: this.changes.length + 1 });
    const kind = wait ? StepKind.WAIT : call ? StepKind.CALL : StepKind.RUN;
    const origin = { createdVersion: this.changes.length + 1, startedAt: timestampFromMs(this.nowMs), afterVersion };
    const record = this.records.get(name) ?? create(StepRecordSchema, { name, kind, state: StepState.OPEN, ...origin });
    this.records.set(name, record);
    this.change(record, { reservedUsd: reserveUsd, attempt: this.job.attempt, usage: run?.usage ?? settle });
    this.host.charge(record.usage);
    if (run) this.finish(record, { resultJson: run.resultJson, error: run.error });
    if (call?.job) {
      this.change(record, { childJobId: this.host.add(call.job), detached: call.detached });
      this.unstarted.set(name, call.job);
    }
    if (wait) {
      const { signals, steps, question, timeoutMs } = wait;
      const deadline = timeoutMs === undefined ? wait.deadline : timestampFromMs(this.nowMs + Number(timeoutMs));
      this.change(record, { signals, steps, question, deadline });
      this.poll(record);
    }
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
    const state = fields.error ? StepState.FAILED : StepState.COMPLETED;
    const finishedAt = timestampFromMs(this.nowMs);
    this.change(record, { ...fields, state, finishedVersion: this.changes.length + 1, finishedAt });
    this.job.attemptsBefore = this.job.attempt - 1;
  }

  private change(record: StepRecord, fields: Partial<StepRecord>): void {
    this.job.stepsCursor = String(this.changes.push(Object.assign(record, fields)));
  }
}

function givenOutcome(given: unknown): Partial<StepRecord> {
  if (given instanceof Error) return { error: given.message || given.name, errorReason: "CHILD_DEAD" };
  return { resultJson: jsonText(given, "child's result") };
}
