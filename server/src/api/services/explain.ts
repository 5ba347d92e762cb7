// Explains why a job is not running. The engine explains live jobs, and finished jobs are explained from the archive.

import { type Explanation, jobStateNames, type Reason, ReasonCode } from "@corvo/engine";
import { type ExplainReason, ExplainReasonSchema, type ExplainService } from "@corvo/gen/corvo/v1/explain_pb.js";
import { type PreviewedStep, StepKind, StepState } from "@corvo/gen/corvo/v1/step_pb.js";
import { isRefusal, parseJobId, quoted, toMessage } from "@corvo/protocol";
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
 * Returns the reason that keeps a job from finishing. It skips the reason "cancelling" if there are others, because
 * those name the actual cause.
 */
function causeIn({ reasons }: Explanation): Reason {
  return reasons.find(({ code }) => code !== ReasonCode.cancelling) ?? reasons[0];
}

/** The reasons that last until someone acts. A root cause with one of them is preferred to a job that is merely running. */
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
 * Reports whether a reason lasts until someone acts. A step's wait counts if it has a remedy, which means that it waits
 * for a signal or an answer.
 */
function needsAction({ code, remedy, detail }: Reason): boolean {
  if (code === ReasonCode.limit) return detail === "paused";
  return code === ReasonCode.waitsForStep ? remedy !== undefined : lasting.has(code);
}

/** Returns the root cause of a job that waits for other jobs. If that is a deadlock, it becomes the first reason instead. */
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
 * Finds out whether a failed dependency was deleted, and updates the reason's remedy. The engine knows only that the
 * dependency is not live. If the archive does not have it either, no retry can help.
 */
async function nameMissingDependency(deps: ServiceDeps, call: Call, { id, reasons }: Explanation): Promise<void> {
  const reason = reasons.find(({ code }) => code === ReasonCode.dependencyFailed);
  if (reason === undefined) return;
  for (const other of reason.jobIds ?? []) {
    if ((await findJob(deps, call, other)) !== undefined) continue;
    reason.message = `The job depends on job ${other}, which was deleted or purged, so it will never run.`;
    reason.name = "missing";
    reason.remedy = `corvo cancel ${id}`;
    return;
  }
  if (reason.jobIds?.length) await recommendRetry(deps, call, reason.jobIds[0], reason);
}

/** The search for the job to retry stops after this many parents, and then recommends explaining the next one. */
const parentsMax = 32;

/**
 * Sets the reason's remedy to the retry that continues a job. For a child, that can be the retry of an ancestor. If a
 * plain retry is not possible, the remedy is to look at the steps, because only a person can decide whether they may
 * run again.
 */
async function recommendRetry(deps: ServiceDeps, call: Call, jobId: string, reason: Reason, depth = 0): Promise<void> {
  const preview = await previewRetry(deps, call, jobId);
  const refusal = preview !== undefined && isRefusal(preview) ? preview : undefined;
  if (refusal !== undefined && depth === 0) {
    if (!/[.!?]$/.test(reason.message)) reason.message += "."; // It may end with the text of a handler's error.
    reason.message += ` A plain retry is not possible. ${refusal.message}`;
  }
  if (preview !== undefined && !isRefusal(preview) && depth === 0 && reason.name === "cancelled")
    reason.message += describeLeftWork(preview);
  reason.remedy = refusal ? `corvo job steps ${jobId}` : `corvo retry ${jobId}`;
  if (refusal?.reason === "DEADLOCK") reason.remedy = "remedy" in refusal ? (refusal.remedy as string) : undefined;
  const child = refusal?.field === "job_id" ? await findJob(deps, call, jobId) : undefined;
  const parent = child && (await findJob(deps, call, child.parentId));
  if (child === undefined || parent === undefined) return;
  if (jobStateNames[child.state] === "completed") reason.remedy = `corvo job steps ${parent.id}`;
  else if (parent.endedIndex === 0 || depth === parentsMax) reason.remedy = `corvo explain ${parent.id}`;
  else await recommendRetry(deps, call, parent.id, reason, depth + 1);
}

type Steps = readonly Pick<PreviewedStep, "name" | "kind" | "state">[];

/**
 * Describes the work that a cancelled job has left half done, because it was cancelled during its rollback or undid
 * nothing.
 */
function describeLeftWork({ repeatedSteps, keptSteps }: { repeatedSteps: Steps; keptSteps: Steps }): string {
  if (keptSteps.some(({ kind }) => kind === StepKind.ROLLBACK))
    return " Its rollback was stopped, and a retry continues it.";
  const stopped = repeatedSteps.findLast(({ state }) => state === StepState.CANCELLED);
  const done = keptSteps.findLast(
    ({ kind, state }) => state === StepState.COMPLETED && (kind === StepKind.RUN || kind === StepKind.CALL),
  );
  if (stopped === undefined || done === undefined) return "";
  return ` It was stopped at step ${quoted(stopped.name)}, and its handler undid nothing afterwards. Its last completed step is ${quoted(done.name)}.`;
}

/** Returns the main reason why a job is not running, or undefined if the job is not live. */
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
  const detail = state === "dead" ? (job.failures.at(-1)?.error ?? "") : "";
  const reason: Reason = {
    code: ReasonCode.finished,
    message: `The job ${state === "dead" ? "failed permanently" : `was ${state}`}${atMs === 0 ? "" : ` at ${new Date(atMs).toISOString()}`}.${detail === "" ? "" : ` Last error: ${detail.slice(0, 200)}`}`,
    name: state,
    atMs,
    detail: detail.slice(0, 1024),
  };
  await recommendRetry(deps, call, jobId, reason);
  // A completed job needs no remedy, and a retry would repeat its work.
  if (state === "completed" && reason.remedy?.startsWith("corvo retry")) reason.remedy = undefined;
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
