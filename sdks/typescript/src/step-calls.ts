// Implements the step calls of a handler. Each call claims its name, writes a record unless an earlier execution has
// written it, waits until the record has finished, and returns what the record says.
import { timestampFromDate } from "@bufbuild/protobuf/wkt";
import { StepKind, type StepRecord, StepState, WaitTrigger } from "@corvo/gen/corvo/v1/step_pb.js";
import { checkedDelayMs, checkedList, checkedText, checkedType, validDate } from "./conversions.js";
import { CorvoError } from "./errors.js";
import type { AnyJob } from "./job.js";
import { enqueueOptionNames } from "./job-options.js";
import { parseExactly } from "./json.js";
import { checkOptions } from "./option-names.js";
import { checkedRequests } from "./requests.js";
import { type StandardSchema, validated } from "./schema.js";
import {
  type Approval,
  type Child,
  type ChildOptions,
  type FirstOptions,
  StepFailed,
  type StepOptions,
  type StepRun,
  type WaitForOptions,
  type WaitOptions,
  type Winner,
} from "./step-api.js";
import { type Execution, stepChanged, stepsMax, type Until } from "./step-execution.js";
import { runStep } from "./step-function.js";
import type { StepWrite } from "./step-journal.js";
import { traced } from "./work-calls.js";

/** What the body of a step call works with. */
export interface Call {
  readonly execution: Execution;
  readonly name: string;
  readonly until: Until;
}

const childOptionNames = { ...enqueueOptionNames, detached: true } as const;

export async function step(
  call: Call,
  run: (step: StepRun) => unknown,
  options: StepOptions & { schema?: StandardSchema } = {},
): Promise<unknown> {
  const { execution, name } = call;
  execution.claim(name, StepKind.RUN);
  checkOptions("step", options, { reserveUsd: true, schema: true });
  const { reserveUsd = 0, schema } = options;
  if (typeof run !== "function") throw new TypeError("Pass the step's function as the second argument.");
  if (!Number.isFinite(reserveUsd) || reserveUsd < 0)
    throw new RangeError(`Invalid reserveUsd ${reserveUsd}: use a number that is 0 or more.`);
  if (!execution.journal.records.isFinished(name)) {
    execution.releaseIfStopping();
    await runStep(execution, name, run, { reserveUsd, schema });
  }
  return parsed(resultOf(call), schema);
}

export async function patched(call: Call): Promise<boolean> {
  const { unreached, isReplaying } = call.execution;
  const stored = step(call, () => unreached === 0);
  // A job that skips the new code goes on repeating old code.
  call.execution.isReplaying = isReplaying && call.execution.unreached > 0;
  const result = await stored;
  if (typeof result === "boolean") return result;
  throw stepChanged(`Its stored result has the type ${typeof result}, but patched() needs a boolean.`);
}

export async function sleep(call: Call, ms: number): Promise<void> {
  await wait(call, () => ({ timeoutMs: waitMs("duration", ms) }));
}

export async function sleepUntil(call: Call, time: Date | string): Promise<void> {
  // Without a time zone, the text would mean different times on different workers.
  if (typeof time === "string" && !/T.*(Z|[+-]\d\d:?\d\d)$/.test(time))
    throw new RangeError(`Invalid time "${time}": use a Date, or an ISO 8601 time with a time zone.`);
  const date = typeof time === "string" ? new Date(time) : time;
  await wait(call, () => ({ deadline: timestampFromDate(validDate("time", date)) }));
}

export async function waitFor(call: Call, options: WaitForOptions = {}): Promise<unknown> {
  checkOptions("waitFor", options, { signal: true, timeoutMs: true, schema: true });
  const signals = [checkedText(options.signal ?? call.name, "signal")];
  const { trigger } = await wait(call, () => ({ signals, timeoutMs: timeoutOf(options) }));
  return trigger === WaitTrigger.TIMEOUT ? undefined : parsed(resultOf(call), options.schema);
}

export async function approval(call: Call, question: string, options: WaitOptions = {}): Promise<Approval> {
  checkOptions("approval", options, { timeoutMs: true });
  if (checkedText(question, "question") === "")
    throw new RangeError("The question is empty. Say what is to be approved.");
  const asked = Buffer.from(question).toString(); // This replaces lone surrogates, as sending the question does.
  const { approved, trigger, actor, note } = await wait(call, () => ({ timeoutMs: timeoutOf(options) }), asked);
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
  const { trigger, triggerName: name } = await wait(call, () => ({ steps, signals, timeoutMs: timeoutOf(options) }));
  if (trigger === WaitTrigger.TIMEOUT) return { kind: "timeout" };
  if (trigger === WaitTrigger.SIGNAL) return { kind: "signal", name, value: resultOf(call) };
  return { kind: "child", name, value: resultOf(call, name) };
}

export async function start(call: Call, job: AnyJob, payload: unknown, options?: ChildOptions): Promise<Child> {
  const { execution, name } = call;
  await enqueueChildren(call, [name], job, [payload], options);
  const result = () => execution.call(name, (until) => childResult({ execution, name, until }));
  return { id: recordOf(call).childJobId, name, result };
}

export async function callOne(call: Call, job: AnyJob, payload: unknown, options?: ChildOptions): Promise<unknown> {
  await enqueueChildren(call, [call.name], job, [payload], options);
  return childResult(call);
}

export async function callAll(call: Call, job: AnyJob, payloads: readonly unknown[], options?: ChildOptions) {
  const prefix = checkedText(call.name, "name");
  const names = checkedList("payloads", payloads).map((_, i) => `${prefix}/${i}`);
  await enqueueChildren(call, names, job, payloads, options);
  await call.until(names);
  return names.map((name) => resultOf(call, name));
}

async function childResult(call: Call): Promise<unknown> {
  await call.until([call.name]);
  return resultOf(call);
}

/** Enqueues the children that no earlier execution has enqueued. */
async function enqueueChildren(
  { execution }: Call,
  names: readonly string[],
  job: AnyJob,
  payloads: readonly unknown[],
  given: ChildOptions = {},
): Promise<void> {
  checkOptions("a child job", given, childOptionNames);
  const { detached = false, ...options } = given;
  checkedType("detached", detached, "boolean");
  const { journal } = execution;
  const children = names.map((name, i) => ({ name, payload: payloads[i] }));
  const missing = children.filter(({ name }) => !execution.claim(name, StepKind.CALL));
  // A long list takes several updates, so the server would notice this only after it has started many children.
  if (journal.records.byName.size + missing.length > stepsMax) {
    const message = "A job can have at most 10,000 steps. Split the work over several levels of child jobs.";
    throw new CorvoError(message, { code: "invalid_argument", reason: "TOO_LARGE" });
  }
  const reported = missing.length > 0 && execution.reportFailures();
  if (reported) await reported;
  const afterVersion = journal.records.version;
  const requests = traced(await checkedRequests(missing.map(({ payload }) => ({ job, payload, options }))));
  const writes = missing.map(({ name }, i) =>
    journal
      .write({ name, afterVersion, call: { job: requests[i], detached } })
      .catch((thrown) => execution.halt ?? execution.fail(name, thrown)),
  );
  await Promise.all(writes);
}

/** `condition` is called only for a new step, because a replay uses the recorded deadline. */
async function wait(call: Call, condition: () => StepWrite["wait"], question = ""): Promise<StepRecord> {
  const { execution, name } = call;
  const { journal } = execution;
  const stored = execution.claim(name, StepKind.WAIT);
  const reported = !stored && execution.reportFailures();
  if (reported) await reported;
  if (!stored)
    await journal.write({
      name,
      afterVersion: journal.records.version,
      wait: { ...condition(), question },
    } as StepWrite);
  else if ((stored.question !== "") !== (question !== ""))
    throw stepChanged(
      `It was recorded as ${question ? "a wait, but is now an approval" : "an approval, but is now a wait"}.`,
    );
  else if (stored.question !== question)
    throw stepChanged(
      "It was recorded with another question, so its answer does not apply. Values in a question must come from the payload or an earlier step.",
    );
  await call.until([name]);
  return completed(recordOf(call));
}

function timeoutOf({ timeoutMs }: WaitOptions): bigint | undefined {
  return timeoutMs === undefined ? undefined : waitMs("timeoutMs", timeoutMs);
}

/** A duration that is computed from the clock can be negative, and then does not wait. */
function waitMs(name: string, ms: number): bigint {
  return BigInt(checkedDelayMs(name, ms < 0 ? 0 : ms));
}

function recordOf(call: Call, name = call.name): StepRecord {
  const record = call.execution.journal.records.byName.get(name);
  if (record) return record;
  throw new CorvoError(`The server did not return the record "${name}".`, { code: "internal", reason: "INTERNAL" });
}

function completed(record: StepRecord): StepRecord {
  if (record.state === StepState.COMPLETED) return record;
  throw new StepFailed(record);
}

function resultOf(call: Call, name = call.name): unknown {
  const { resultJson } = completed(recordOf(call, name));
  return resultJson === "" ? undefined : parseExactly(resultJson, "result");
}

function parsed(value: unknown, schema: StandardSchema | undefined): unknown {
  if (!schema) return value;
  return validated(schema, value, "result").catch((error: Error) => {
    throw stepChanged(`Its stored result does not match its schema (${error.message}).`);
  });
}
