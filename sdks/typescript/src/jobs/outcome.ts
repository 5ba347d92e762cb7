// Outcomes, with which a handler chooses what happens to its job, and the reports that they become.

import { recognizeInAllCopies } from "../core/copies.js";
import { jsonText } from "../core/json.js";
import { checkOptions } from "../core/option-names.js";
import { remainingMs } from "../gen/conversions.js";
import type { Artifact } from "../gen/types.gen.js";
import { type AckFields, type IterationOptions, usageReport } from "./agent.js";
import type { FetchedJob } from "./fetched-job.gen.js";
import type { FailureReason } from "./job-records.js";
import { checkedPauseMs, unusedLimitError } from "./limit-reports.js";

/** The data of an `Outcome`, distinguished by `kind`. */
export type Ending =
  | { readonly kind: "retry"; readonly afterMs?: number; readonly cause?: unknown }
  | { readonly kind: "discard"; readonly cause?: unknown }
  | { readonly kind: "snooze"; readonly delayMs: number; readonly reason?: string; readonly checkpoint?: unknown }
  | { readonly kind: "cancel"; readonly reason?: string }
  | { readonly kind: "release"; readonly checkpoint?: unknown }
  | { readonly kind: "rateLimited"; readonly limit: string; readonly pauseMs: number; readonly checkpoint?: unknown }
  | ({ readonly kind: "continue"; readonly result?: unknown } & IterationOptions)
  | ({ readonly kind: "done"; readonly result?: unknown } & CompleteOptions)
  | ({ readonly kind: "hold"; readonly reason: string; readonly result?: unknown } & IterationOptions);

/** What to store with a completed job, in addition to its result. */
export interface CompleteOptions extends IterationOptions {
  /** Up to 100 files that belong to the result. Their names and URLs can be up to 256 KiB in total. */
  artifacts?: readonly Artifact[];
  /** If the job is a step of a chain, true skips the remaining steps. Default: false. */
  exitChain?: boolean;
  /** The result as JSON text, which is stored unchanged. It takes the place of `result`. */
  resultJson?: string;
  /** Why the job has no result although its work is done. Code that reads the result gets this text in an error. */
  resultError?: string;
}

/** What the functions of `outcome` and `agent` throw. If you catch it, throw it again, or the worker never sees it. */
export class Outcome extends Error {
  static {
    recognizeInAllCopies(Outcome, "Outcome");
  }

  /** @internal */
  constructor(readonly ending: Ending) {
    super(`The handler chose the outcome "${ending.kind}".`, { cause: "cause" in ending ? ending.cause : undefined });
    this.name = "Outcome";
    const { kind, ...options } = ending;
    checkOptions(`the outcome "${kind}"`, options, outcomeOptionNames[kind]);
    if (kind === "done" && [ending.result, ending.resultJson, ending.resultError].filter(isGiven).length > 1)
      throw new TypeError("A job can have only one of result, resultJson and resultError.");
  }
}

const isGiven = (value: unknown): boolean => value !== undefined;

const iterationNames = { result: true, checkpoint: true, usage: true } as const;
const outcomeOptionNames: Record<Ending["kind"], Record<string, true>> = {
  retry: { afterMs: true, cause: true },
  discard: { cause: true },
  snooze: { delayMs: true, reason: true, checkpoint: true },
  cancel: { reason: true },
  release: { checkpoint: true },
  rateLimited: { limit: true, pauseMs: true, checkpoint: true },
  continue: iterationNames,
  done: { ...iterationNames, artifacts: true, exitChain: true, resultJson: true, resultError: true },
  hold: { ...iterationNames, reason: true },
};

/** Middleware that turns every error into a retry or a discard must not override an outcome that the handler has thrown. */
function unlessDecided(ending: Ending & { cause?: unknown }): never {
  throw ending.cause instanceof Outcome ? ending.cause : new Outcome(ending);
}

function end(ending: Ending): never {
  throw new Outcome(ending);
}

/** Spreading an error or a number would silently drop it, and the characters of a text would become options. */
function checked<Options>(caller: string, example: string, options: Options): Options {
  if (options === undefined || (typeof options === "object" && !(options instanceof Error))) return options;
  throw new TypeError(`${caller} takes an object of options, such as { ${example} }.`);
}

/** Without a pause, a rate-limited job would call its API in a tight loop. */
const briefPauseMs = 1000;

/** The type of `outcome`. */
export interface Outcomes {
  /**
   * Completes the job with `result`, even after a shutdown has told the handler to stop. Also use it to attach artifacts
   * or to leave a chain.
   */
  complete(result?: unknown, options?: CompleteOptions): never;
  /**
   * Fails the attempt with `cause` as its error, and retries after `afterMs` (up to 366 days) instead of the job's
   * backoff. If this was the last attempt, the job is dead. A negative delay counts as 0.
   */
  retry(options?: { afterMs?: number; cause?: unknown }): never;
  /**
   * Runs the job again after `delayMs` (up to 366 days) without using up an attempt. `job.releases` counts the snoozes.
   * A negative delay counts as 0.
   */
  snooze(options: { delayMs: number; reason?: string; checkpoint?: unknown }): never;
  /** Makes the job dead at once, even if it has attempts left, and rolls a workflow back. Use it for errors that a retry cannot fix. */
  discard(options?: { cause?: unknown }): never;
  /** Cancels the job because it is no longer needed. `reason` is stored with it. */
  cancel(options?: { reason?: string }): never;
  /** Returns the job to the front of its queue without using up an attempt. */
  release(options?: { checkpoint?: unknown }): never;
  /**
   * Use it when an API responds with status 429. It pauses the job's key of `limit` for `pauseMs` (up to a day), for
   * all workers. The job is released without using up an attempt, and runs first when the pause expires. The limit gets
   * the job's cost back, except for what the handler has charged. If the job does not use `limit`, the attempt fails.
   * A pause of 0 or less, as from `Retry-After: 0`, lasts one second.
   */
  rateLimited(options: { limit: string; pauseMs: number; checkpoint?: unknown }): never;
}

/** Ends a handler in another way than with a result or an error. Each function throws an `Outcome`, and never returns. */
export const outcome: Outcomes = {
  complete: (result, options) => end({ kind: "done", result, ...options }),
  retry(options = {}) {
    const { afterMs } = checked("outcome.retry", "afterMs: 5000", options);
    return unlessDecided({ kind: "retry", ...options, afterMs: afterMs && remainingMs("afterMs", afterMs) });
  },
  snooze(options) {
    const { delayMs } = checked("outcome.snooze", "delayMs: 5000", options);
    return end({ kind: "snooze", ...options, delayMs: remainingMs("delayMs", delayMs) });
  },
  discard: (options) => unlessDecided({ kind: "discard", ...checked("outcome.discard", "cause: error", options) }),
  cancel: (options) => end({ kind: "cancel", ...checked("outcome.cancel", 'reason: "obsolete"', options) }),
  release: (options) => end({ kind: "release", ...checked("outcome.release", "checkpoint", options) }),
  rateLimited(options) {
    const pauseMs = checkedPauseMs("pauseMs", options.pauseMs <= 0 ? briefPauseMs : options.pauseMs);
    return end({ kind: "rateLimited", ...options, pauseMs });
  },
};

/** The type of `agent`. */
export interface AgentOutcomes {
  /**
   * Puts the job at the back of its queue for another iteration, unless a limit or an approval policy holds it. This
   * works for any job. The next iteration starts without steps and keeps the unread signals, so use it for endless loops.
   */
  continue(options?: IterationOptions & { result?: unknown }): never;
  /** Holds the job until a person approves, rejects or revises it. That person sees `reason`. */
  hold(reason: string, options?: IterationOptions & { result?: unknown }): never;
  /** Completes the job with `result`. Unlike a plain return value, it can also report usage and artifacts. */
  done(result?: unknown, options?: CompleteOptions): never;
}

/** Finishes one iteration of an agent job. Each function throws an `Outcome`, and never returns. */
export const agent: AgentOutcomes = {
  continue: (options) => end({ kind: "continue", ...checked("agent.continue", "checkpoint", options) }),
  hold: (reason, options) => end({ kind: "hold", reason, ...options }),
  done: outcome.complete,
};

/**
 * What to report to the server about an attempt. `by` is the handler's outcome, or undefined if it simply returned or
 * threw. A job that is `suspended` or `parked` needs no report, because its steps have told the server.
 */
export type Verdict =
  | { readonly call: "ack"; readonly by?: Ending; readonly fields: AckFields }
  | { readonly call: "fail"; readonly by?: Ending; readonly thrown: unknown; readonly how: FailOptions }
  | { readonly call: "release"; readonly by?: Ending; readonly how: ReleaseOptions }
  | { readonly call: "suspended"; readonly by?: undefined }
  | { readonly call: "parked"; readonly by?: undefined; readonly thrown: unknown };
export interface FailOptions {
  retryAfterMs?: number;
  final?: boolean;
  reason?: FailureReason;
  failedSteps?: string[];
}
interface ReleaseOptions {
  delayMs?: number;
  cancel?: boolean;
  reason?: string;
  checkpoint?: unknown;
}

export function verdictOnResult(result: unknown): Verdict {
  return acknowledgement(() => resultFields(result));
}

/** Converts an outcome into a report. The status `done` is sent only for agent jobs. */
export function verdictOnOutcome({ ending: by }: Outcome, job: FetchedJob): Verdict {
  switch (by.kind) {
    case "retry":
      return { call: "fail", by, thrown: by.cause ?? "the handler requested a retry", how: retryAfter(by) };
    case "discard":
      return {
        call: "fail",
        by,
        thrown: by.cause ?? "the handler discarded the job",
        how: { final: true, reason: "discarded" },
      };
    case "snooze": {
      const { delayMs, reason, checkpoint } = by;
      return { call: "release", by, how: { delayMs, reason, checkpoint } };
    }
    case "cancel":
      return { call: "release", by, how: { cancel: true, reason: String(by.reason ?? "") } };
    case "release":
      return { call: "release", by, how: { checkpoint: by.checkpoint } };
    case "rateLimited": {
      const thrown = unusedLimitError(job, by.limit);
      return thrown ? { call: "fail", thrown, how: {} } : { call: "release", by, how: { checkpoint: by.checkpoint } };
    }
    default: {
      const fields = () => ({
        ...resultFields(by.result, by.kind === "done" ? by : undefined),
        checkpointJson: jsonText(by.checkpoint, "checkpoint"),
        agentStatus: by.kind === "done" && !job.agent ? "" : by.kind,
        holdReason: by.kind === "hold" ? String(by.reason) : "",
        usage: usageReport(by.usage),
        ...(by.kind === "done" && {
          stepStatus: by.exitChain ? "exit" : "",
          artifacts: by.artifacts?.map(({ name, url }) => ({ name: String(name ?? ""), url: String(url ?? "") })),
        }),
      });
      return acknowledgement(fields, by);
    }
  }
}

/** A report that cannot be built ends the job, because another attempt would fail in the same way. */
function acknowledgement(fields: () => AckFields, by?: Ending): Verdict {
  try {
    return { call: "ack", by, fields: fields() };
  } catch (thrown) {
    return { call: "fail", thrown, how: { final: true } };
  }
}

/**
 * Serializes a result, or says why it cannot be stored, which does not fail the job. Throws if the result is work that
 * has not run.
 */
export function resultFields(result: unknown, given?: CompleteOptions): Pick<AckFields, "resultJson" | "resultError"> {
  if (given?.resultError !== undefined) return { resultJson: "", resultError: wellFormed(given.resultError) };
  try {
    return { resultJson: given?.resultJson === undefined ? jsonText(result, "result") : wellFormed(given.resultJson) };
  } catch (thrown) {
    const work = unfinishedWork(result);
    if (work) throw new TypeError(`The result is ${work}, so its work has not finished. Run it and await it first.`);
    const message = thrown instanceof Error ? thrown.message : "The result cannot be serialized as JSON.";
    return { resultJson: "", resultError: wellFormed(message) };
  }
}

/** Replaces lone surrogates, because one value that cannot be encoded would block all acknowledgements. */
function wellFormed(text: string): string {
  return new TextDecoder().decode(new TextEncoder().encode(text));
}

function unfinishedWork(result: unknown): string | undefined {
  if (typeof result === "function") return "a function";
  if (Array.isArray(result)) return result.some((item) => item instanceof Promise) ? "a list of promises" : undefined;
  const tag = Object(result)[Symbol.toStringTag];
  return tag === "Generator" || tag === "AsyncGenerator" ? "a generator" : undefined;
}

function retryAfter({ afterMs }: { afterMs?: number }): FailOptions {
  return afterMs === undefined ? {} : { retryAfterMs: afterMs };
}
