// Runs the function of one step: it tells the server if necessary, calls the function, and reports what happened. The
// server decides whether a failure is final.
import { clearTimeout, setTimeout } from "node:timers";
import { StepAction, type StepRecord } from "@corvo/gen/corvo/v1/step_pb.js";
import { CorvoError } from "../core/errors.js";
import { scopes } from "../core/job-scope.js";
import { jsonText } from "../core/json.js";
import { checkOptions } from "../core/option-names.js";
import { parseJson } from "../gen/conversions.js";
import { type Usage, usageNames, usageReport } from "../jobs/agent.js";
import { Outcome } from "../jobs/outcome.js";
import { type StandardSchema, validated } from "../jobs/schema.js";
import { describe } from "./failure.js";
import { OutputWriter } from "./output-calls.js";
import { Interrupted, type StepOptions, type StepRun } from "./step-api.js";
import { actionOf } from "./step-errors.js";
import type { Call, Execution } from "./step-execution.js";
import type { StepWrite } from "./step-journal.js";

const amounts = ["inputTokens", "outputTokens", "cacheCreationTokens", "cacheReadTokens", "costUsd"] as const;

export class RunningStep extends OutputWriter implements StepRun {
  readonly key: string;
  used: Usage | undefined;
  /** Set when the function's time is up. */
  timeout: CorvoError | undefined;
  readonly #execution: Execution;
  #abort: AbortController | undefined;
  #timers: NodeJS.Timeout[] = [];
  #giveUp: ((error: unknown) => void) | undefined;

  constructor(
    execution: Execution,
    readonly name: string,
  ) {
    super(execution.delivery, name);
    this.#execution = execution;
    this.key = execution.keyOf(name);
  }

  /** Created on first use, because most functions never read it. */
  get signal(): AbortSignal {
    if (!this.#abort) {
      this.#abort = new AbortController();
      const reason = this.timeout ?? this.#execution.delivery.stoppedBy;
      if (reason) this.abort(reason);
    }
    return this.#abort.signal;
  }

  abort(reason: CorvoError): void {
    this.#abort?.abort(reason);
  }

  /** Calls the function. Rejects without waiting for it if it ignores its timeout for the grace period. */
  async run(run: (step: StepRun) => unknown, timeoutMs: number | undefined): Promise<unknown> {
    const { delivery, functions } = this.#execution;
    const scope = { delivery, step: this.name };
    functions.add(this);
    if (timeoutMs) this.#expireAfter(timeoutMs);
    try {
      return await new Promise((resolve, reject) => {
        this.#giveUp = reject;
        Promise.resolve(scopes.storage.run(scope, run, this)).then(resolve, reject);
      });
    } finally {
      scope.step = "";
      for (const timer of this.#timers) clearTimeout(timer);
      this.#giveUp = undefined;
    }
  }

  #expireAfter(ms: number): void {
    const expire = () => {
      const message = `Step "${this.name}" did not finish within its time limit of ${ms} ms (timeoutMs).`;
      this.timeout = new CorvoError(message, { code: "deadline_exceeded", reason: "TIMEOUT" });
      const { stuckGraceMs } = this.#execution.delivery.backend;
      this.#timers.push(setTimeout(() => this.#giveUp?.(this.timeout), stuckGraceMs));
      this.abort(this.timeout);
    };
    this.#timers.push(setTimeout(expire, ms));
  }

  get usage(): StepRun["usage"] {
    return (usage) => {
      checkOptions(`the usage of step "${this.key}"`, usage, usageNames);
      const sum: Usage = { model: usage.model ?? this.used?.model, provider: usage.provider ?? this.used?.provider };
      for (const name of amounts) {
        const amount = usage[name] ?? 0;
        if (!Number.isFinite(amount) || amount < 0)
          throw new RangeError(`Invalid ${name} ${amount} in step "${this.key}": use a number that is 0 or more.`);
        sum[name] = (this.used?.[name] ?? 0) + amount;
      }
      this.used = sum;
    };
  }
}

type StepOutcome = Omit<NonNullable<StepWrite["run"]>, "$typeName">;

/**
 * Resolves when the step has a finished record, with the backtrace of the function's error if it threw one. Otherwise
 * the execution halts, and this rejects.
 */
export async function runStep(
  { execution, name }: Pick<Call, "execution" | "name">,
  stored: StepRecord | undefined,
  run: (step: StepRun) => unknown,
  { reserveUsd = 0, maxAttempts, timeoutMs, uncancellable, schema, undo }: StepOptions & { schema?: StandardSchema },
): Promise<string> {
  const { journal, delivery } = execution;
  execution.releaseIfStopping();
  const { afterVersion, inserted } = await execution.startStep(stored);
  const common = { name, maxAttempts, uncancellable, afterVersion, inserted };
  if (reserveUsd > 0 || maxAttempts !== undefined || uncancellable || undo || journal.needsBegin) {
    const undoKey = undo && execution.keyOf(name);
    await journal.write(reserveUsd > 0 ? { undoKey, reserveUsd, ...common } : { undoKey, begin: true, ...common });
    if (journal.records.isFinished(name)) return "";
    // The response's action has halted the execution if a budget has denied the reservation.
    if (reserveUsd > 0 && !journal.records.byName.get(name)?.reservedUsd) throw new Interrupted(false);
  }
  const step = new RunningStep(execution, name);
  const startMs = performance.now();
  const record = (outcome: StepOutcome) => {
    execution.functions.delete(step);
    const durationMs = BigInt(Math.max(0, Math.round(performance.now() - startMs)));
    // V8 is much slower at adding fields after a spread than before it.
    return journal.write({ run: { durationMs, usage: usageReport(step.used), ...outcome }, ...common });
  };
  // Without a report, the server charges the whole reservation when this attempt ends.
  const settle = async () => {
    execution.functions.delete(step);
    // The execution has a better reason to halt than an error of this write.
    if (step.used) await journal.write({ ...common, settle: usageReport(step.used) }).catch(() => {});
  };
  let outcome: StepOutcome;
  try {
    if (delivery.interrupted) {
      if (reserveUsd > 0) step.used = {}; // A function that never started has cost nothing.
      throw delivery.signal.reason;
    }
    execution.unreported.add(name);
    const result = await step.run(run, timeoutMs);
    if (result instanceof Outcome) throw result;
    outcome = outcomeOf(result);
    if (schema && outcome.resultJson !== undefined) await checkNewResult(name, outcome.resultJson, schema);
  } catch (cause) {
    const thrown = cause instanceof Outcome ? cause : (step.timeout ?? cause);
    const isMisuse = thrown instanceof CorvoError && thrown.reason === "NESTED_STEP";
    const verdict = isMisuse ? execution.halt!.verdict : await delivery.verdictOnError(thrown);
    // A snooze is not an error, and an error that a shutdown has caused is not the step's fault.
    const isCutOff = delivery.interrupted && !(delivery.isShuttingDown && verdict.by);
    if (verdict.call !== "fail" || isMisuse || isCutOff) {
      if (!isCutOff) execution.unreported.delete(name);
      if (!isCutOff && !isMisuse) execution.overruleShutdown({ verdict, stepError: { thrown } });
      execution.stop({ verdict, stepError: { thrown } });
      await settle();
      throw new Interrupted(false);
    }
    const { error, backtrace } = describe(verdict.thrown);
    const errorReason = step.timeout && thrown === step.timeout ? "TIMED_OUT" : "";
    await record({ error: error || "The function threw an empty error.", errorReason, retryable: !verdict.how.final });
    execution.unreported.delete(name);
    if (journal.records.isFinished(name)) return backtrace;
    execution.stop({ verdict, stepError: { thrown } });
    throw new Interrupted(false);
  }
  await record(outcome).catch(async (rejection: CorvoError) => {
    if (actionOf(rejection) === StepAction.FAIL_STEP)
      return record({ error: rejection.message, errorReason: "TOO_LARGE" });
    await settle();
    throw rejection;
  });
  return "";
}

/** A result without a JSON form is a final failure, because another attempt would only repeat the function's work. */
function outcomeOf(result: unknown): StepOutcome {
  try {
    return { resultJson: jsonText(result, "result") };
  } catch (cause) {
    return { error: describe(cause).error || "The result cannot be serialized.", errorReason: "INVALID_JSON" };
  }
}

/** Checks the value that a replay would read, so that a result which does not fit is never stored. */
async function checkNewResult(name: string, resultJson: string, schema: StandardSchema): Promise<void> {
  await validated(schema, parseJson(resultJson), "result").catch((cause: Error) => {
    throw new TypeError(`Step "${name}" returned a value that does not match its schema (${cause.message}).`, {
      cause,
    });
  });
}
