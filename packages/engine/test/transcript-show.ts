import { type Engine, jobMessage, jobStateNames, type QueriedJob, type QueueRecord } from "../src/index.js";

/** Log time 0 of a transcript. */
export const epochMs = 1_700_000_000_000;

export function showJob(found: QueriedJob): string {
  const job = jobMessage(found);
  const parts = [jobStateNames[job.state], `queue=${job.queue}`];
  if (found.waits > 0) parts.push(`waits=${found.waits}`);
  if (job.batchId !== "") parts.push(`batch=${job.batchId}`);
  if (job.chainStep !== undefined) parts.push(`step=${job.chainStep} of ${job.chainId}`);
  if (job.chainId !== "") parts.push(`payload=${job.payloadJson}`);
  if (job.attempt > 0) parts.push(`attempt=${job.attempt}`);
  for (const field of [
    "leaseExpiresMs",
    "scheduledMs",
    "expireMs",
    "startedMs",
    "completedMs",
    "failedMs",
    "cancelledMs",
  ] as const) {
    if (found[field] !== 0) parts.push(`${field.slice(0, -2)}=${found[field] - epochMs}`);
  }
  if (job.fence > 0) parts.push(`fence=${job.fence}`);
  if (found.hasWorker) parts.push(`worker=${job.workerId}@${job.hostname}`);
  for (const field of ["progress", "checkpoint", "result"] as const)
    if (job[`${field}Json`] !== "") parts.push(`${field}=${job[`${field}Json`]}`);
  if (job.agent !== undefined)
    parts.push(`agent=${job.agent.iteration}/${job.agent.maxIterations} cost=${job.agent.totalCostUsd}`);
  if (job.costUsd > 0 && job.agent === undefined) parts.push(`cost=${job.costUsd}`);
  if (job.holdReason !== "") parts.push(`hold="${job.holdReason.replace(/job_[0-9a-f]{26}/g, "it")}"`);
  if (job.resultError !== "") parts.push(`result_error="${job.resultError}"`);
  if (job.ending !== 0) parts.push(`ending=${jobStateNames[job.ending]}`);
  if (job.undoCount > 0) parts.push(`undone=${job.undoneCount}/${job.undoCount}`);
  if (job.pointOfNoReturn !== "") parts.push(`pin=${job.pointOfNoReturn}`);
  if (job.retriedAs !== "") parts.push(`retried_as=${job.retriedAs}`);
  if (job.releases > 0) parts.push(`releases=${job.releases}`);
  if (job.releaseReason !== "") parts.push(`because="${job.releaseReason}"`);
  if (job.revisionNote !== "") parts.push(`note="${job.revisionNote}" revisions=${job.revisions}`);
  if (job.errors.length > 0) parts.push(`failures=[${job.errors.map((f) => `${f.attempt}: ${f.error}`).join("; ")}]`);
  return parts.join(" ");
}

export function showEntity(engine: Engine, id: string): string {
  const batch = engine.batch(id);
  if (batch !== undefined) {
    const parts = [batch.state, counts(batch, ["pending", "succeeded", "failed", "cancelled", "deleted"])];
    if (batch.callbackJobId !== "") parts.push(`callback=${batch.callbackJobId}`);
    if (batch.completedMs !== 0) parts.push(`completed=${batch.completedMs - epochMs}`);
    return parts.join(" ");
  }
  const chain = engine.chain(id);
  if (chain === undefined) return "not found";
  const step = (one: { queue: string; jobId: string }): string =>
    `${one.queue}${one.jobId === "" ? "" : `:${one.jobId}`}`;
  const parts = [chain.state, `step=${chain.step}`, chain.steps.map(step).join(" > ")];
  if (chain.onFailure !== undefined) parts.push(`on_failure=${step(chain.onFailure)}`);
  if (chain.onExit !== undefined) parts.push(`on_exit=${step(chain.onExit)}`);
  if (chain.endedMs !== 0) parts.push(`ended=${chain.endedMs - epochMs}`);
  return parts.join(" ");
}

export function counts<K extends string>(from: Record<K | "total", number>, names: readonly K[]): string {
  return [`total=${from.total}`, ...names.filter((name) => from[name] > 0).map((name) => `${name}=${from[name]}`)].join(
    " ",
  );
}

export function showQueue(queue: QueueRecord): string {
  const parts: string[] = [];
  if (queue.paused) parts.push("paused");
  if (queue.textIndex) parts.push("text-index");
  if (queue.maxConcurrency > 0) parts.push(`max=${queue.maxConcurrency}`);
  if (queue.maxGroupDepth > 0) parts.push(`group-depth=${queue.maxGroupDepth}`);
  if (queue.ageingMs > 0) parts.push(`ageing=${queue.ageingMs}ms`);
  if (queue.rateLimit > 0) parts.push(`rate=${queue.rateLimit}/${queue.rateWindowMs}ms`);
  for (const counter of [
    "pending",
    "active",
    "held",
    "scheduled",
    "waiting",
    "rollingBack",
    "parked",
    "retrying",
    "completed",
    "dead",
    "cancelled",
    "failed",
  ] as const) {
    if (queue[counter] > 0) parts.push(`${counter}=${queue[counter]}`);
  }
  if (queue.oldestPendingMs > 0) parts.push(`next-created=${queue.oldestPendingMs - epochMs}`);
  return parts.join(" ") || "empty";
}
