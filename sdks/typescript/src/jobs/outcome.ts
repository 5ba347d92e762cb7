// Outcomes, which a handler returns or throws to choose what happens to its job.

import { recognizeInAllCopies } from "../core/copies.js";
import { jsonText } from "../core/json.js";
import { checkOptions } from "../core/option-names.js";
import { remainingMs } from "../gen/conversions.js";
import type { Artifact } from "../gen/types.gen.js";
import { type AckFields, type IterationOptions, usageReport } from "./agent.js";
import type { FetchedJob } from "./fetched-job.js";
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
}

/**
 * Tells the worker what to do with a job. Create it with `outcome` or `agent`, and return or throw it from a handler.
 */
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
  }
}

const iterationNames = { result: true, checkpoint: true, usage: true } as const;
const outcomeOptionNames: Record<Ending["kind"], Record<string, true>> = {
  retry: { afterMs: true, cause: true },
  discard: { cause: true },
  snooze: { delayMs: true, reason: true, checkpoint: true },
  cancel: { reason: true },
  release: { checkpoint: true },
  rateLimited: { limit: true, pauseMs: true, checkpoint: true },
  continue: iterationNames,
  done: { ...iterationNames, artifacts: true, exitChain: true },
  hold: { ...iterationNames, reason: true },
};

/** Middleware that turns every error into a retry or a discard must not override an outcome that the handler has thrown. */
function unlessDecided(ending: Ending & { cause?: unknown }): Outcome {
  return ending.cause instanceof Outcome ? ending.cause : new Outcome(ending);
}

/** Without a pause, a rate-limited job would call its API in a tight loop. */
const briefPauseMs = 1000;

/** The outcomes that a handler can return or throw, such as `return outcome.snooze({ delayMs: 60_000 })`. */
export const outcome = {
  /** Completes the job with `result`, like a plain return value. Use it to attach artifacts or to leave a chain. */
  complete: (result?: unknown, options: CompleteOptions = {}): Outcome =>
    new Outcome({ kind: "done", result, ...options }),
  /**
   * Fails the attempt with `cause` as its error, and retries after `afterMs` (up to 366 days) instead of the job's
   * backoff. If this was the last attempt, the job is dead. A negative delay counts as 0.
   */
  retry: (options: { afterMs?: number; cause?: unknown } = {}): Outcome =>
    unlessDecided({
      kind: "retry",
      ...options,
      afterMs: options.afterMs && remainingMs("afterMs", options.afterMs),
    }),
  /**
   * Runs the job again after `delayMs` (up to 366 days) without using up an attempt. `job.releases` counts the snoozes.
   * A negative delay counts as 0.
   */
  snooze: (options: { delayMs: number; reason?: string; checkpoint?: unknown }): Outcome =>
    new Outcome({ kind: "snooze", ...options, delayMs: remainingMs("delayMs", options.delayMs) }),
  /** Makes the job dead at once, even if it has attempts left. Use it for errors that a retry cannot fix. */
  discard: (options: { cause?: unknown } = {}): Outcome => unlessDecided({ kind: "discard", ...options }),
  /** Cancels the job because it is no longer needed. `reason` is stored with it. */
  cancel: (options: { reason?: string } = {}): Outcome => new Outcome({ kind: "cancel", ...options }),
  /** Returns the job to the front of its queue without using up an attempt. */
  release: (options: { checkpoint?: unknown } = {}): Outcome => new Outcome({ kind: "release", ...options }),
  /**
   * Use it when an API responds with status 429. It pauses the job's key of `limit` for `pauseMs` (up to a day), for
   * all workers. The job is released without using up an attempt, and runs first when the pause expires. The limit gets
   * the job's cost back, except for what the handler has charged. If the job does not use `limit`, the attempt fails.
   * A pause of 0 or less, as from `Retry-After: 0`, lasts one second.
   */
  rateLimited: (options: { limit: string; pauseMs: number; checkpoint?: unknown }): Outcome =>
    new Outcome({
      kind: "rateLimited",
      ...options,
      pauseMs: checkedPauseMs("pauseMs", options.pauseMs <= 0 ? briefPauseMs : options.pauseMs),
    }),
} as const;

/** The outcomes that finish one iteration of an agent job. Return or throw them from a handler. */
export const agent = {
  /**
   * Puts the job at the back of its queue for another iteration, unless a limit or an approval policy holds it. This
   * works for any job. The next iteration starts without steps and keeps the unread signals, so use it for endless loops.
   */
  continue: (options: IterationOptions & { result?: unknown } = {}): Outcome =>
    new Outcome({ kind: "continue", ...options }),
  /** Holds the job until a person approves, rejects or revises it. That person sees `reason`. */
  hold: (reason: string, options: IterationOptions & { result?: unknown } = {}): Outcome =>
    new Outcome({ kind: "hold", reason, ...options }),
  /** Completes the job with `result`. Unlike a plain return value, it can also report usage and artifacts. */
  done: outcome.complete,
} as const;

/**
 * What to report to the server about an attempt. `by` is the handler's outcome, or undefined if it simply returned or
 * threw.
 */
export type Verdict =
  | { readonly call: "ack"; readonly by?: Ending; readonly fields: AckFields }
  | { readonly call: "fail"; readonly by?: Ending; readonly thrown: unknown; readonly how: FailOptions }
  | { readonly call: "release"; readonly by?: Ending; readonly how: ReleaseOptions }
  | { readonly call: "suspend"; readonly by?: undefined; readonly steps: string[]; readonly count: number };
interface FailOptions {
  retryAfterMs?: number;
  final?: boolean;
}
interface ReleaseOptions {
  delayMs?: number;
  cancel?: boolean;
  reason?: string;
  checkpoint?: unknown;
}

/** Converts a handler's return value into a report. The status `done` is sent only for agent jobs. */
export function verdictOn(returned: unknown, job: FetchedJob): Verdict {
  if (!(returned instanceof Outcome)) return acknowledgement(() => ({ resultJson: storedJson(returned, "result") }));
  const { ending: by } = returned;
  switch (by.kind) {
    case "retry":
      return { call: "fail", by, thrown: by.cause ?? "the handler requested a retry", how: retryAfter(by) };
    case "discard":
      return { call: "fail", by, thrown: by.cause ?? "the handler discarded the job", how: { final: true } };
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
        resultJson: storedJson(by.result, "result"),
        checkpointJson: storedJson(by.checkpoint, "checkpoint"),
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

/** A result that cannot be stored ends the job. Another attempt would repeat the handler's work, and fail in the same way. */
function acknowledgement(fields: () => AckFields, by?: Ending): Verdict {
  try {
    return { call: "ack", by, fields: fields() };
  } catch (thrown) {
    return { call: "fail", by: { kind: "discard", cause: thrown }, thrown, how: { final: true } };
  }
}

/** The server's limit for a result or a checkpoint. */
const storedBytesMax = 256 * 1024;

function storedJson(value: unknown, what: string): string {
  const text = jsonText(value, what);
  if (text.length * 3 <= storedBytesMax) return text; // a UTF-16 unit takes at most 3 bytes
  const bytes = new TextEncoder().encode(text).length;
  if (bytes <= storedBytesMax) return text;
  throw new RangeError(
    `The ${what} has ${bytes} bytes, and the limit is ${storedBytesMax}. Store it elsewhere and return a reference to it.`,
  );
}

function retryAfter({ afterMs }: { afterMs?: number }): FailOptions {
  return afterMs === undefined ? {} : { retryAfterMs: afterMs };
}
