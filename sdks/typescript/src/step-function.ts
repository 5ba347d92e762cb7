// Runs the function of one step: it reserves the step's budget, calls the function, and records what happened.
import { type Usage, usageReport } from "./agent.js";
import { verdictOnError } from "./attempt.js";
import { parseJson } from "./conversions.js";
import type { Delivery } from "./delivery.js";
import { CorvoError } from "./errors.js";
import { describe } from "./failure.js";
import { scopes } from "./job-scope.js";
import { jsonText } from "./json.js";
import { checkOptions } from "./option-names.js";
import { Outcome } from "./outcome.js";
import { OutputWriter } from "./output-writer.js";
import { type StandardSchema, validated } from "./schema.js";
import { StepFailed, type StepRun } from "./step-api.js";
import type { Execution } from "./step-execution.js";

const amounts = ["inputTokens", "outputTokens", "cacheCreationTokens", "cacheReadTokens", "costUsd"] as const;
const usageNames = Object.fromEntries([...amounts, "model", "provider"].map((name) => [name, true] as const));

class RunningStep extends OutputWriter implements StepRun {
  readonly key: string;
  used: Usage | undefined;

  constructor(delivery: Delivery, name: string, generation: number | undefined) {
    super(delivery, name);
    const { id, agent } = delivery.job;
    this.key = `${id}/${agent?.iteration || 1}${generation ? `.${generation}` : ""}/${name}`;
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

/** Resolves when the step has a finished record. Rejects if its function has failed, or could not run. */
export async function runStep(
  execution: Execution,
  name: string,
  run: (step: StepRun) => unknown,
  { reserveUsd, schema }: { reserveUsd: number; schema: StandardSchema | undefined },
) {
  const { journal, delivery } = execution;
  const reported = execution.reportFailures();
  if (reported) await reported;
  const afterVersion = journal.records.version;
  if (reserveUsd > 0 && !(await reserve(execution, name, reserveUsd))) return;
  const step = new RunningStep(delivery, name, journal.records.generations.get(name));
  const startMs = performance.now();
  const record = (resultJson: string, error: string) => {
    const durationMs = BigInt(Math.max(0, Math.round(performance.now() - startMs)));
    return journal.write({ name, afterVersion, run: { resultJson, error, durationMs, usage: usageReport(step.used) } });
  };
  const scope = { delivery, step: name };
  // Without a report, the server charges the whole reservation when this attempt ends.
  const settle = () => step.used && journal.write({ name, afterVersion, settle: usageReport(step.used) });
  let resultJson: string;
  try {
    if (delivery.interrupted) {
      if (reserveUsd > 0) step.used = {}; // A function that never started has cost nothing.
      throw delivery.signal.reason;
    }
    const result = await scopes.storage.run(scope, run, step);
    if (result instanceof Outcome) throw result;
    resultJson = encoded(execution, name, result);
    if (schema) await checkNewResult(name, resultJson, schema);
  } catch (thrown) {
    const failure = await finalFailure(execution, name, thrown);
    if (failure) await record("", failure.error);
    else await settle();
    throw failure ?? thrown;
  } finally {
    scope.step = "";
  }
  await record(resultJson, "").catch(async (rejection) => {
    await settle()?.catch(() => {}); // The first error says what is wrong.
    throw rejection;
  });
}

/** A result without a JSON form makes the job dead, because another attempt would only repeat the function's work. */
function encoded(execution: Execution, name: string, result: unknown): string {
  try {
    return jsonText(result, "result");
  } catch (cause) {
    const error = new Unstorable(describe(cause).error, { code: "invalid_argument", reason: "INVALID_JSON" });
    execution.fail(name, error);
    throw error;
  }
}

class Unstorable extends CorvoError {}

/** Checks the value that a replay would read, so that a result which does not fit is never stored. */
async function checkNewResult(name: string, resultJson: string, schema: StandardSchema): Promise<void> {
  await validated(schema, parseJson(resultJson), "result").catch((cause: Error) => {
    throw new TypeError(`Step "${name}" returned a value that does not match its schema (${cause.message}).`, {
      cause,
    });
  });
}

/** Returns false if a budget has failed the step. Rejects, which snoozes the job, if other reservations are in the way. */
async function reserve({ journal }: Execution, name: string, reserveUsd: number): Promise<boolean> {
  await journal.write({ name, afterVersion: journal.records.version, reserveUsd });
  if (journal.records.isFinished(name)) return false;
  if (journal.records.byName.get(name)?.reservedUsd) return true;
  throw new CorvoError("Other steps have reserved the rest of the budget.", {
    code: "resource_exhausted",
    reason: "BUDGET_EXCEEDED",
    retryAfterMs: journal.retryAfterMs,
  });
}

/** Returns the failure to record if the step will not be tried again. Otherwise it halts the handler. */
async function finalFailure(execution: Execution, name: string, thrown: unknown): Promise<StepFailed | undefined> {
  const { delivery, journal } = execution;
  if (thrown instanceof Unstorable || (thrown instanceof CorvoError && thrown.reason === "NESTED_STEP"))
    return undefined;
  const verdict = await verdictOnError(thrown, delivery, delivery.handling);
  // An error that a shutdown has caused is not the step's fault, even on the last attempt.
  if (verdict.call !== "fail" || delivery.interrupted || !(verdict.how.final || journal.attemptsLeft <= 0))
    return void execution.stop({ verdict, stepError: { thrown } });
  const { error, backtrace } = describe(verdict.thrown);
  // The server would truncate a longer message, and a replay has to see the same error as this execution.
  const stored = Buffer.from(error).toString("utf8", 0, 4_000) || "The function threw an empty error.";
  const failure = new StepFailed({ name, error: stored, errorReason: "", childJobId: "" });
  if (backtrace) failure.stack = `${failure}\nCaused by: ${backtrace}`;
  return failure;
}
