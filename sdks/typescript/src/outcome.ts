import { type AckFields, type Artifact, type IterationOptions, usageWords } from "./agent.js";
import { jsonText } from "./json.js";
import { checkedDelayMs } from "./requests.js";

/** How an attempt ends when it does not simply return a result or fail. */
export type Ending =
  | { readonly kind: "retry"; readonly afterMs?: number; readonly cause?: unknown }
  | { readonly kind: "discard"; readonly cause?: unknown }
  | { readonly kind: "snooze"; readonly delayMs: number; readonly reason?: string; readonly checkpoint?: unknown }
  | { readonly kind: "cancel"; readonly reason?: string }
  | { readonly kind: "release"; readonly checkpoint?: unknown }
  | ({ readonly kind: "continue"; readonly result?: unknown } & IterationOptions)
  | ({ readonly kind: "done"; readonly result?: unknown } & CompleteOptions)
  | ({ readonly kind: "hold"; readonly reason: string; readonly result?: unknown } & IterationOptions);

/** What a completed job leaves behind, beside its result. */
export interface CompleteOptions extends IterationOptions {
  /** Up to 100 files, whose names and URLs have at most 256 KiB together. */
  artifacts?: readonly Artifact[];
  /** For a step of a chain: true skips the remaining steps. Default false. */
  exitChain?: boolean;
}

/** Made by `outcome` and `agent`. A handler returns it or throws it, from any depth. */
export class Outcome extends Error {
  /** @internal */
  constructor(readonly ending: Ending) {
    super(`the handler ended with "${ending.kind}"`, { cause: "cause" in ending ? ending.cause : undefined });
    this.name = "Outcome";
  }
}

/** How a job goes on after this attempt. */
export const outcome = {
  /** The job is completed, as if the handler had returned `result`. Use it to add artifacts, or to leave a chain. */
  complete: (result?: unknown, options: CompleteOptions = {}): Outcome =>
    new Outcome({ kind: "done", result, ...options }),
  /** The attempt fails, with `cause` as its error. The next one starts after `afterMs`, up to 366 days; default: the job's back-off. */
  retry: (options: { afterMs?: number; cause?: unknown } = {}): Outcome =>
    new Outcome({ kind: "retry", ...options, afterMs: options.afterMs && checkedDelayMs("afterMs", options.afterMs) }),
  /** The job runs again after `delayMs`, up to 366 days. The attempt does not count; `job.releases` does. */
  snooze: (options: { delayMs: number; reason?: string; checkpoint?: unknown }): Outcome =>
    new Outcome({ kind: "snooze", ...options, delayMs: checkedDelayMs("delayMs", options.delayMs) }),
  /** The job is dead now, whatever attempts it has left: no retry can help. */
  discard: (options: { cause?: unknown } = {}): Outcome => new Outcome({ kind: "discard", ...options }),
  /** The job is cancelled: it is no longer needed. */
  cancel: (options: { reason?: string } = {}): Outcome => new Outcome({ kind: "cancel", ...options }),
  /** The job goes back to its queue, first in line, for another worker. The attempt does not count. */
  release: (options: { checkpoint?: unknown } = {}): Outcome => new Outcome({ kind: "release", ...options }),
} as const;

/**
 * How an iteration of an agent job ends. `agent.continue`: the next one waits at the end of its queue, unless a limit or an approval policy holds
 * the job. `agent.hold` asks a person. `agent.done` completes the job, as any other value does.
 */
export const agent = {
  continue: (options: IterationOptions & { result?: unknown } = {}): Outcome =>
    new Outcome({ kind: "continue", ...options }),
  hold: (reason: string, options: IterationOptions & { result?: unknown } = {}): Outcome =>
    new Outcome({ kind: "hold", reason, ...options }),
  done: outcome.complete,
} as const;

/** What the server is told about an attempt. `by`: the outcome that the handler chose; undefined: it simply returned or threw. */
export type Verdict =
  | { readonly call: "ack"; readonly by?: Ending; readonly fields: AckFields }
  | { readonly call: "fail"; readonly by?: Ending; readonly thrown: unknown; readonly how: FailOptions }
  | { readonly call: "release"; readonly by?: Ending; readonly how: ReleaseOptions };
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

/** What a handler's value means. `isAgent`: for other jobs `done` is not said, it is no word for them. */
export function verdictOn(returned: unknown, isAgent: boolean): Verdict {
  if (!(returned instanceof Outcome)) return acknowledgement(() => ({ resultJson: storedJson(returned, "result") }));
  const { ending: by } = returned;
  switch (by.kind) {
    case "retry":
      return { call: "fail", by, thrown: by.cause ?? "the handler asked for another attempt", how: retryAfter(by) };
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
    default: {
      const fields = () => ({
        resultJson: storedJson(by.result, "result"),
        checkpointJson: storedJson(by.checkpoint, "checkpoint"),
        agentStatus: by.kind === "done" && !isAgent ? "" : by.kind,
        holdReason: by.kind === "hold" ? String(by.reason) : "",
        usage: usageWords(by.usage),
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
    `the ${what} has ${bytes} bytes, and the limit is ${storedBytesMax}; store it elsewhere and return a reference`,
  );
}

function retryAfter({ afterMs }: { afterMs?: number }): FailOptions {
  return afterMs === undefined ? {} : { retryAfterMs: afterMs };
}
