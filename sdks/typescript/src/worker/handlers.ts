// A worker's handlers. Each is stored under a queue's name or a pattern. Only a pattern contains `*`, because the SDK
// rejects such a queue name.

import { checkOptions } from "../core/option-names.js";
import { matchesPattern } from "../core/queue-pattern.js";
import type { FetchedJob } from "../jobs/fetched-job.gen.js";
import type { JobDefinition } from "../jobs/job.js";
import type { Handling } from "./job-context.js";

/** Selects all queues whose names match a pattern. */
export interface QueuePattern {
  /** A queue name in which `*` matches any text, for example `thumbnails.*`. */
  readonly pattern: string;
}

/** The most queues that a heartbeat names. */
const listedQueuesMax = 16;

export const isPattern = (key: string): boolean => key.includes("*");

export function checkedPattern(given: QueuePattern): string {
  checkOptions("a pattern", given, { pattern: true });
  if (typeof given.pattern === "string" && isPattern(given.pattern)) return given.pattern;
  throw new RangeError(`Invalid pattern "${given.pattern}": it must contain "*", as in "thumbnails.*".`);
}

/** Reports whether a job lacks a limit or the sequence that its definition gives to such a payload. */
export function lacksFlow(job: FetchedJob, definition: JobDefinition<never, unknown, unknown>): boolean {
  try {
    const flow = definition.flowOf?.(("collects" in definition ? (job.payload as unknown[])[0] : job.payload) as never);
    const isMissing = (name: string) => flow?.limits?.[name] && !job.flow?.limits.some((use) => use.name === name);
    return Boolean(flow?.sequence && !job.flow?.sequence) || Object.keys(flow?.limits ?? {}).some(isMissing);
  } catch {
    return job.flow === undefined; // The function cannot read this payload, so it has not made this job.
  }
}

export class Handlers {
  /** All handlers in the order in which they were added. */
  readonly all = new Map<string, Handling>();
  /** The longest pattern comes first. */
  readonly patterns: string[] = [];
  /** The first few queues, which heartbeats report. The server knows the others from the queue set. */
  readonly listed: string[] = [];

  add(key: string, handling: Handling): void {
    this.all.set(key, handling);
    if (isPattern(key)) {
      this.patterns.push(key);
      this.patterns.sort((a, b) => [...b].length - [...a].length);
    } else if (this.listed.length < listedQueuesMax) this.listed.push(key);
  }

  /** Returns the queue's own handler, or else that of the longest matching pattern. */
  get(queue: string): Handling | undefined {
    return this.all.get(queue) ?? this.all.get(this.patterns.find((pattern) => matchesPattern(pattern, queue)) ?? "");
  }
}
