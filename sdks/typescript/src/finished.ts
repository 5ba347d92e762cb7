import type { CorvoClient } from "./client.js";
import { CorvoError, cancelled, toCorvoError } from "./errors.js";
import { pause } from "./retry.js";
import type { JobInfo } from "./views.js";

/** A job can go without an event of its own: its queue is cleared or destroyed, or a backup replaces everything. */
const lookAgainMs = 5_000;
const endStates: ReadonlySet<string> = new Set(["completed", "dead", "cancelled"]);

/** Waits for the end of a job. `closed` fires when the client is closed. See `CorvoClient.finished`. */
export async function finished(
  client: CorvoClient,
  id: string,
  signal: AbortSignal | undefined,
  closed: AbortSignal,
): Promise<JobInfo> {
  // From before the first look, so that no end falls between the two.
  const { newest } = await client.events({ limit: 1, signal });
  const first = await client.job(id, { signal });
  if (endStates.has(first.state)) return first;
  const over = new AbortController();
  const end = (): void => over.abort();
  signal?.addEventListener("abort", end);
  closed.addEventListener("abort", end);
  try {
    const events = client.subscribe({ jobIds: [id], after: newest, signal: over.signal });
    const next = (): Promise<"event"> => {
      const event = events.next().then(() => "event" as const);
      event.catch(() => {}); // it may fail before the program waits for it
      return event;
    };
    const soon = (): Promise<void> => pause(lookAgainMs, over.signal);
    for (let event = next(), time = soon(); !over.signal.aborted; ) {
      if ((await Promise.race([event, time])) === "event") event = next();
      else time = soon();
      const job = await look(client, id, over.signal);
      if (job && endStates.has(job.state)) return job;
    }
  } finally {
    signal?.removeEventListener("abort", end);
    closed.removeEventListener("abort", end);
    end();
  }
  throw cancelled(signal?.aborted ? signal.reason : closed.reason);
}

/** Undefined: no answer for now. A server that is away comes back; what it refuses, it would refuse again. */
async function look(client: CorvoClient, id: string, signal: AbortSignal): Promise<JobInfo | undefined> {
  try {
    return await client.job(id, { signal });
  } catch (thrown) {
    const error = toCorvoError(thrown);
    if (error.retryable || error.outcomeUnknown) return undefined;
    throw error;
  }
}

/** What the handler of an ended job returned; throws when it was not completed. */
export function resultOf({ id, state, result, errors, releaseReason }: JobInfo): unknown {
  if (state === "completed") return result;
  const why = state === "cancelled" ? releaseReason : errors.at(-1)?.error;
  throw new CorvoError(why || `job ${id} is ${state}`, { code: "aborted", reason: "JOB_FAILED", job: id });
}
