// Runs the function of one step: it reserves the step's budget, calls the function, and records what happened.
import { type Usage, usageReport } from "./agent.js";
import { verdictOnError } from "./attempt.js";
import type { Delivery } from "./delivery.js";
import { CorvoError } from "./errors.js";
import { describe } from "./failure.js";
import { scopes } from "./job-scope.js";
import { jsonText } from "./json.js";
import { checkOptions } from "./option-names.js";
import { Outcome } from "./outcome.js";
import { OutputWriter } from "./output-writer.js";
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
export async function runStep(execution: Execution, name: string, run: (step: StepRun) => unknown, reserveUsd: number) {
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
  let result: unknown;
  try {
    if (delivery.interrupted) {
      if (reserveUsd > 0) step.used = {}; // A function that never started has cost nothing.
      throw delivery.signal.reason;
    }
    result = await scopes.storage.run(scope, run, step);
    if (result instanceof Outcome) throw result;
  } catch (thrown) {
    const failure = await finalFailure(execution, name, thrown);
    if (failure) await record("", failure.error);
    // Without a report, the server charges the whole reservation when this attempt ends.
    else if (step.used) await journal.write({ name, afterVersion, settle: usageReport(step.used) });
    throw failure ?? thrown;
  } finally {
    scope.step = "";
  }
  await record(jsonText(result, "result"), "");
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
  if (thrown instanceof CorvoError && thrown.reason === "NESTED_STEP") return undefined;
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
