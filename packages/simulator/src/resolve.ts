// Turns the specifications of a random program into commands, by choosing real jobs from the model's current state.

import { reportSlots } from "./calendar.js";
import { type BulkTask, nextBlock, serialOfTask } from "./model/bulk.js";
import type { Command, LimitReport, NewJob, RequestId } from "./model/command.js";
import { contentOf } from "./model/command.js";
import type { Model } from "./model/model.js";
import type { Job } from "./model/state.js";
import { ended } from "./model/workflows.js";
import type { AckSpec, BatchSpec, FenceSpec, JobSpec, JobToAdd, Spec, TaskSpec } from "./spec.js";
import { validated } from "./validate-spec.js";

/** The state from which specifications are resolved. */
export interface Past {
  model: Model;
  nowMs: number;
  /** The IDs of all jobs that were ever created, in order. */
  seen: readonly string[];
  /** The commands with a request ID that have been sent. */
  sent: readonly Command[];
}

/** The ID of a job that never existed. */
const missingJobId = "job_000000000000000000000000ff";

/** Returns an ID with the same sequence number and a creation time that is one millisecond later. */
function forged(id: string): string {
  return `job_${(BigInt(`0x${id.slice(4, 20)}`) + 1_000_000n).toString(16).padStart(16, "0")}${id.slice(20)}`;
}

/** Converts a specification to a command as the server would log it. */
export function resolve(spec: Spec, past: Past, validate = validated): Command {
  if (spec.do === "again") return past.sent.at(-1 - (spec.n % Math.max(1, past.sent.length))) ?? { verb: "tick" };
  const command = validate(bareCommand(spec, past), spec.namespace ?? "", past.model);
  // A policy concerns all namespaces, and so does a budget that no namespace sets for itself.
  const isBudget = command.verb === "setBudget" || command.verb === "deleteBudget";
  if (command.verb === "setPolicy" || (isBudget && command.namespace === undefined)) command.allNamespaces = true;
  return spec.requestId ? { ...command, requestId: requestIdOf(spec.requestId, command) } : command;
}

/** The digest covers the verb and the whole content, like the hash of the request's bytes. */
function requestIdOf(id: string, command: Command): RequestId {
  return { id, hash: JSON.stringify(command) };
}

function isAmong(job: Job | undefined, { among }: JobSpec): boolean {
  if (job === undefined) return false;
  return among === "agent" ? job.agent !== undefined : job.state === among;
}

/** Returns the fields that name an unfinished job of the caller's namespace by a key, if it has that kind of key. */
function keyOf(job: Job | undefined, { byKey, namespace = "" }: Extract<Spec, { do: "change" }>) {
  if (job === undefined || ended(job)) return undefined;
  const [queue, owner = ""] = job.addedTo.split("::").reverse();
  if (owner !== namespace) return undefined;
  if (byKey === "unique" && job.uniqueKey) return { queue, uniqueKey: job.uniqueKey };
  return byKey === "idempotency" && job.idempotencyKey ? { idempotencyKey: job.idempotencyKey } : undefined;
}

function bareCommand(spec: Exclude<Spec, { do: "again" }>, { model, nowMs, seen }: Past): Command {
  const idOf = (job: JobSpec): string => {
    if (job.among === "nameless") return "";
    if (job.among === "missing") return missingJobId;
    if (job.among === "forged") return forged(seen[job.n % seen.length] ?? missingJobId);
    const ids = job.among === "any" ? seen : seen.filter((id) => isAmong(model.state.jobs.get(id), job));
    return ids[job.n % ids.length] ?? seen[job.n % seen.length] ?? missingJobId;
  };
  const fenceOf = (jobId: string, wanted: FenceSpec): number => {
    const fence = model.state.jobs.get(jobId)?.fence ?? 0;
    return { none: 0, right: fence, older: Math.max(1, fence - 1), newer: fence + 1 }[wanted];
  };
  const batchOf = ({ among, n }: BatchSpec): string => {
    const ids = [...model.state.batches.values()]
      .filter((batch) => among === "any" || !batch.sealed)
      .map(({ id }) => id);
    return among === "missing" ? "batch_00000000000000000000000000" : (ids[n % ids.length] ?? "");
  };
  const jobOf = ({ joins, after, childOf, ...rest }: JobToAdd): NewJob => {
    const job: NewJob = { ...rest, requestId: undefined };
    if (joins) job.batchId = batchOf(joins);
    if (childOf) job.parentId = idOf(childOf);
    if (after) job.dependsOn = [...new Set(after.map(idOf))];
    return rest.requestId ? { ...job, requestId: { id: rest.requestId.id, hash: contentOf(job) } } : job;
  };
  const reportsOf = (jobId: string, reports?: LimitReport[]): LimitReport[] | undefined => {
    const used = model.state.jobs.get(jobId)?.flow?.limits.map(({ name }) => name) ?? [];
    return reports?.filter(({ name }) => name === "unknown" || used.includes(name));
  };
  const ackOf = (item: AckSpec) => {
    const jobId = idOf(item.job);
    const { result, checkpoint, agentStatus, holdReason, usage, stepStatus } = item;
    const [fence, limits] = [fenceOf(jobId, item.fence), reportsOf(jobId, item.limits)];
    return { jobId, result, checkpoint, agentStatus, holdReason, usage, stepStatus, fence, limits };
  };
  switch (spec.do) {
    case "enqueue": {
      const scheduledAtMs = spec.scheduledInMs === undefined ? undefined : nowMs + spec.scheduledInMs;
      const job = jobOf(spec.job);
      return {
        verb: "enqueue",
        job: { ...job, scheduledAtMs, delayMs: scheduledAtMs === undefined ? job.delayMs : 0 },
      };
    }
    case "enqueueBatch":
      return { verb: "enqueueBatch", jobs: spec.jobs.map(jobOf), batch: spec.batch };
    case "createBatch":
      return { verb: "createBatch", callbackQueue: spec.callbackQueue, callbackPayload: spec.callbackPayload };
    case "sealBatch":
      return { verb: "sealBatch", batchId: batchOf(spec.of) };
    case "fetch":
      return { verb: "fetch", ...spec.from };
    case "fetchBatch":
      return { verb: "fetchBatch", count: spec.count, ...spec.from };
    case "ack":
      return { verb: "ack", ...ackOf(spec.item), keepAbsentResult: spec.keepAbsentResult };
    case "ackBatch":
      return { verb: "ackBatch", items: spec.items.map(ackOf), keepAbsentResult: spec.keepAbsentResult };
    case "fail": {
      const { error, backtrace, retryAfterMs, final } = spec;
      const jobId = idOf(spec.job);
      const limits = reportsOf(jobId, spec.limits);
      return { verb: "fail", jobId, fence: fenceOf(jobId, spec.fence), error, backtrace, retryAfterMs, final, limits };
    }
    case "commit": {
      const { keep, checkpoint, jobs, keepAbsentResult } = spec;
      const { jobId, fence, ...item } = ackOf(spec.item);
      return {
        verb: "commit",
        jobId,
        fence,
        result: keep && (item.result?.length ?? 0) < 5 ? "" : item.result,
        keep,
        checkpoint,
        jobs: jobs.map(jobOf),
        keepAbsentResult,
        limits: item.limits,
      };
    }
    case "release": {
      const { checkpoint, delayMs, cancel, reason, countAttempt, unstarted } = spec;
      const jobId = idOf(spec.job);
      const fence = fenceOf(jobId, spec.fence);
      const limits = reportsOf(jobId, spec.limits);
      const flags = { cancel, countAttempt, unstarted };
      return { verb: "release", jobId, fence, checkpoint, delayMs, reason, limits, ...flags };
    }
    case "heartbeat":
      return {
        verb: "heartbeat",
        jobs: Object.fromEntries(
          spec.jobs.map(({ job, fence, progress, checkpoint, usage, leaseDuration }) => {
            const jobId = idOf(job);
            return [jobId, { fence: fenceOf(jobId, fence), progress, checkpoint, usage, leaseDuration }];
          }),
        ),
      };
    case "lifecycle":
      return {
        verb: "lifecycle",
        ...spec.from,
        fetchCount: spec.count,
        acks: spec.acks.map(ackOf),
        enqueues: spec.jobs.map(jobOf),
        correlation: spec.correlation,
      };
    case "appendOutput": {
      const jobId = idOf(spec.job);
      const offset = Math.max(0, (model.state.jobs.get(jobId)?.outputSent ?? 0) - spec.resent);
      return {
        verb: "appendOutput",
        chunks: [{ jobId, fence: fenceOf(jobId, spec.fence), offset, entries: spec.items }],
      };
    }
    case "onJob": {
      const jobId = idOf(spec.job);
      const holdId =
        spec.holdsAgo === undefined ? undefined : model.state.jobs.get(jobId)?.holdIds.at(-1 - spec.holdsAgo);
      return { ...spec.command, jobId, ...(holdId && { holdId }) } as Command;
    }
    case "change": {
      const { scheduledInMs, delayMs, priority, payload } = spec;
      const scheduledAtMs = scheduledInMs === undefined ? undefined : nowMs + scheduledInMs;
      const jobId = idOf(spec.job);
      const key = keyOf(model.state.jobs.get(jobId), spec);
      const target = { jobId: key ? "" : jobId, idempotencyKey: "", queue: "", uniqueKey: "", ...key };
      return { verb: "changeJob", ...target, scheduledAtMs, delayMs, priority, payload, note: "" };
    }
    case "bulk": {
      const { action, queue, priority } = spec;
      return { verb: "bulk", action, jobIds: [...new Set(spec.jobs.map(idOf))], queue, priority };
    }
    case "bulkStart": {
      // The leader looks up the jobs: unknown ones are not in the task.
      const ids = [...new Set(spec.jobs.map(idOf))].filter((id) => seen.includes(id)).sort();
      const blocks = Array.from({ length: Math.ceil(ids.length / spec.blockJobs) }, (_, i) =>
        ids.slice(i * spec.blockJobs, (i + 1) * spec.blockJobs),
      );
      return {
        verb: "bulkStart",
        action: spec.action,
        queue: spec.action === "move" ? spec.queue : "",
        priority: spec.priority,
        blocks,
      };
    }
    case "bulkStep":
      return bulkStep(model, spec);
    case "bulkCancel":
      return { verb: "bulkCancel", id: taskOf(model, spec.of)?.id ?? "bulk_0_0" };
    case "command":
      return spec.command;
    case "putSchedule":
      return { verb: "putSchedule", ...spec.put, job: { ...jobOf(spec.job), requestId: undefined } };
    case "slots":
      return { verb: "scheduleSlots", slots: reportSlots(spec.how, model.scheduleQueries(), nowMs) };
    case "tick":
      return { verb: "tick" };
    case "leadership":
      return { verb: "leadership", pauseMs: spec.pauseMs };
  }
}

function taskOf({ state }: Model, { among, n }: TaskSpec): BulkTask | undefined {
  const tasks = state.bulkTasks.filter((task) => among === "any" || task.state === among);
  return tasks[n % tasks.length];
}

function bulkStep(model: Model, { of, how }: Extract<Spec, { do: "bulkStep" }>): Command {
  const task = taskOf(model, of);
  const next = task ? nextBlock(task) : 0;
  const block = how === "before" ? Math.max(0, next - 1) : how === "behind" ? next + 1 : next;
  const ids = task?.content.blocks[block];
  if (!task || !ids) return { verb: "tick" };
  const all = [...ids.keys()];
  const waiting = all.filter((place) => task.words[block][place] === "waiting");
  const places =
    how === "again" || how === "before"
      ? all
      : how === "part"
        ? waiting.slice(0, Math.ceil(waiting.length / 2))
        : waiting;
  const { action, queue, priority } = task.content;
  return {
    verb: "bulk",
    action,
    jobIds: places.map((place) => ids[place]),
    queue,
    priority,
    of: { serial: serialOfTask(task.id), block, places },
  };
}
