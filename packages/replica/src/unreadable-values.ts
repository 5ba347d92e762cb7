// Decides what happens when a value (a large payload, checkpoint or result) cannot be read from this node's archive. It
// chooses the error for the caller, and the fate of a job that was leased but could not be sent to its worker.

import { damageRefusal, type UndeliveredJob, type ValueUnreadable } from "@corvo/engine";
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeFailRequest, encodeReleaseRequest } from "@corvo/gen/corvo/v1/worker_fast.js";
import { commandFlags, type Refusal, refuse, Verb } from "@corvo/protocol";
import { ArchiveDamaged } from "@corvo/storage";
import type { ArchiveRepair } from "./archive-repair.js";
import type { Command } from "./commands.js";
import { internalCommand } from "./internal-commands.js";

/** A job that could not be delivered is delayed by this much, so that it does not block the jobs behind it. */
const retryDelayMs = 1000;

type Losses = Pick<ArchiveRepair, "staysLost">;

/** Returns the error for a request that needs an unreadable value. */
export function unreadableRefusal(
  { jobId, field, place, cause }: ValueUnreadable,
  losses: Pick<ArchiveRepair, "isLost">,
): Refusal {
  const what = `The ${field} of job ${jobId}`;
  if (cause instanceof ArchiveDamaged) return damageRefusal(what, losses.isLost(place));
  return refuse("UNAVAILABLE", `${what} could not be read, or the job has just changed. Try again.`, {
    retryAfterMs: 1000,
  });
}

/**
 * Reports whether a value is permanently lost, as opposed to a read that failed for a transient reason such as a lack
 * of file descriptors. A value is lost if it stays damaged on every node, or if it was erased although its job still
 * needs it. The latter happens only after a restore from copied snapshots, and then affects all nodes.
 */
export function isValueLost({ cause, place }: ValueUnreadable, losses: Losses): boolean {
  return cause === undefined || (cause instanceof ArchiveDamaged && losses.staysLost(place));
}

/**
 * Returns the command that ends the lease of an undelivered job. If no node has an intact copy of its value, the job is
 * marked as dead. Otherwise it goes back to its queue, and the attempt does not count.
 */
export function commandForUndelivered({ problem, fence }: UndeliveredJob, losses: Losses): Command {
  const { jobId, field } = problem;
  const isLost = isValueLost(problem, losses);
  const w = new Writer(512);
  if (!isLost) {
    const reason = `the leader could not read the job's ${field}`;
    encodeReleaseRequest(w, { jobId, fence, reason, delayMs: retryDelayMs, unstarted: true });
  } else {
    const error = `The job's data on the server's disk is damaged, so its ${field} cannot be read (${(problem.cause as Error)?.message ?? "the value is missing"}). There is no intact copy, so enqueue the job again or get it from a backup.`;
    encodeFailRequest(w, { jobId, fence, error, final: true });
  }
  const flags = commandFlags.allNamespaces | (isLost ? commandFlags.damagedJob : 0);
  return { ...internalCommand(isLost ? Verb.FAIL : Verb.RELEASE, w.copy()), flags };
}
