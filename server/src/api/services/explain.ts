// Explains why a job is not running. For an unfinished job, the explanation comes from the state machine in memory. For
// a finished job, it is built from the job's record on disk.

import { type Explanation, jobStateNames, type Reason, ReasonCode, type Remedy } from "@corvo/engine";
import {
  type ExplainReason,
  ExplainReasonSchema,
  type ExplainService,
  RemedyAction,
} from "@corvo/gen/corvo/v1/explain_pb.js";
import { CancelCause } from "@corvo/gen/corvo/v1/job_pb.js";
import { isRefusal, parseJobId, toMessage } from "@corvo/protocol";
import type { Call } from "@corvo/transport";
import { readsOf } from "../../rpc/context.js";
import { findJob, jobNotFound } from "../../rpc/find-job.js";
import type { Handlers } from "../../rpc/service.js";
import { callOf } from "../../util/call-context.js";
import { timestamp } from "../../util/messages.js";
import type { ServiceDeps } from "./deps.js";
import { previewRetry } from "./step.js";

export const explainService = (deps: ServiceDeps): Handlers<typeof ExplainService> => ({
  async explainJob({ jobId }, context) {
    const call = callOf(context);
    const explanation =
      explainLive(deps, call, jobId) ?? (await explainFinished(deps, call, jobId)) ?? explainLive(deps, call, jobId);
    if (explanation === undefined) throw jobNotFound(jobId);
    const rootCause = await followWaits(deps, call, explanation);
    await nameMissingDependency(deps, call, explanation);
    if (!deps.replica.serving)
      explanation.reasons.unshift({
        code: ReasonCode.noLeader,
        message: deps.replica.frozen?.message ?? "This node is not the leader, so it cannot hand out jobs.",
      });
    const { queue, state, reasons, place, pending, ratePerSecond, estimatedStartMs } = explanation;
    return {
      jobId,
      queue,
      state,
      summary: reasons[0]?.message ?? "",
      reasons: reasons.map(reasonMessage),
      place: BigInt(place),
      pending: BigInt(pending),
      ratePerSecond: Math.round(ratePerSecond * 1000) / 1000,
      estimatedStartAt: timestamp(estimatedStartMs),
      rootCause,
    };
  },
});

/**
 * Returns the main reason why a job has not finished. A reason with the code `cancelling` is returned only if it is the
 * sole reason, because it does not say what the job is waiting for.
 */
function causeIn({ reasons }: Explanation): Reason {
  return reasons.find(({ code }) => code !== ReasonCode.cancelling) ?? reasons[0];
}

/**
 * The reasons that keep a job blocked until someone intervenes. When we explain why a job is still waiting for its
 * dependencies, we prefer to name a dependency that is blocked for one of these reasons.
 */
const lasting: ReadonlySet<number> = new Set([
  ReasonCode.held,
  ReasonCode.heldByPolicy,
  ReasonCode.guardrail,
  ReasonCode.budgetSpent,
  ReasonCode.queuePaused,
  ReasonCode.noWorker,
  ReasonCode.dependencyFailed,
  ReasonCode.leaseWaitsForWorker,
]);

/**
 * Reports whether a reason keeps a job blocked until someone intervenes. A job that is paused at a workflow step counts
 * as blocked only if the step needs a signal or a person's answer, in which case `remedy` is set.
 */
function needsAction({ code, remedy, detail }: Reason): boolean {
  if (code === ReasonCode.limit) return detail === "paused";
  return code === ReasonCode.waitsForStep ? remedy !== undefined : lasting.has(code);
}

/**
 * For a job that waits for other jobs, finds the job that ultimately blocks it, and returns that job with its reason.
 * If the jobs are deadlocked, the deadlock is inserted at the start of `reasons`.
 */
async function followWaits(deps: ServiceDeps, call: Call, { id, reasons }: Explanation) {
  const { deadlock, roots } = readsOf(deps, call).explainWaiting(parseJobId(id)!);
  if (deadlock !== undefined) reasons.unshift(deadlock);
  const candidates = roots.map((root) => ({ ...root, found: explainLive(deps, call, root.id)! }));
  const explained = candidates.filter(({ found }) => found.reasons.length > 0);
  const root = explained.find(({ found }) => needsAction(causeIn(found))) ?? explained.at(0);
  if (root === undefined) return undefined;
  await nameMissingDependency(deps, call, root.found);
  const reason = reasonMessage(causeIn(root.found));
  return { jobId: root.id, queue: root.found.queue, reason, viaJobIds: root.viaIds };
}

/**
 * If a job is blocked because a job that it depends on has failed, adds a remedy to the explanation. If
 * the dependency still exists in the archive of finished jobs, we suggest retrying it. If it has been deleted, we
 * suggest cancelling the blocked job. The engine cannot make this distinction, because it does not read the archive.
 */
async function nameMissingDependency(deps: ServiceDeps, call: Call, { id, reasons }: Explanation): Promise<void> {
  const reason = reasons.find(({ code }) => code === ReasonCode.dependencyFailed);
  if (reason === undefined) return;
  for (const other of reason.jobIds ?? []) {
    if ((await findJob(deps, call, other)) !== undefined) continue;
    reason.message = `The job depends on job ${other}, which was deleted or purged, so it will never run.`;
    reason.name = "missing";
    reason.remedy = { action: RemedyAction.CANCEL, jobId: id };
    return;
  }
  if (reason.jobIds?.length) await recommendRetry(deps, call, reason.jobIds[0], reason);
}

/**
 * A finished child job can sometimes be run again only by retrying its parent or a more distant ancestor. The search
 * for that ancestor goes up at most this many levels, and then suggests running `corvo explain` on the job that it has
 * reached.
 */
const parentsMax = 32;

/**
 * Sets `reason.remedy` to the action that gets a finished job running again. For a child job, that action may
 * retry one of its ancestors. If a plain retry is not possible, the action lists the job's steps instead, because only
 * a person can decide whether those steps are safe to run again.
 */
async function recommendRetry(deps: ServiceDeps, call: Call, jobId: string, reason: Reason, depth = 0): Promise<void> {
  const preview = await previewRetry(deps, call, jobId);
  const refusal = preview !== undefined && isRefusal(preview) ? preview : undefined;
  if (refusal !== undefined && depth === 0) {
    if (!/[.!?]$/.test(reason.message)) reason.message += "."; // It may end with the text of a handler's error.
    reason.message += ` A plain retry is not possible. ${refusal.message}`;
  }
  reason.remedy = { action: refusal ? RemedyAction.LIST_STEPS : RemedyAction.RETRY, jobId };
  if (refusal?.reason === "DEADLOCK") reason.remedy = "remedy" in refusal ? (refusal.remedy as Remedy) : undefined;
  const child = refusal?.field === "job_id" ? await findJob(deps, call, jobId) : undefined;
  const parent = child && (await findJob(deps, call, child.request.parentId));
  if (child === undefined || parent === undefined) return;
  if (jobStateNames[child.state] === "completed") reason.remedy = { action: RemedyAction.LIST_STEPS, jobId: parent.id };
  else if (parent.endedIndex === 0 || depth === parentsMax)
    reason.remedy = { action: RemedyAction.EXPLAIN, jobId: parent.id };
  else await recommendRetry(deps, call, parent.id, reason, depth + 1);
}

/** Returns the main reason why a job is not running, or undefined if the job has finished or does not exist. */
export function firstReason(deps: ServiceDeps, call: Call, jobId: string): ExplainReason | undefined {
  const reason = explainLive(deps, call, jobId)?.reasons[0];
  return reason && reasonMessage(reason);
}

function explainLive(deps: ServiceDeps, call: Call, jobId: string): Explanation | undefined {
  const id = parseJobId(jobId);
  const fetchWaits = (queue: string): boolean => deps.replica.waiters.has(queue);
  const found = id && readsOf(deps, call).explain(id, deps.nowMs(), fetchWaits, deps.workers.slotsOf);
  return found?.id === jobId ? found : undefined;
}

async function explainFinished(deps: ServiceDeps, call: Call, jobId: string): Promise<Explanation | undefined> {
  const job = await findJob(deps, call, jobId);
  if (job === undefined || job.endedIndex === 0) return undefined;
  const state = jobStateNames[job.state];
  const atMs = job.completedMs || job.cancelledMs || job.failedMs;
  const isByHandler = state === "cancelled" && job.document.cancelCause === CancelCause.HANDLER;
  const detail = state === "dead" || isByHandler ? (job.failures.at(-1)?.error ?? "") : "";
  const ending = state === "dead" ? "failed permanently" : `was ${state}${isByHandler ? " by its own handler" : ""}`;
  const reason: Reason = {
    code: ReasonCode.finished,
    message: `The job ${ending}${atMs === 0 ? "" : ` at ${new Date(atMs).toISOString()}`}.${detail === "" ? "" : ` Last error: ${detail.slice(0, 200)}`}`,
    name: state,
    atMs,
    detail: detail.slice(0, 1024),
  };
  const resultError = job.document.resultErrorText;
  if (resultError !== "") {
    reason.message += ` Its work was done, but its result could not be stored: ${resultError.slice(0, 200)}`;
    reason.detail = resultError.slice(0, 1024);
  }
  // A retry would repeat the work of a completed job. A handler that cancels its job has decided that it must not run
  // again, for example because Celery has enqueued the next try as a new job.
  if (state !== "completed" && !isByHandler) await recommendRetry(deps, call, jobId, reason);
  return {
    id: jobId,
    queue: job.queue,
    state,
    reasons: [reason],
    place: 0,
    pending: 0,
    ratePerSecond: 0,
    estimatedStartMs: 0,
  };
}

export function reasonMessage(reason: Reason): ExplainReason {
  return toMessage(ExplainReasonSchema, { ...reason, untilMs: Math.ceil(reason.untilMs ?? 0) });
}
