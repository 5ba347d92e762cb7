// The commands of producers and workers, in the model.

import { addItem, addJob } from "./add.js";
import { refusalOf, refusalOfAll } from "./admit.js";
import { replayed } from "./agent.js";
import { charge, enforcePerJobBudget, fetchRefusal, isReport } from "./budgets.js";
import type { CommandOf, EnqueueStatus, NewJob, Outcome, Renewal } from "./command.js";
import { accepted, acknowledge, endAsCancelled, failAttempt } from "./end-attempt.js";
import { grant, withStartNow, workerKey } from "./grant.js";
import { hold } from "./holds.js";
import { addChild, hasBadTags, setLineage, withInheritance } from "./inheritance.js";
import { claimStatus, leaseMsDefault, leaseRefusal, leaseStatus } from "./lease.js";
import { applyReports, strayReport } from "./limits.js";
import { addOutput, appendOutput } from "./output.js";
import type { Handlers, State } from "./state.js";
import { endReportedLease, findRevokedLease, isOverTimeLimit, renewRevokedLease } from "./stopping.js";
import { completeWhenDone, ended, follow, openBatch } from "./workflows.js";

export const workerCommands: Handlers = {
  enqueue,
  enqueueBatch,
  fetch,
  fetchBatch,
  ack,
  ackBatch,
  fail,
  commit,
  release,
  heartbeat,
  lifecycle,
  replay,
  appendOutput,
};

/** Stands for the text of a frame's error if the model does not predict it. */
export const unpredicted = "…";

function enqueue(state: State, command: CommandOf<"enqueue">): Outcome {
  const refusal = refusalOf(state, command.job);
  if (refusal) return refusal;
  const { jobId, status } = addJob(state, command.job);
  return { kind: "enqueued", jobId, status, logIndex: state.index };
}

/** Adds all jobs or none. */
function enqueueBatch(state: State, command: CommandOf<"enqueueBatch">): Outcome {
  const refusal = refusalOfAll(state, command.jobs);
  if (refusal) return refusal;
  const batch = command.batch && openBatch(state, command.batch);
  const added = command.jobs.map((job) => addItem(state, job, batch?.id)!);
  if (batch) {
    batch.sealed = true;
    completeWhenDone(state, batch);
  }
  const [jobIds, statuses] = [added.map((one) => one.jobId), added.map((one) => one.status)];
  return { kind: "enqueuedBatch", jobIds, statuses, batchId: batch?.id, logIndex: state.index };
}

function fetch(state: State, command: CommandOf<"fetch">): Outcome {
  return fetchRefusal(state, command.queues) ?? { kind: "fetched", job: grant(state, command, 1)[0] };
}

function fetchBatch(state: State, command: CommandOf<"fetchBatch">): Outcome {
  return (
    fetchRefusal(state, command.queues) ?? {
      kind: "fetchedBatch",
      jobs: withStartNow(state, grant(state, command, Math.min(10_000, Math.max(1, command.count)))),
    }
  );
}

function ack(state: State, command: CommandOf<"ack">): Outcome {
  const { status, refusal, agent } = acknowledge(state, command, command.keepAbsentResult ?? false);
  if (accepted(status)) return agent ? { kind: "acked", agent } : { kind: "acked" };
  return refusal ?? leaseRefusal(status, command.jobId, `job ${command.jobId} is not active`);
}

function ackBatch(state: State, command: CommandOf<"ackBatch">): Outcome {
  const statuses = command.items.map((item) => acknowledge(state, item, command.keepAbsentResult ?? false).status);
  return { kind: "ackedBatch", acked: statuses.filter(accepted).length, statuses };
}

/**
 * Runs a frame's acks, then its fetch, then its enqueues. An error in one part does not stop the others, and the first
 * error is returned.
 */
function lifecycle(state: State, command: CommandOf<"lifecycle">): Outcome {
  const errors: string[] = [];
  const ackStatuses = command.acks.map((item) => {
    const { status, refusal } = item.jobId
      ? acknowledge(state, item, false, command.workerId)
      : ({ status: "refused" } as const);
    if (refusal?.kind === "refused") errors.push(`ack: ${refusal.message ?? unpredicted}`);
    else if (status === "refused") errors.push("ack: job_id is required");
    return status;
  });
  follow(state); // The frame can then fetch the jobs that its acks have triggered.
  const noFetch = command.fetchCount > 0 ? fetchRefusal(state, command.queues) : undefined;
  if (noFetch?.kind === "refused") errors.push(`fetch: ${noFetch.message}`);
  const jobs = command.fetchCount > 0 && !noFetch ? grant(state, command, Math.min(10_000, command.fetchCount)) : [];
  if (command.fetchCount > 0 && command.queues.length === 0) errors.push("fetch: at least one queue is required");
  const jobIds: string[] = [];
  const statuses = command.enqueues.map((job): EnqueueStatus => {
    const added = addToFrame(state, job);
    if (typeof added === "string") errors.push(`enqueue: ${added}`);
    else jobIds.push(added.jobId);
    return typeof added === "string" ? "refused" : added.status;
  });
  const acked = ackStatuses.filter(accepted).length;
  return {
    kind: "frame",
    correlation: command.correlation,
    jobs: withStartNow(state, jobs),
    acked,
    ackStatuses,
    error: errors[0] ?? "",
    jobIds,
    statuses,
  };
}

/** Returns the reason as a string if the job cannot be added. */
function addToFrame(state: State, given: NewJob): { jobId: string; status: EnqueueStatus } | string {
  if (!given.queue) return "queue is required";
  const known = given.requestId && state.recall(state.items, state.itemKey(given.requestId));
  const refusal = known ? undefined : refusalOf(state, given);
  if (refusal) return refusal.message ?? unpredicted;
  return addItem(state, given) ?? unpredicted;
}

/** Fails an attempt. `max_retries` counts all attempts, including the first. */
function fail(state: State, command: CommandOf<"fail">): Outcome {
  const job = state.jobs.get(command.jobId);
  endReportedLease(state, command.jobId, command.fence);
  const status = leaseStatus(job, command.fence);
  if (!job || status !== "acked")
    return leaseRefusal(status, command.jobId, `job ${command.jobId} is not active (state=${job?.state})`);
  const stray = strayReport(job, command.limits);
  if (stray) return stray;
  applyReports(state, job, command.limits);
  const kind = isOverTimeLimit(state, job) && !command.final ? "time_limit" : "handler";
  const remaining = failAttempt(state, job, kind, command.error, command.backtrace, command);
  return remaining === 0
    ? { kind: "failed", status: job.state as "dead" | "held", attemptsRemaining: 0 }
    : { kind: "failed", status: "retrying", nextAttemptMs: job.dueMs, attemptsRemaining: remaining };
}

/** Executes a commit atomically: first all checks, then the new jobs, then the job itself. */
function commit(state: State, command: CommandOf<"commit">): Outcome {
  if (!command.keep) endReportedLease(state, command.jobId, command.fence);
  const job = state.jobs.get(command.jobId);
  const status = claimStatus(state, job, command.fence);
  if (status === "not_found")
    return { kind: "refused", code: "not_found", reason: "NOT_FOUND", message: `job ${command.jobId} not found` };
  if (status === "not_active")
    return {
      kind: "refused",
      code: "failed_precondition",
      reason: "WRONG_STATE",
      message: `job ${command.jobId} is not active`,
    };
  if (!job || status !== "acked") return { kind: "refused", code: "failed_precondition", reason: "STALE_FENCE" };
  if (command.keep && command.result) return { kind: "refused", code: "invalid_argument", reason: "INVALID_VALUE" };
  if (command.jobs.some((one) => hasBadTags(job, one)))
    return { kind: "refused", code: "invalid_argument", reason: "INVALID_VALUE" };
  const children = command.jobs.map((one) => withInheritance(job, one));
  const refusal = refusalOfAll(state, children) ?? strayReport(job, command.limits);
  if (refusal) return refusal;
  applyReports(state, job, command.limits);
  const added = command.jobs.map((one) => addChild(state, job, one));
  const response = {
    kind: "stepped" as const,
    jobIds: added.map((one) => one.jobId),
    statuses: added.map((one) => one.status),
    logIndex: state.index,
  };
  if (!command.keep) {
    acknowledge(
      state,
      { jobId: job.id, fence: command.fence, result: command.result, checkpoint: command.checkpoint },
      command.keepAbsentResult ?? false,
    );
    return { ...response, state: "completed" };
  }
  job.leaseEndsServingMs = Math.min(state.servingMs + job.leaseMs, job.stop?.untilMs ?? Infinity);
  if (command.checkpoint) job.checkpoint = command.checkpoint;
  const worker = state.workers.get(workerKey(job.workerId, job.queue));
  if (worker) worker.lastHeartbeatMs = state.nowMs;
  return { ...response, state: "active" };
}

/**
 * Returns a job to the front of its queue, or delays it, without counting the attempt. With `countAttempt`, the job
 * goes to the back instead.
 */
function release(state: State, command: CommandOf<"release">): Outcome {
  endReportedLease(state, command.jobId, command.fence);
  const job = state.jobs.get(command.jobId);
  const status = claimStatus(state, job, command.fence);
  if (status === "not_found")
    return { kind: "refused", code: "not_found", reason: "NOT_FOUND", message: `job ${command.jobId} not found` };
  if (status === "not_active")
    return {
      kind: "refused",
      code: "failed_precondition",
      reason: "WRONG_STATE",
      message: `job ${command.jobId} is not active`,
    };
  if (!job || status !== "acked") return { kind: "refused", code: "failed_precondition", reason: "STALE_FENCE" };
  const stray = strayReport(job, command.limits);
  if (stray) return stray;
  applyReports(state, job, command.limits);
  if (command.checkpoint) job.checkpoint = command.checkpoint;
  job.releaseReason = command.reason ?? "";
  if (command.cancel) {
    endAsCancelled(state, job);
    return { kind: "released", status: "cancelled" };
  }
  if (!command.unstarted) job.releases++;
  if (!command.countAttempt) job.attempt--;
  state.endLease(job);
  if (command.delayMs) {
    job.state = "scheduled";
    job.dueMs = state.nowMs + command.delayMs;
    job.delayed = true;
  } else state.makePending(job, command.countAttempt ? "last" : "first");
  return { kind: "released", status: "released" };
}

/** Renews leases. By default, a lease then lasts 60 seconds, or as long as it did at the fetch if that is longer. */
function heartbeat(state: State, command: CommandOf<"heartbeat">): Outcome {
  const responses: Record<string, Renewal> = {};
  let workerSeen = false;
  for (const [jobId, update] of Object.entries(command.jobs)) {
    const job = state.jobs.get(jobId);
    const status = claimStatus(state, job, update.fence);
    const { leaseDuration = 0 } = update;
    const renewedMs = (leaseMs: number): number =>
      state.servingMs + (leaseDuration > 0 ? leaseDuration * 1_000 : Math.max(leaseMsDefault, leaseMs));
    if (!job || status !== "acked") {
      const revoked = findRevokedLease(state, jobId, update.fence);
      if (revoked) renewRevokedLease(revoked, renewedMs(revoked.leaseMs));
      responses[jobId] = { status: "cancel", reason: status, budgetExceeded: false, stop: revoked?.cause };
      continue;
    }
    const stop = isOverTimeLimit(state, job) ? "time_limit" : undefined;
    responses[jobId] = { status: stop ? "cancel" : "ok", reason: "", budgetExceeded: false, stop };
    job.leaseEndsServingMs = Math.min(renewedMs(job.leaseMs), job.stop?.untilMs ?? Infinity);
    if (update.progress && update.progress !== job.progress) addOutput(job, "progress", update.progress);
    if (update.progress) job.progress = update.progress;
    if (update.checkpoint) job.checkpoint = update.checkpoint;
    const worker = state.workers.get(workerKey(job.workerId, job.queue));
    if (worker && !workerSeen) worker.lastHeartbeatMs = state.nowMs;
    workerSeen = true;
    if (!isReport(update.usage)) continue;
    charge(state, job, update.usage, false);
    responses[jobId].budgetExceeded = enforcePerJobBudget(state, job);
  }
  return { kind: "extended", jobs: responses };
}

/** Adds a copy of an agent job that starts from the checkpoint of an earlier iteration. */
function replay(state: State, command: CommandOf<"replay">): Outcome {
  const found = replayed(state, command);
  if ("kind" in found) return found;
  const { job, checkpoint } = found;
  const { queue, payload, tags, agent, flow, timeLimitMs } = job;
  const again = {
    queue,
    payload,
    tags,
    agent,
    flow,
    timeLimitMs,
    checkpoint,
    priority: job.priorityText,
  };
  const refusal = refusalOf(state, again);
  if (refusal) return refusal;
  const added = addJob(state, again);
  if (added.status === "pending" || added.status === "scheduled")
    setLineage(state, state.jobs.get(added.jobId)!, job.lineage, ended(job) ? job.endedMs : undefined);
  const rejection = job.holds.find(({ kind }) => kind === "rejected");
  if (rejection) hold(state, state.jobs.get(added.jobId)!, rejection);
  return { kind: "enqueued", jobId: added.jobId, status: rejection ? "held" : added.status, logIndex: state.index };
}
