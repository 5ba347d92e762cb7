// Decides what happens when a large payload, checkpoint or result cannot be read from this node's archive: what a caller is
// told, and what becomes of a job that was leased but could not be sent to its worker.

import { damagedJobPrefix, type UndeliveredJob, type ValueUnreadable } from "@corvo/engine";
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeFailRequest, encodeReleaseRequest } from "@corvo/gen/corvo/v1/worker_fast.js";
import { commandFlags, type Refusal, refuse, Verb } from "@corvo/protocol";
import { ArchiveDamaged } from "@corvo/storage";
import type { Command } from "./commands.js";
import { internalCommand } from "./internal-commands.js";

/** A job that this node cannot deliver waits this long, so that it does not keep the jobs behind it from being fetched. */
const retryDelayMs = 1000;

const remedy = "Run `corvo verify` on the data directory to find the damaged file";

/** Returns the error for a request that needs an unreadable value. `hasOthers` says that other nodes have a copy. */
export function unreadableRefusal({ jobId, field, cause }: ValueUnreadable, hasOthers: boolean): Refusal {
  const what = `The ${field} of job ${jobId}`;
  if (!(cause instanceof ArchiveDamaged))
    return refuse("UNAVAILABLE", `${what} could not be read, or the job has just changed. Try again.`, {
      retryAfterMs: 1000,
    });
  if (hasOthers)
    return refuse("UNAVAILABLE", `${what} is damaged on this node, which is repairing itself. Try again.`, {
      retryAfterMs: 1000,
    });
  return refuse(
    "UNAVAILABLE",
    `${what} is damaged on the server's disk. ${remedy}, and then delete the job or restore a backup.`,
  );
}

/**
 * Returns the damage that a fetch has met, or undefined if the read failed for another reason, such as a lack of file
 * descriptors. A leader never erases the values of unfinished jobs, so a missing value is damage too.
 */
export function damageOf({ cause, place }: ValueUnreadable): ArchiveDamaged | undefined {
  if (cause === undefined) return new ArchiveDamaged(place.segment, place.offset, "the value is missing");
  return cause instanceof ArchiveDamaged ? cause : undefined;
}

/**
 * Returns the command that ends the lease of an undelivered job. If the only copy of its value is damaged, the job fails
 * for good. Otherwise it goes back to its queue, and the attempt does not count.
 */
export function commandForUndelivered({ problem, fence }: UndeliveredJob, hasOthers: boolean): Command {
  const { jobId, field } = problem;
  const damage = hasOthers ? undefined : damageOf(problem);
  const w = new Writer(512);
  if (damage === undefined) {
    const reason = `the leader could not read the job's ${field}`;
    encodeReleaseRequest(w, { jobId, fence, reason, delayMs: retryDelayMs, unstarted: true });
  } else {
    const error = `${damagedJobPrefix}, so its ${field} cannot be read (${damage.message}). ${remedy}, and then enqueue the job again or restore a backup.`;
    encodeFailRequest(w, { jobId, fence, error, final: true });
  }
  return { ...internalCommand(damage ? Verb.FAIL : Verb.RELEASE, w.copy()), flags: commandFlags.allNamespaces };
}
