// Implements the step calls that run a function or wait. Each call claims its name, writes a record unless an earlier
// execution has written it, waits until the record has finished, and returns what the record says.
import { timestampFromDate } from "@bufbuild/protobuf/wkt";
import { StepKind, type StepRecord, StepState, WaitTrigger } from "@corvo/gen/corvo/v1/step_pb.js";
import { CorvoError } from "../core/errors.js";
import { parseExactly } from "../core/json.js";
import { checkOptions } from "../core/option-names.js";
import { checkedMs } from "../core/retry.js";
import {
  checkedDelayMs,
  checkedInteger,
  checkedList,
  checkedText,
  checkedType,
  validDate,
} from "../gen/conversions.js";
import { type StandardSchema, validated } from "../jobs/schema.js";
import { describe } from "./failure.js";
import {
  type Approval,
  type FirstOptions,
  JobCancelled,
  StepFailed,
  type StepOptions,
  type StepRun,
  type WaitForOptions,
  type WaitOptions,
  type Winner,
} from "./step-api.js";
import { stepChanged } from "./step-errors.js";
import type { Call } from "./step-execution.js";
import { runStep } from "./step-function.js";
import type { StepWrite } from "./step-journal.js";

const stepOptionNames = {
  reserveUsd: true,
  maxAttempts: true,
  timeoutMs: true,
  uncancellable: true,
  schema: true,
  undo: true,
} as const;

export async function step(
  call: Call,
  run: (step: StepRun) => unknown,
  options: StepOptions & { schema?: StandardSchema } = {},
): Promise<unknown> {
  const { execution, name } = call;
  const stored = execution.claim(name, StepKind.RUN);
  checkOptions("step", options, stepOptionNames);
  const { reserveUsd = 0, maxAttempts, timeoutMs, uncancellable = false, schema } = options;
  checkedType("uncancellable", uncancellable, "boolean");
  if (typeof run !== "function") throw new TypeError("Pass the step's function as the second argument.");
  if (!Number.isFinite(reserveUsd) || reserveUsd < 0)
    throw new RangeError(`Invalid reserveUsd ${reserveUsd}: use a number that is 0 or more.`);
  if (maxAttempts !== undefined) checkedInteger("maxAttempts", maxAttempts, 1, 1_000);
  if (timeoutMs !== undefined) checkedMs("timeoutMs", timeoutMs);
  checkUndo(options.undo);
  const isFinished = execution.journal.records.isFinished(name);
  const declaring = stored && isFinished ? execution.declareUndo(stored, options) : undefined;
  if (declaring) await declaring;
  execution.rollback?.requireOutcomes([name]);
  const backtrace = isFinished ? "" : await runStep(call, stored, run, options);
  const record = (call.place = recordOf(call));
  if (record.state !== StepState.COMPLETED) throw failureOf(call, record, backtrace);
  const result = resultOf(call, record);
  if (!schema) return result;
  return execution.hold(validated(schema, result, "result")).catch((error: Error) => {
    throw stepChanged(`Its stored result does not match its schema (${error.message}).`);
  });
}

export function checkUndo(undo: unknown): void {
  if (undo !== undefined && typeof undo !== "function")
    throw new TypeError("Invalid undo: pass a function, such as `() => refund()`.");
}

export async function patched(call: Call): Promise<boolean> {
  const { execution, name } = call;
  const stored = execution.claim(name, StepKind.RUN);
  if (!stored && !execution.replay.isOver) {
    execution.skipPatch(name);
    return false;
  }
  if (!execution.journal.records.isFinished(name))
    await execution.journal.write({ name, ...(await execution.startStep(stored)), run: { resultJson: "true" } });
  const record = recordOf(call);
  // The old code had no step here, so a false has no place in the order.
  if (record.resultJson === "false") return false;
  call.place = record;
  const result = resultOf(call, record);
  if (result === true) return true;
  throw stepChanged(`Its stored result has the type ${typeof result}, but patched() needs a boolean.`);
}

export async function sleep(call: Call, ms: number): Promise<void> {
  await wait(call, {}, () => ({ timeoutMs: waitMs("duration", ms) }));
}

export async function sleepUntil(call: Call, time: Date | string): Promise<void> {
  // Without a time zone, the text would mean different times on different workers.
  if (typeof time === "string" && !/T.*(Z|[+-]\d\d:?\d\d)$/.test(time))
    throw new RangeError(`Invalid time "${time}": use a Date, or an ISO 8601 time with a time zone.`);
  const date = typeof time === "string" ? new Date(time) : time;
  await wait(call, {}, () => ({ deadline: timestampFromDate(validDate("time", date)) }));
}

export async function waitFor(call: Call, options: WaitForOptions = {}): Promise<unknown> {
  checkOptions("waitFor", options, { signal: true, timeoutMs: true, schema: true });
  const signals = [checkedText(options.signal ?? call.name, "signal")];
  await wait(call, { signals }, () => timeoutOf(options));
  return (await fittingSignal(call, options.schema))?.value;
}

export async function approval(call: Call, question: string, options: WaitOptions = {}): Promise<Approval> {
  checkOptions("approval", options, { timeoutMs: true });
  if (checkedType("question", question, "string") === "")
    throw new RangeError("The question is empty. Say what is to be approved.");
  const asked = Buffer.from(question).toString(); // This replaces lone surrogates, as sending the question does.
  const { approved, trigger, actor, note } = await wait(call, { question: asked }, () => timeoutOf(options));
  return { approved, timedOut: trigger === WaitTrigger.TIMEOUT, actor, note };
}

export async function first(call: Call, options: FirstOptions = {}): Promise<Winner> {
  checkOptions("first", options, { children: true, signals: true, timeoutMs: true });
  const signals = checkedList("signals", options.signals ?? []).map((signal) => checkedText(signal, "signal"));
  const steps = checkedList("children", options.children ?? []).map((child) => child?.name);
  if (steps.some((name) => typeof name !== "string"))
    throw new TypeError("Invalid children: pass the values that `await job.start()` returns.");
  if (steps.length + signals.length === 0 && options.timeoutMs === undefined)
    throw new RangeError("There is nothing to wait for. Pass children, signals or timeoutMs.");
  await wait(call, { steps, signals }, () => timeoutOf(options));
  const signal = await fittingSignal(call);
  const { trigger, triggerName: name } = recordOf(call);
  if (signal) return { kind: "signal", name, value: signal.value };
  if (trigger === WaitTrigger.TIMEOUT) return { kind: "timeout" };
  return { kind: "child", name, value: resultOf(call, recordOf(call, name)) };
}

/** `timeLimit` is called only for a new step, because a replay uses the recorded deadline. */
async function wait(
  call: Call,
  { signals = [], steps = [], question = "" }: { signals?: string[]; steps?: string[]; question?: string },
  timeLimit: () => Pick<NonNullable<StepWrite["wait"]>, "timeoutMs" | "deadline">,
): Promise<StepRecord> {
  const { execution, name } = call;
  const stored = execution.claim(name, question === "" ? StepKind.WAIT : StepKind.QUESTION);
  if (!stored) {
    const wait = { signals, steps, question, ...timeLimit() };
    await execution.journal.write({ name, ...(await execution.startStep()), wait });
  } else if (stored.question !== question)
    throw stepChanged(
      "It was recorded with another question, so its answer does not apply. Values in a question must come from the payload or an earlier step.",
    );
  else if (targetsOf(stored) !== targetsOf({ signals, steps }))
    throw stepChanged(
      `It was recorded as a wait for ${targetsOf(stored)}, but now waits for ${targetsOf({ signals, steps })}.`,
    );
  if (signals.length > 0) execution.checkSignals([name]);
  return finished(call);
}

/** Describes what a wait waits for, in a way that does not depend on the order of the names. */
function targetsOf({ signals, steps }: Pick<StepRecord, "signals" | "steps">): string {
  const targets = [...signals.map((name) => `the signal "${name}"`), ...steps.map((name) => `the step "${name}"`)];
  return [...new Set(targets)].sort().join(" or ") || "a time";
}

/** Returns the value of the signal that has completed a wait, if any. It skips signals that do not fit, and waits on. */
async function fittingSignal(call: Call, schema?: StandardSchema): Promise<{ value: unknown } | undefined> {
  const { execution, name } = call;
  for (let record = recordOf(call); record.trigger === WaitTrigger.SIGNAL; record = await finished(call)) {
    try {
      const value = record.resultJson === "" ? undefined : parseExactly(record.resultJson, "signal");
      return { value: schema ? await execution.hold(validated(schema, value, "signal")) : value };
    } catch (thrown) {
      if (execution.rollback) throw thrown;
      const skipSignal = describe(thrown).error || "The signal does not match the schema.";
      await execution.journal.write({ name, afterVersion: record.finishedVersion, skipSignal });
    }
  }
  return undefined;
}

function timeoutOf({ timeoutMs }: WaitOptions): { timeoutMs?: bigint } {
  return timeoutMs === undefined ? {} : { timeoutMs: waitMs("timeoutMs", timeoutMs) };
}

/** A duration that is computed from the clock can be negative, and then does not wait. */
function waitMs(name: string, ms: number): bigint {
  return BigInt(checkedDelayMs(name, ms < 0 ? 0 : ms));
}

export function recordOf(call: Call, name = call.name): StepRecord {
  const record = call.execution.journal.records.byName.get(name);
  if (record) return record;
  throw new CorvoError(`The server did not return the record "${name}".`, { code: "internal", reason: "INTERNAL" });
}

/** Waits until the call's own step has finished, and returns its record. Rejects unless the step has completed. */
export async function finished(call: Call): Promise<StepRecord> {
  await call.until([call.name]);
  const record = (call.place = recordOf(call));
  if (record.state === StepState.COMPLETED) return record;
  throw failureOf(call, record);
}

export function resultOf(call: Call, record: StepRecord): unknown {
  if (record.state !== StepState.COMPLETED) throw failureOf(call, record);
  return record.resultJson === "" ? undefined : parseExactly(record.resultJson, "result");
}

/** `backtrace` is that of the original error, which only the execution that ran the function has. */
export function failureOf(
  { execution }: Pick<Call, "execution">,
  record: StepRecord,
  backtrace = "",
): StepFailed | JobCancelled {
  const key = execution.keyOf(record.name);
  const error =
    record.errorReason === "JOB_CANCELLED" ? new JobCancelled(record.name, key) : new StepFailed(record, key);
  if (backtrace) error.stack = `${error}\nCaused by: ${backtrace}`;
  return error;
}
