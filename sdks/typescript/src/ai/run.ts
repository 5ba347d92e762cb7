// One run of an AI SDK agent, which is one call of `generateText` or `streamText`. It names the run's steps, and takes
// their errors past the AI SDK, which would otherwise show a suspension to the model as the error of a tool.
import { AsyncLocalStorage } from "node:async_hooks";
import { createHash } from "node:crypto";
import { type JobContext, outcome, type StepOptions, type StepRun, type Usage } from "../index.js";
import { decode, encode } from "./values.js";

/** The options of `durable`. */
export interface DurableOptions {
  /** Comes before the names of the steps, as in `research:model:1`. Default: none. */
  name?: string;
  /** The most that one call of the model can cost, in US dollars. Each call first reserves this amount. Default: 0. */
  reserveUsd?: number;
  /**
   * Returns the cost of one call of the model in US dollars. `inputTokens` includes the cached tokens. If you omit the
   * function or it returns undefined, or if the provider reports no tokens, the call is charged `reserveUsd`. Without
   * a reservation, such a call parks a job that has a budget or a cost limit.
   */
  price?: (usage: Required<Omit<Usage, "costUsd">>) => number | undefined;
  /** How long a tool waits for its approval before the call is denied, in ms. The default and the maximum are 366 days. */
  approvalTimeoutMs?: number;
  /** Options for the steps of tools, by the tool's name. */
  toolSteps?: Record<string, Pick<StepOptions, "reserveUsd" | "maxAttempts" | "timeoutMs">>;
}

/** The step in which a tool is running, and what its sub-agents share. */
interface Scope {
  job: JobContext;
  step: StepRun;
  reserveUsd: number;
  /** What the sub-agents have spent, or have reserved for running calls. */
  usedUsd: number;
  /** The scope of the tool that has called this tool's agent, if that is a sub-agent. */
  outer: Scope | undefined;
  /** Aborted when the tool has ended. */
  closed: AbortSignal;
  /** How many sub-agents of each name have started. */
  runs: Map<string, number>;
  /** The reservations of the running calls that have not reported a cost yet. */
  unpriced: Set<{ costUsd: number }>;
}
export const scopes = new AsyncLocalStorage<Scope>();

/** How many runs of each name a branch has started in this execution of the handler. */
const runsOfBranches = new WeakMap<JobContext, Map<string, number>>();

export const sha256 = (text: string): string => createHash("sha256").update(text).digest("hex");

/** Rejects a sub-agent's settings. An outcome fails the tool's step, whereas an ordinary error would go to the model. */
export const rejectSubAgent = (message: string): never => outcome.retry({ cause: new TypeError(message) });

export class Run {
  /** The number of calls of the model so far. */
  turn = 0;
  /** The signal of the latest call of the model. It covers the run's `abortSignal` and `timeout`, but not a tool's timeout. */
  signal: AbortSignal | undefined;
  /**
   * The IDs of the latest response's calls that the provider does not execute, and whether each will reach `execute`.
   * `generateText` accepts all calls before it executes any. Early releases of version 6 execute a stream's calls one by
   * one, so those are expected until they pass through the stream as invalid.
   */
  readonly toolCalls = new Map<string, boolean>();
  /** Receives each tool call that the AI SDK has parsed from a stream. */
  onStreamedCall?: (call: { toolCallId: string; toolName: string; invalid?: boolean }) => void;
  /** Rejects with the error that has ended the run. */
  readonly failure: Promise<never>;
  /** Set for a sub-agent. It runs inside the step of the tool that has called it, because steps cannot be nested. */
  readonly outer;
  /** Comes before the names of the run's steps and groups. */
  readonly prefix: string;
  /** Settles when the latest call on `job` has. */
  private latestCall: Promise<unknown> = Promise.resolve();
  private reject!: (error: unknown) => void;
  private hasFailed = false;

  static check(job: JobContext, options: DurableOptions): void {
    function allow(where: string, given: object, names: string[]): void {
      const unknown = Object.keys(given).find((name) => !names.includes(name));
      if (unknown) throw new TypeError(`Unknown option "${unknown}" in ${where}: use ${names.join(", ")}.`);
    }
    if (typeof job?.step !== "function") throw new TypeError("Invalid job: pass your handler's second argument.");
    allow("durable()", options, ["name", "reserveUsd", "price", "approvalTimeoutMs", "toolSteps"]);
    for (const [tool, step] of Object.entries(options.toolSteps ?? {}))
      allow(`toolSteps.${tool}`, step, ["reserveUsd", "maxAttempts", "timeoutMs"]);
    if (options.price !== undefined && typeof options.price !== "function")
      throw new TypeError("Invalid price: pass a function that returns a call's cost in US dollars.");
  }

  constructor(
    readonly job: JobContext,
    readonly options: DurableOptions,
  ) {
    this.failure = new Promise((_, reject) => (this.reject = reject));
    this.failure.catch(() => {});
    const scope = scopes.getStore();
    this.outer = scope?.job.id === job.id ? scope : undefined;
    if (this.outer && options.reserveUsd && !this.outer.reserveUsd)
      rejectSubAgent(
        "A sub-agent cannot reserve money by itself. Set reserveUsd for its tool in the option toolSteps.",
      );
    const { name = "" } = options;
    if (!runsOfBranches.has(job)) runsOfBranches.set(job, new Map());
    const runs = this.outer?.runs ?? runsOfBranches.get(job)!;
    const count = (runs.get(name) ?? 0) + 1;
    runs.set(name, count);
    this.prefix = count > 1 ? `${name || "run"}#${count}:` : name && `${name}:`;
  }

  /** Ends the run. The result never settles, so the AI SDK's loop stops without calling the application's callbacks. */
  readonly fail = (error: unknown): Promise<never> => {
    this.hasFailed = true;
    // The handler must not go on while one of its calls is open.
    void this.latestCall.then(() => this.reject(hideSecrets(error)));
    return new Promise(() => {});
  };

  unlessFailed<T>(promise: Promise<T>): Promise<T> {
    const raced = Promise.race([this.failure, promise]);
    raced.catch(() => {}); // An application may read several of a result's promises, and await only the first.
    return raced;
  }

  /** Makes a call once the previous one has ended, because a branch makes one at a time. An error ends the run. */
  inTurn<T>(call: () => Promise<T>): Promise<T> {
    const result = this.latestCall.then(() => (this.hasFailed ? Promise.reject() : call()));
    this.latestCall = result.catch((error) => void this.fail(error));
    return result.catch(() => new Promise(() => {}));
  }

  /** Runs a step in a branch. `changed` says why a stored result does not fit the current code. */
  async step<T>(
    job: JobContext,
    name: string,
    run: (step: StepRun) => Promise<T>,
    options: StepOptions = {},
    changed: (stored: T) => string | false = () => false,
  ): Promise<T> {
    if (this.outer) return this.inline(this.outer, name, run, options.reserveUsd);
    // A step stores its schema's output, so the value must stay encoded here.
    function validate(value: unknown) {
      const message = changed(decode(value) as T);
      return message ? { issues: [{ message }] } : { value };
    }
    const schema = { "~standard": { version: 1 as const, vendor: "corvo", validate } };
    let attempts = 0;
    const encoded = async (step: StepRun) => {
      // The run's signal stays aborted. The pause suspends the job, whose next execution has a new signal.
      if (++attempts > 1 && this.signal?.aborted) {
        step.usage({ costUsd: 0 });
        outcome.snooze({ delayMs: 1000 });
      }
      return encode(await run(step).catch((error) => Promise.reject(hideSecrets(error))));
    };
    return job.step<unknown>(name, encoded, { ...options, schema }).then((stored) => decode(stored) as T);
  }

  /** Runs a tool in its own scope. Sub-agents that it leaves behind are stopped, and their running calls are charged. */
  async scoped<T>(step: StepRun, reserveUsd: number | undefined, tool: () => T): Promise<Awaited<T>> {
    const closing = new AbortController();
    const scope: Scope = {
      job: this.job,
      step,
      reserveUsd: reserveUsd ?? 0,
      usedUsd: 0,
      outer: this.outer,
      closed: closing.signal,
      runs: new Map(),
      unpriced: new Set(),
    };
    try {
      return await scopes.run(scope, tool);
    } finally {
      closing.abort(new Error("The tool that started this sub-agent has ended. Await the sub-agent in that tool."));
      for (const reservation of scope.unpriced) step.usage(reservation);
      scope.unpriced.clear();
    }
  }

  /** Runs a sub-agent's call without recording it, and charges the outer step as the server would charge a step. */
  private async inline<T>(scope: Scope, name: string, run: (step: StepRun) => Promise<T>, reserveUsd = 0) {
    let payer = scope;
    for (let one: Scope | undefined = scope; one; one = one.outer) {
      one.closed.throwIfAborted();
      if (!payer.reserveUsd && !reserveUsd) payer = one;
    }
    const leftUsd = payer.reserveUsd - payer.usedUsd;
    const isUsedUp = payer.reserveUsd > 0 && leftUsd < 1e-9 && name === `${this.prefix}model:${this.turn}`;
    if (isUsedUp || (reserveUsd > 0 && reserveUsd > leftUsd + 1e-9)) {
      const cause = `A sub-agent has used up the $${payer.reserveUsd} that its tool has reserved. Raise reserveUsd for that tool in the option toolSteps.`;
      outcome.discard({ cause: new RangeError(cause) });
    }
    const { step: outer, closed, unpriced } = scope;
    const reservation = { costUsd: reserveUsd };
    scope.usedUsd += reserveUsd;
    if (reserveUsd) unpriced.add(reservation);
    function usage(used: Usage): void {
      if (closed.aborted) return;
      if (used.costUsd !== undefined) scope.usedUsd += used.costUsd - (unpriced.delete(reservation) ? reserveUsd : 0);
      outer.usage(reserveUsd ? { costUsd: 0, ...used } : used); // The reservation stands in for an unknown cost.
    }
    const { attempt, log, write, data } = outer;
    const signal = AbortSignal.any([outer.signal, closed]);
    try {
      return await run({ key: `${outer.key}/${name}`, attempt, signal, log, write, data, usage });
    } catch (cause) {
      closed.throwIfAborted();
      return outcome.retry({ cause });
    } finally {
      if (unpriced.delete(reservation)) outer.usage(reservation);
    }
  }
}

/** A job stores the fields of an error and of its causes, and the AI SDK's errors have the prompt and the headers. */
function hideSecrets(error: unknown, depth = 0): unknown {
  if (!(error instanceof Error) || depth > 8) return error;
  for (const field of ["requestBodyValues", "responseHeaders", "prompt"])
    if (field in error) Reflect.defineProperty(error, field, { enumerable: false });
  const { cause, errors } = error as Partial<AggregateError>;
  // This cause quotes all messages, whereas its own cause says only what is wrong with them.
  if (error.name === "AI_InvalidPromptError" && cause instanceof Error && "value" in cause) error.cause = cause.cause;
  for (const inner of [cause, errors].flat()) hideSecrets(inner, depth + 1);
  return error;
}

/** Returns a signal that is aborted by the step, and by the AI SDK's own signal and timeouts. */
export const signalOf = (step: StepRun, { abortSignal }: { abortSignal?: AbortSignal }): AbortSignal =>
  abortSignal ? AbortSignal.any([step.signal, abortSignal]) : step.signal;
