// Implements the calls that run a function or wait. Each checks its arguments, claims its name, blocks until its record
// has an outcome, and returns what the record says.
import { isDeepStrictEqual } from "node:util";
import { timestampFromDate } from "@bufbuild/protobuf/wkt";
import { StepKind, type StepRecord, StepState } from "@corvo/gen/corvo/v1/step_pb.js";
import { FailureReason } from "@corvo/gen/corvo/v1/worker_pb.js";
import { checkOptions } from "../core/option-names.js";
import { checkedMs } from "../core/retry.js";
import { checkedInteger, checkedList, checkedText, checkedType, remainingMs, validDate } from "../gen/conversions.js";
import { describe } from "../jobs/failure.js";
import { checkedRequests } from "../jobs/requests.js";
import { type StandardSchema, validated } from "../jobs/schema.js";
import { traced } from "../jobs/trace.js";
import type { Approval, FirstOptions, StepOptions, StepRun, WaitForOptions, WaitOptions, Winner } from "./step-api.js";
import { type Call, fingerprintOf, parsedResult, resultOf } from "./step-call.js";
import { Mistake, StepFailed } from "./step-errors.js";
import { StepFunction } from "./step-function.js";
import { hasOutcome, type Start } from "./step-journal.js";
import { markerName } from "./step-patches.js";

const stepOptionNames = {
  undo: true,
  irreversible: true,
  maxAttempts: true,
  timeoutMs: true,
  reserveUsd: true,
  schema: true,
} as const;

export async function step(
  call: Call,
  run: (step: StepRun) => unknown,
  options: StepOptions & { schema?: StandardSchema } = {},
): Promise<unknown> {
  const { execution, name } = call;
  checkOptions("step", options, stepOptionNames);
  const { undo, irreversible = false, maxAttempts, timeoutMs, reserveUsd = 0, schema } = options;
  if (typeof run !== "function") throw new TypeError("Pass the step's function as the second argument.");
  if (undo !== undefined && !undo?.job) throw new TypeError("Invalid undo: pass { job, payload }.");
  checkedType("irreversible", irreversible, "boolean");
  if (maxAttempts !== undefined) checkedInteger("maxAttempts", maxAttempts, 1, 1_000);
  if (timeoutMs !== undefined) checkedMs("timeoutMs", timeoutMs);
  if (!Number.isFinite(reserveUsd) || reserveUsd < 0)
    throw new RangeError(`Invalid reserveUsd ${reserveUsd}: use a number that is 0 or more.`);

  const start = call.startOf(StepKind.RUN, { irreversible, maxAttempts, reserveUsd });
  const mayRun = !hasOutcome(execution.journal.records.byName.get(name));
  if (mayRun && undo) [start.undo] = traced(await checkedRequests([undo]));
  const stepFunction = mayRun ? new StepFunction(execution.host, start, run, options) : undefined;
  call.claim(start);
  if (stepFunction) execution.addFunction(stepFunction);
  const [record] = await call.outcomes([name]);
  if (record.state === StepState.FAILED) {
    const error = new StepFailed(record);
    if (stepFunction?.backtrace) error.stack = `${error}\nCaused by: ${stepFunction.backtrace}`;
    throw error;
  }
  const result = parsedResult(stepFunction?.resultJson ?? record.resultJson);
  if (!schema) return result;
  return validated(schema, result, "result").catch((error) => {
    execution.changed(name, `Its stored result does not match its schema (${describe(error).error}).`);
    return call.outcomes([]);
  });
}

export async function patched(call: Call): Promise<boolean> {
  const { execution, plainName } = call;
  let answer = execution.patches.get(plainName);
  if (answer === undefined) {
    const name = markerName(execution.journal, plainName);
    answer = execution.journal.records.byName.has(name) || execution.hasReachedAll;
    if (answer) call.claim(call.startOf(StepKind.PATCH, { name }));
    execution.patches.set(plainName, answer);
  }
  if (execution.halt) await call.outcomes([]);
  return answer;
}

export async function sleep(call: Call, ms: number): Promise<void> {
  resultOf(await call.finished(call.startOf(StepKind.SLEEP, { wait: { timeoutMs: waitMs("duration", ms) } })));
}

export async function sleepUntil(call: Call, time: Date | string): Promise<void> {
  // Without a time zone, the text would mean different times on different workers.
  if (typeof time === "string" && !/T.*(Z|[+-]\d\d:?\d\d)$/.test(time))
    throw new RangeError(`Invalid time "${time}": use a Date, or an ISO 8601 time with a time zone.`);
  const deadline = timestampFromDate(validDate("time", typeof time === "string" ? new Date(time) : time));
  resultOf(await call.finished(call.startOf(StepKind.SLEEP, { wait: { deadline } })));
}

export async function approval(call: Call, question: string, options: WaitOptions = {}): Promise<Approval> {
  checkOptions("approval", options, { timeoutMs: true });
  if (checkedType("question", question, "string") === "")
    throw new RangeError("The question is empty. Say what is to be approved.");
  const asked = Buffer.from(question).toString(); // This replaces lone surrogates, which protobuf cannot encode.
  const wait = { question: asked, timeoutMs: timeoutOf(options) };
  const record = await call.finished(call.startOf(StepKind.QUESTION, { wait, fingerprint: fingerprintOf(asked) }));
  resultOf(record);
  return { actor: record.actor, note: record.note };
}

export async function waitFor(call: Call, options: WaitForOptions & { default?: unknown } = {}): Promise<unknown> {
  checkOptions("waitFor", options, { signal: true, timeoutMs: true, schema: true, default: true });
  const signals = [checkedText(options.signal ?? call.shortName, "signal")];
  const { record, value } = await wait(call, { signals, children: [] }, options);
  if (record.state === StepState.COMPLETED) return value;
  if (hasTimedOut(record) && "default" in options) return options.default;
  throw new StepFailed(record);
}

export async function first(call: Call, options: FirstOptions = {}): Promise<Winner> {
  checkOptions("first", options, { children: true, signals: true, timeoutMs: true });
  const signals = checkedList("signals", options.signals ?? []).map((signal) => checkedText(signal, "signal"));
  const children = checkedList("children", options.children ?? []).map((child) => child?.fullName);
  if (children.some((name) => typeof name !== "string"))
    throw new TypeError("Invalid children: pass the values that `await job.start()` returns.");
  if (children.length + signals.length === 0 && options.timeoutMs === undefined)
    throw new RangeError("There is nothing to wait for. Pass children, signals or timeoutMs.");
  const { record, value } = await wait(call, { signals, children }, options);
  if (record.signal !== "") return { kind: "signal", name: record.signal, value };
  if (hasTimedOut(record)) return { kind: "timeout" };
  return { kind: "child", name: options.children![children.indexOf(record.child)].name, value: resultOf(record) };
}

/** Waits for signals or children. `value` is that of a signal. After one that does not fit, it waits again as `NAME#2`. */
export async function wait(
  call: Call,
  targets: { signals: string[]; children: string[] },
  options: WaitForOptions = {},
): Promise<{ record: StepRecord; value?: unknown }> {
  const fingerprint = fingerprintOf([targets.signals.toSorted(), targets.children.toSorted()]);
  const startOf = (name: string, limit: Start["wait"]) =>
    call.startOf(StepKind.WAIT, { name, fingerprint, wait: { ...targets, ...limit } as Start["wait"] });
  let record = await call.finished(startOf(call.name, { timeoutMs: timeoutOf(options) }));
  const { deadline } = record;
  for (let count = 2; record.signal !== ""; count++) {
    // A signal that was skipped stays so, even if the schema has changed since.
    let { skipReason } = record;
    try {
      if (skipReason === "") return { record, value: await signalValue(record, options.schema) };
    } catch (thrown) {
      if (thrown instanceof Mistake) throw thrown;
      skipReason = describe(thrown).error;
      const warning = `The step "${call.name}" skipped a signal "${record.signal}": ${skipReason}`;
      call.execution.host.openOutput().log("", "warn", warning);
    }
    const skip = record.skippable && { skippedStep: record.name, skipReason };
    record = await call.finished(startOf(`${call.name}#${count}`, { deadline, ...skip }));
  }
  return { record };
}

/** The server stores a signal as it was sent, so the schema must read it in the same way in every replay. */
async function signalValue({ name, resultJson }: StepRecord, schema: StandardSchema | undefined): Promise<unknown> {
  if (!schema) return parsedResult(resultJson);
  const read = () => validated(schema, parsedResult(resultJson), "signal");
  const value = await read();
  if (isDeepStrictEqual(value, await read())) return value;
  const problem = `The schema of "${name}" gives its signal a new value each time, such as a random default.`;
  throw new Mistake("INVALID_STEP", `${problem} Make that value in a step.`);
}

/** A child can pass on the reason `timed_out` too. */
const hasTimedOut = ({ reason, child }: StepRecord): boolean => reason === FailureReason.TIMED_OUT && child === "";

const timeoutOf = ({ timeoutMs }: WaitOptions) =>
  timeoutMs === undefined ? undefined : waitMs("timeoutMs", timeoutMs);

/** A duration that is computed from the clock can be negative, and then does not wait. */
const waitMs = (name: string, ms: number): bigint => BigInt(remainingMs(name, ms));
