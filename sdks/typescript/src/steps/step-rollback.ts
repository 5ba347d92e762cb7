// An execution of a job that is rolling back. It replays the handler only to collect the undos of its steps, and then runs
// those, latest first. The rules are in conformance/sdks/STEPS.md, under "Rollback".
import { StepKind, type StepRecord, StepState } from "@corvo/gen/corvo/v1/step_pb.js";
import { CorvoError } from "../core/errors.js";
import { parseJson } from "../gen/conversions.js";
import { Outcome } from "../jobs/outcome.js";
import { type StandardSchema, validated } from "../jobs/schema.js";
import { describe } from "./failure.js";
import type { StepRun } from "./step-api.js";
import { failureOf } from "./step-calls.js";
import { stepChanged } from "./step-errors.js";
import type { Execution } from "./step-execution.js";
import { runStep } from "./step-function.js";
import { isInterruption } from "./step-interruption.js";

export const rollbackName = "~rollback";
export const undoSuffix = "~undo";

/** The options of a step that its undo needs. */
export interface Undoable {
  undo?: (undo: never) => unknown;
  timeoutMs?: number;
  schema?: StandardSchema;
  /** Set for a child. */
  payload?: unknown;
}

/** The body of a call throws this if the replay has no outcome for it. The call then waits until the handler is unwound. */
export const parked = Symbol("parked");

export class Rollback {
  /** The records of the handler's own steps. */
  readonly replayed: Map<string, StepRecord>;
  /** The first error that may have kept the handler from reaching a step. */
  obstacle: unknown;
  hasStarted = false;
  private readonly undos = new Map<string, Undoable>();

  constructor(
    private readonly execution: Execution,
    private readonly start: StepRecord,
  ) {
    this.replayed = new Map([...this.records].filter(([, one]) => one.createdVersion < start.createdVersion));
  }

  private get records(): ReadonlyMap<string, StepRecord> {
    return this.execution.journal.records.byName;
  }

  /** Throws `parked` unless all of these steps had finished before the rollback. */
  requireOutcomes(names: readonly string[]): void {
    for (const name of names)
      if ((this.records.get(name)?.finishedVersion || Number.POSITIVE_INFINITY) > this.start.createdVersion)
        throw parked;
  }

  collect(name: string, options: Undoable): void {
    this.undos.set(name, options);
  }

  /** True if the handler has yet to reach a step that must be undone. */
  get lacksUndo(): boolean {
    return this.stepsToUndo().some(({ name }) => !this.undos.has(name));
  }

  private stepsToUndo(): StepRecord[] {
    return [...this.records.values()]
      .filter(({ name, undoKey }) => undoKey && this.records.get(name + undoSuffix)?.state !== StepState.COMPLETED)
      .sort((a, b) => b.createdVersion - a.createdVersion);
  }

  /** Runs the undos, and halts the execution with the outcome. `ending` is what the handler has returned or thrown. */
  async run(ending: unknown): Promise<void> {
    const { execution } = this;
    this.hasStarted = true;
    if (ending instanceof Error && !isInterruption(ending)) this.obstacle ??= ending;
    for (const record of this.stepsToUndo()) {
      await this.undo(record).catch((thrown) => execution.fail(record.name, thrown));
      if (execution.halt) return;
    }
    const cause = this.start.error ? `this error: ${this.start.error}` : "its cancellation.";
    this.fail(
      new CorvoError(`The job has undone its steps after ${cause}`, { code: "aborted", reason: "ROLLED_BACK" }),
    );
  }

  private async undo(record: StepRecord): Promise<void> {
    const { undo, timeoutMs, schema, payload } = this.undos.get(record.name) ?? {};
    if (!undo) {
      const cause = this.obstacle ? ` The handler's error was: ${describe(this.obstacle).error}` : "";
      const remedy =
        "Restore the step and its undo, guard new steps with patched, and read changing data inside steps.";
      throw stepChanged("It must be undone, but the handler has not reached it with an undo.", remedy + cause);
    }
    const run = async (step: StepRun) => {
      const completed = record.state === StepState.COMPLETED;
      const stored = completed ? parseJson(record.resultJson) : undefined;
      const result = completed && schema ? await validated(schema, stored, "result") : stored;
      const about = record.kind === StepKind.CALL && { childId: record.childJobId, payload };
      Object.assign(step, { originalKey: record.undoKey, completed, result }, about);
      const returned = await undo(step as never);
      if (returned instanceof Outcome) throw returned;
    };
    const call = { execution: this.execution, name: record.name + undoSuffix };
    const isFinished = this.execution.journal.records.isFinished(call.name);
    const backtrace = isFinished ? "" : await runStep(call, undefined, run, { timeoutMs });
    const outcome = this.records.get(call.name)!;
    if (outcome.state !== StepState.COMPLETED) this.fail(failureOf(call, outcome, backtrace));
  }

  private fail(thrown: Error): void {
    this.execution.stop({ verdict: { call: "fail", thrown, how: { final: true } } });
  }
}

/** Reports whether an attempt's error only says that its rollback has finished. */
export const isRolledBack = (error: unknown): boolean => error instanceof CorvoError && error.reason === "ROLLED_BACK";
