// Runs the function of one step, and describes how it has ended. The server decides whether a failure is final.
import { AsyncResource } from "node:async_hooks";
import type { StepRecord } from "@corvo/gen/corvo/v1/step_pb.js";
import { mayEncodeLater } from "../core/coder.js";
import { CorvoError } from "../core/errors.js";
import { scopes } from "../core/job-scope.js";
import { jsonText } from "../core/json.js";
import { checkOptions } from "../core/option-names.js";
import { clearTimeout, setTimeout } from "../core/real-timers.js";
import { parseJson } from "../gen/conversions.js";
import { type Usage, usageNames, usageReport } from "../jobs/agent.js";
import { describe } from "../jobs/failure.js";
import { Outcome } from "../jobs/outcome.js";
import { OutputWriter } from "../jobs/output-calls.js";
import { outputJson, type StandardSchema } from "../jobs/schema.js";
import type { StepRun } from "./step-api.js";
import { Mistake, meaningOf } from "./step-errors.js";
import type { StepHost } from "./step-host.js";
import type { Finish, Start } from "./step-journal.js";

type Ending = Pick<Finish, "resultJson" | "error" | "discard" | "retryAfterMs">;

const amounts = ["inputTokens", "outputTokens", "cacheCreationTokens", "cacheReadTokens", "costUsd"] as const;

/** One attempt of a function. */
class RunningStep extends OutputWriter implements StepRun {
  readonly key: string;
  readonly attempt: number;
  used: Usage | undefined;
  costUnknown = false;
  stoppedBy: CorvoError | undefined;
  #abort: AbortController | undefined;

  constructor(host: StepHost, { name, key, failures }: StepRecord) {
    super(host, name);
    this.key = key;
    this.attempt = failures + 1;
  }

  /** Created on first use, because most functions never read it. */
  get signal(): AbortSignal {
    this.#abort ??= new AbortController();
    if (this.stoppedBy) this.#abort.abort(this.stoppedBy);
    return this.#abort.signal;
  }

  abort(reason: CorvoError): void {
    this.stoppedBy ??= reason;
    this.#abort?.abort(this.stoppedBy);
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
      this.costUnknown ||= usage.costUsd == null && Boolean(usage.model || amounts.some((name) => usage[name]));
    };
  }
}

export class StepFunction {
  /** Set once the function has returned. */
  resultJson: string | undefined;
  /** The stack of the function's latest error, which the server does not store. */
  backtrace = "";
  /** Aborts the running attempt, which is given up after the grace period. */
  abort: (reason: CorvoError) => void = () => {};
  /** The function runs in the asynchronous context of its call, such as the caller's trace span. */
  private readonly context = new AsyncResource("corvo.step");

  constructor(
    private readonly host: StepHost,
    readonly start: Start,
    private readonly body: (step: StepRun) => unknown,
    private readonly options: { timeoutMs?: number; schema?: StandardSchema },
  ) {}

  /** Runs one attempt. Never rejects. */
  async run(record: StepRecord): Promise<Finish | Mistake> {
    const step = new RunningStep(this.host, record);
    if (record.runs > 1) this.host.openOutput().restart(record.name);
    const { spans } = this.host;
    const call = () => (spans ? spans.inFunction(record, () => this.call(step)) : this.call(step));
    const ending = await this.context.runInAsyncScope(call).then(
      (result) => this.onResult(result),
      async (thrown) => this.onError(await this.host.askOnError(thrown), step),
    );
    if (ending instanceof Mistake) return ending;
    return {
      name: record.name,
      run: record.runs,
      usage: usageReport(step.used),
      costUnknown: step.costUnknown,
      ...ending,
    };
  }

  private async call(step: RunningStep): Promise<unknown> {
    const { host, start, options } = this;
    const scope = { delivery: host, step: start.name };
    const timers: NodeJS.Timeout[] = [];
    try {
      return await new Promise((resolve, reject) => {
        this.abort = (reason) => {
          timers.push(setTimeout(reject, host.backend.stuckGraceMs, reason).unref());
          step.abort(reason);
        };
        if (host.stoppedBy) this.abort(host.stoppedBy);
        if (options.timeoutMs) timers.push(setTimeout(() => this.abort(this.timeoutError()), options.timeoutMs));
        Promise.resolve(scopes.run(scope, this.body, step)).then(resolve, reject);
      });
    } finally {
      scope.step = "";
      for (const timer of timers) clearTimeout(timer);
    }
  }

  private timeoutError(): CorvoError {
    const message = `Step "${this.start.name}" did not finish within its time limit of ${this.options.timeoutMs} ms (timeoutMs).`;
    return new CorvoError(message, { code: "deadline_exceeded", reason: "TIMEOUT" });
  }

  private async onResult(result: unknown): Promise<Ending | Mistake> {
    const { schema } = this.options;
    try {
      const returned = jsonText(result, "result");
      const resultJson = schema ? await outputJson(schema, parseJson(returned), "result") : returned;
      const ending = { resultJson };
      if (this.host.backend.client.coder) await this.host.encode(ending);
      this.resultJson = resultJson;
      return ending;
    } catch (thrown) {
      // The codec is retried until the job is taken away, which is no mistake of the handler.
      if (thrown instanceof CorvoError && mayEncodeLater(thrown)) return { error: thrown.message };
      const message = `The function of step "${this.start.name}" has run, but its result cannot be stored. ${describe(thrown).error}`;
      return new Mistake("INVALID_STEP", message);
    }
  }

  private onError(thrown: unknown, step: RunningStep): Ending | Mistake {
    const meaning = meaningOf(thrown);
    if (!(meaning instanceof Outcome)) return { error: this.textOf(step.stoppedBy ?? thrown) };
    const { ending } = meaning;
    const afterMs = (ms: number | undefined) => (ms === undefined ? undefined : BigInt(ms));
    switch (ending.kind) {
      case "retry":
        return {
          error: this.textOf(ending.cause ?? "the function requested a retry"),
          retryAfterMs: afterMs(ending.afterMs),
        };
      case "discard":
        return { error: this.textOf(ending.cause ?? "the function discarded the step"), discard: true };
      case "snooze":
        return { retryAfterMs: afterMs(ending.delayMs) };
      case "release":
        return { retryAfterMs: 0n };
      case "rateLimited":
        this.host.notePause(ending);
        return { retryAfterMs: afterMs(ending.pauseMs) };
      default: {
        const message = `The function of step "${this.start.name}" chose the outcome "${ending.kind}", which only a handler can choose. Return a value, and decide after the step.`;
        return new Mistake("INVALID_STEP", message);
      }
    }
  }

  private textOf(thrown: unknown): string {
    const { error, backtrace } = describe(thrown);
    this.backtrace = backtrace;
    return error || "The function threw an empty error.";
  }
}
