// Decides what happens when a large payload, checkpoint or result cannot be read from this node's archive: what a caller is
// told, and what becomes of a job that was leased but could not be sent to its worker.

import { damagedJobPrefix, damageRefusal, type UndeliveredJob, type ValueUnreadable } from "@corvo/engine";
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeFailRequest, encodeReleaseRequest } from "@corvo/gen/corvo/v1/worker_fast.js";
import { commandFlags, type Refusal, refuse, Verb } from "@corvo/protocol";
import { ArchiveDamaged } from "@corvo/storage";
import type { ArchiveRepair } from "./archive-repair.js";
import type { Command } from "./commands.js";
import { internalCommand } from "./internal-commands.js";

/** A job that this node cannot deliver waits this long, so that it does not keep the jobs behind it from being fetched. */
const retryDelayMs = 1000;

type Losses = Pick<ArchiveRepair, "isLost">;

/** Returns the error for a request that needs an unreadable value. */
export function unreadableRefusal({ jobId, field, place, cause }: ValueUnreadable, losses: Losses): Refusal {
  const what = `The ${field} of job ${jobId}`;
  if (cause instanceof ArchiveDamaged) return damageRefusal(what, losses.isLost(place));
  return refuse("UNAVAILABLE", `${what} could not be read, or the job has just changed. Try again.`, {
    retryAfterMs: 1000,
  });
}

/**
 * Reports whether no node has a value that a job needs. Such a value can be erased only after a restore from copied
 * snapshots, and is then erased on all nodes. A read can also fail for a passing reason, such as a lack of file descriptors.
 */
export function isValueLost({ cause, place }: ValueUnreadable, losses: Losses): boolean {
  return cause === undefined || (cause instanceof ArchiveDamaged && losses.isLost(place));
}

/**
 * Returns the command that ends the lease of an undelivered job. If no node has an intact copy of its value, the job fails
 * for good. Otherwise it goes back to its queue, and the attempt does not count.
 */
export function commandForUndelivered({ problem, fence }: UndeliveredJob, losses: Losses): Command {
  const { jobId, field } = problem;
  const isLost = isValueLost(problem, losses);
  const w = new Writer(512);
  if (!isLost) {
    const reason = `the leader could not read the job's ${field}`;
    encodeReleaseRequest(w, { jobId, fence, reason, delayMs: retryDelayMs, unstarted: true });
  } else {
    const error = `${damagedJobPrefix}, so its ${field} cannot be read (${(problem.cause as Error)?.message ?? "the value is missing"}). There is no intact copy, so enqueue the job again or get it from a backup.`;
    encodeFailRequest(w, { jobId, fence, error, final: true });
  }
  return { ...internalCommand(isLost ? Verb.FAIL : Verb.RELEASE, w.copy()), flags: commandFlags.allNamespaces };
}
