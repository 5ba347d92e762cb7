// Implements codeQ's administrative API: queue statistics, cleanup, dead letters and the Raft status.

import { create } from "@bufbuild/protobuf";
import type { HandlerContext, ServiceImpl } from "@connectrpc/connect";
import type { OperationService } from "@corvo/gen/codeq/v1/operation_pb.js";
import { DeleteJobRequestSchema, RetryJobRequestSchema } from "@corvo/gen/corvo/v1/job_pb.js";
import { type JobSummary, SearchJobsRequestSchema, type SearchJobsResponse } from "@corvo/gen/corvo/v1/search_pb.js";
import { Verb } from "@corvo/protocol";
import { type Call, jsonExcess, RpcError } from "@corvo/transport";
import { deletionSettings } from "../cluster/settings.js";
import { executeOwn } from "../rpc/commands.js";
import { readsOf } from "../rpc/context.js";
import { findWholeJob } from "../rpc/find-job.js";
import { nodeRows } from "../shards/node-status.js";
import { callOf } from "../util/call-context.js";
import { encode, timestamp } from "../util/messages.js";
import { wholeSeconds } from "../util/times.js";
import { deleteArtifacts } from "./artifact-space.js";
import { codeqCaller } from "./caller.js";
import { invalidRequest, parseTime } from "./create.js";
import type { CodeqDeps } from "./deps.js";
import { taskIdOf } from "./ids.js";
import { countsOf } from "./queue-counts.js";
import { convertPriority, queueOf, taskMessage } from "./task.js";
import { topicMethods } from "./topics.js";

const pageMax = 1000;
const cleanupDefault = 1000;
const cleanupMax = 10_000;
const endedStates = ["completed", "dead", "cancelled"];
const allStates = [
  ...endedStates,
  "pending",
  "scheduled",
  "retrying",
  "active",
  "held",
  "waiting",
  "rolling_back",
  "parked",
];

/** Returns the administrative methods. They act only within the caller's tenant. */
export const operationService = (deps: CodeqDeps): ServiceImpl<typeof OperationService> => {
  const jobs = new TenantJobs(deps);
  return {
    ...topicMethods(deps),
    listQueues(_request, context) {
      const call = callOf(context);
      const reads = readsOf(deps, call);
      const { tenant } = codeqCaller(call);
      const queues: Record<string, bigint> = {};
      for (const queue of reads.eachQueue()) {
        const prefix = `codeq:q:${queue.name}${tenant === "" ? "" : `:${tenant}`}`;
        const places = Object.entries(countsOf(queue)).filter(([place]) => place !== "ready");
        const ready = (reads.pendingByPriority(queue.name) ?? []).map(
          (n, i) => [`pending:${convertPriority(i)}`, n] as const,
        );
        for (const [place, count] of [...ready, ...places]) {
          const short = place === "inProgress" ? "inprog" : place;
          if (count > 0) queues[`${prefix}:${short}`] = BigInt(count);
        }
      }
      return { queues };
    },
    getQueue({ command }, context) {
      if (command.trim() === "") throw invalidRequest("command is required");
      const queues = [...readsOf(deps, callOf(context)).eachQueue()];
      const wanted = queueOf(command);
      const found = queues.find(({ name }) => name === wanted);
      if (found === undefined) return { command };
      const { ready, delayed, inProgress, dlq } = countsOf(found);
      return {
        command,
        ready: BigInt(ready),
        delayed: BigInt(delayed),
        inProgress: BigInt(inProgress),
        dlq: BigInt(dlq),
      };
    },
    async cleanUpTasks({ optionsJson }, context) {
      const { limit, before, includeActive } = cleanupOptions(optionsJson);
      const beforeMs = before === undefined ? deps.nowMs() : Date.parse(before);
      const most = Math.min(limit <= 0 ? cleanupDefault : limit, cleanupMax);
      const states = includeActive ? allStates : endedStates;
      // codeQ's cleanup deletes the tasks whose retention period ends by the time `before`. Corvo selects jobs by their
      // last change, so we subtract the retention period.
      const changedBeforeMs = beforeMs - deletionSettings(deps).retention;
      const deleted = await jobs.deleteBefore(context, { states, beforeMs: changedBeforeMs, most });
      return { deleted, before: wholeSeconds(beforeMs), limit };
    },
    async listDeadLetters({ command, limit }, context) {
      const call = callOf(context);
      const { tenant } = codeqCaller(call);
      const found = await jobs.deadLetters(context, command, limit);
      const tasks = [];
      let chars = 0;
      // A job's payload and error can be large, and the search above does not limit their size. We therefore load
      // the jobs one at a time, and stop when the response is full.
      for (const { id } of found) {
        const job = await findWholeJob(deps, call, id);
        if (job === undefined) continue;
        const task = taskMessage(job, tenant);
        tasks.push(task);
        chars += task.payload.length + task.error.length + task.traceState.length + task.webhook.length;
        if (chars >= pageCharsMax) break;
      }
      return { tasks };
    },
    async replayDeadLetters({ command, limit }, context) {
      const found = await jobs.deadLetters(context, command, limit);
      return { replayed: await jobs.each(callOf(context), found, Verb.RETRY) };
    },
    async purgeDeadLetters({ command, limit }, context) {
      const found = await jobs.deadLetters(context, command, limit);
      return { deleted: await jobs.each(callOf(context), found, Verb.DELETE) };
    },
    getRaftStatus() {
      const { shards } = deps;
      const groups = shards.map((shard, shardIdx) => {
        const isLeader = shard.facts().role === "leader";
        const rows = nodeRows(deps, isLeader ? "Leader" : "Follower");
        const self = rows.find((row) => row.self);
        const leader = isLeader ? self : rows.find(({ id }) => id === shard.membership?.leader?.name);
        const { id: leaderId, address: leaderAddr, clientUrl: leaderHttpAddr } = leader ?? {};
        const own = { shardIdx, isLeader, selfId: self?.id, selfAddr: self?.address };
        return { ...own, leaderId, leaderAddr, leaderHttpAddr, hasLeader: leader !== undefined };
      });
      return { enabled: deps.membership !== undefined, numGroups: shards.length, groups };
    },
  };
};

interface CleanupOptions {
  limit: number;
  before: string | undefined;
  includeActive: boolean;
}

const cleanupOptionsCharsMax = 64 * 1024;

/** Parses the options of a cleanup. JSON that is not an object counts as `{}`. */
function cleanupOptions(json: string): CleanupOptions {
  if (json.length > cleanupOptionsCharsMax || jsonExcess(Buffer.from(json)))
    throw invalidRequest("invalid body: too large");
  const given = Object(JSON.parse(json === "" ? "{}" : json)) as Record<string, unknown>;
  const { limit, before, includeActive } = given;
  if (before !== undefined && before !== "" && (typeof before !== "string" || parseTime(before) === undefined))
    throw invalidRequest("invalid 'before' (use RFC3339)");
  return {
    limit: Number.isInteger(limit) ? Math.max(-1, Math.min(limit as number, 2 ** 31 - 1)) : 0,
    before: typeof before === "string" && before !== "" ? before : undefined,
    includeActive: includeActive === true,
  };
}

/**
 * The size limit, in characters, for a response that lists dead letters. The task that reaches the limit is the last
 * one included.
 */
const pageCharsMax = 4 * 1024 * 1024;

/** Finds the caller's jobs in the search index, and retries or deletes them with one Raft command per job. */
class TenantJobs {
  private readonly search;

  constructor(private readonly deps: CodeqDeps) {
    this.search = deps.search.searchJobs;
  }

  /**
   * The latest applied Raft log index. Searches wait until the search index has caught up to it, so that they do not
   * miss jobs that have just finished.
   */
  private get now(): bigint {
    return BigInt(this.deps.replica.engine.appliedIndex);
  }

  async deadLetters(context: HandlerContext, command: string, limit: number): Promise<JobSummary[]> {
    const most = limit >= 1 && limit <= pageMax ? limit : 100;
    const request = create(SearchJobsRequestSchema, {
      queue: queueOf(command),
      state: ["dead"],
      limit: most,
      minIndex: this.now,
    });
    return ((await this.search(request, context)) as SearchJobsResponse).jobs;
  }

  /** Deletes jobs whose last change was at or before `beforeMs`, oldest first. Returns how many it deleted. */
  async deleteBefore(
    context: HandlerContext,
    { states, beforeMs, most }: { states: string[]; beforeMs: number; most: number },
  ): Promise<number> {
    let deleted = 0;
    let cursor = "";
    do {
      const request = create(SearchJobsRequestSchema, {
        state: states,
        createdBefore: timestamp(beforeMs + 1),
        sort: "created_at",
        order: "asc",
        limit: pageMax,
        cursor,
        minIndex: this.now,
      });
      const page = (await this.search(request, context)) as SearchJobsResponse;
      const old = page.jobs.filter((job) => lastChangeMs(job) <= beforeMs).slice(0, most - deleted);
      deleted += await this.each(callOf(context), old, Verb.DELETE);
      cursor = page.cursor;
    } while (cursor !== "" && deleted < most);
    return deleted;
  }

  /**
   * Retries or deletes each job, and returns how many were changed. Jobs that are gone or in another state by now are
   * skipped.
   */
  async each(call: Call, jobs: readonly JobSummary[], verb: Verb.RETRY | Verb.DELETE): Promise<number> {
    const done = jobs.map(async ({ id }) => {
      try {
        // With `ifState`, the job is retried only if it is still dead. A concurrent request may have retried it since
        // it was listed.
        const request =
          verb === Verb.RETRY
            ? encode(RetryJobRequestSchema, { jobId: id, ifState: ["dead"] })
            : encode(DeleteJobRequestSchema, { jobId: id });
        await executeOwn(this.deps, call, verb, request);
      } catch (cause) {
        if (cause instanceof RpcError && (cause.reason === "NOT_FOUND" || cause.reason === "WRONG_STATE")) return false;
        throw cause;
      }
      if (verb === Verb.DELETE) await deleteArtifacts(this.deps.artifactSpace.directory, taskIdOf(id));
      return true;
    });
    // Even if one command fails, the response waits until all of them have finished.
    await Promise.allSettled(done);
    return (await Promise.all(done)).filter(Boolean).length;
  }
}

function lastChangeMs({ createdAt, startedAt, completedAt, failedAt }: JobSummary): number {
  const times = [createdAt, startedAt, completedAt, failedAt].map((at) =>
    at === undefined ? 0 : Number(at.seconds) * 1000 + at.nanos / 1e6,
  );
  return Math.max(...times);
}
