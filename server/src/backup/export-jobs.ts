// Exports the jobs and queues of a namespace as JSON.

import type { ArchivePlace, QueriedJob, QueueRecord, Reads } from "@corvo/engine";
import { agentOf, baseDelayMs, copiedOptionsToJson, jobStateNames, maxDelayMs, ValueUnreadable } from "@corvo/engine";
import { ArchivedJobReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { AdminService } from "@corvo/gen/corvo/v1/admin_pb.js";
import { decodeUtf8, jobIdSequences, jsonMember } from "@corvo/protocol";
import { formats } from "@corvo/protocol/formats";
import { ArchiveDamaged, type DamagedRange } from "@corvo/storage";
import { defaultNamespace, Principal } from "../auth/principal.js";
import { forbidden } from "../auth/refusals.js";
import { assertCaller, type Caller, callerFacts, chosenNamespace } from "../rpc/admin-caller.js";
import { withWarmValues } from "../rpc/find-job.js";
import type { Shard } from "../shards/shard.js";
import { timeMsMax } from "../util/messages.js";
import type { BackupDeps } from "./deps.js";
import { SequenceSet } from "./sequence-set.js";

const pieceBytes = 128 * 1024;
const sliceJobs = 500;
/**
 * The maximum number of passes that an export makes over all jobs. Another pass is needed when jobs finish during the
 * export, because they may have created follow-up jobs.
 */
const roundsMax = 5;
const archiveStart = { segment: 0, offset: 0 };

/**
 * Streams a namespace's jobs and queues in the format of Corvo 0.3, with the unfinished jobs first:
 * `{"namespace","created_at","jobs":[…],"queues":[…],"meta":{"format":1}}`.
 *
 * The export is not a consistent snapshot. A job that changes state during the export appears once, in one of its
 * states. A job whose retention period expires may be missing, because a slow reader must not keep old files from being
 * deleted.
 *
 * A job that finishes can create new jobs, such as the next step of a chain, in rows that the export has already
 * passed. The export then makes another pass over all jobs. `meta` has `"incomplete":true` if that still happens after
 * `roundsMax` passes, or if damaged jobs were left out.
 */
export async function* exportJobs(context: BackupDeps, asked: string, caller: Caller): AsyncGenerator<Uint8Array> {
  const namespace = asked || chosenNamespace(caller) || defaultNamespace;
  const who = caller.principal instanceof Principal ? caller.principal : undefined;
  if (who !== undefined && !who.overAll && namespace !== who.namespace)
    throw forbidden(`You only have access to the namespace ${who.namespace}.`);
  const owner = { flags: 0, namespace: namespace === defaultNamespace ? "" : namespace };
  // Server-wide admins are exempt from the limit on concurrent exports, so that other callers' exports cannot prevent
  // an admin from saving the data.
  const leave = who?.overAll ? undefined : context.open.exports.enter(caller);
  context.log.info("export started", { ...callerFacts(caller), namespace });
  const pause = async (): Promise<void> => {
    await context.readTurns.next(caller);
    assertCaller(context, caller, AdminService.method.exportJobs);
  };
  try {
    const parts = [
      `{"namespace":${JSON.stringify(namespace)},"created_at":${JSON.stringify(goTime(context.clock.nowMs()))},"jobs":[`,
    ];
    let bytes = 0;
    let first = true;
    const seen = new SequenceSet();
    const shard = context.shards[context.namespaces.shardOf(namespace) ?? 0];
    const reads = shard.replica.engine.reads(owner);
    let hasDamage = false;
    const logOmission = shard.archiveHealth.omissionLogger();
    const onDamaged = (range: DamagedRange): void => {
      hasDamage ||= !reads.wasDeleted(range.seq);
      logOmission(range);
    };
    const leaveOut = (job: QueriedJob, damage: string): void => {
      hasDamage = true;
      context.log.warn("the export leaves out a damaged job", { job_id: job.id, damage });
    };
    const add = (job: QueriedJob): void => {
      let text: string;
      try {
        text = jobText(job, reads);
      } catch (error) {
        const { cause } = error as Error;
        if (!(cause instanceof ValueUnreadable && cause.cause instanceof ArchiveDamaged)) throw error;
        return leaveOut(job, cause.message);
      }
      if (job.unreadable !== undefined) return leaveOut(job, job.unreadable);
      parts.push(first ? text : `,${text}`);
      first = false;
      bytes += text.length;
    };
    const take = (): Uint8Array => {
      bytes = 0;
      return Buffer.from(parts.splice(0).join(""));
    };
    let isComplete = false;
    let unread = archiveStart;
    for (let round = 0; round < roundsMax && !isComplete; round++) {
      // A job that finishes can create new jobs, such as the next job in its chain, and the scan below could miss
      // those. Remember where the archive of finished jobs ends now, so that we can tell which jobs finish during this
      // scan.
      const end = reads.archiveEnd;
      isComplete = true;
      for (let row: number | undefined = 0; row !== undefined;) {
        const start: number = row;
        const slice = await withWarmValues(
          shard,
          () => reads.liveFrom(start, sliceJobs),
          ({ jobs }) => jobs.flatMap(({ values }) => values),
        );
        for (const job of slice.jobs) if (seen.add(job.seq)) add(job);
        row = slice.next;
        if (bytes > pieceBytes) yield take();
        await pause();
      }
      const from = unread;
      unread = reads.archiveEnd;
      for await (const { job, place } of archivedJobs(shard, from, reads, seen, pause, onDamaged)) {
        add(job);
        // A job that finished during this pass may have created follow-up jobs, so the export needs another pass. Jobs
        // that were enqueued after the export began are exempt, because their follow-up jobs need not be exported.
        // After the first pass, any newly seen job with no chain, parent or batch is such a job.
        if (!isBefore(place, end) && (round === 0 || hasRelations(job))) isComplete = false;
        if (bytes > pieceBytes) yield take();
      }
    }
    parts.push('],"queues":[');
    let queues = 0;
    for (const queue of reads.eachQueue()) {
      parts.push(queues === 0 ? queueText(queue) : `,${queueText(queue)}`);
      if (++queues % sliceJobs !== 0) continue;
      yield take();
      await pause();
    }
    await shard.archiveHealth.whenNamed();
    const patterns = reads.pausedPatterns();
    parts.push(patterns.length === 0 ? "]" : `],"paused_patterns":${JSON.stringify(patterns)}`);
    parts.push(`,"meta":{"format":${formats.export}${isComplete && !hasDamage ? "" : ',"incomplete":true'}}}\n`);
    yield take();
  } finally {
    leave?.();
  }
}

const isBefore = (a: ArchivePlace, b: ArchivePlace): boolean => (a.segment - b.segment || a.offset - b.offset) < 0;

const hasRelations = ({ request }: QueriedJob): boolean =>
  request.hasChainId || request.hasParentId || request.hasBatchId;

/**
 * Yields the finished jobs that are stored on disk from position `start` onward. It skips the jobs in `seen`, and adds
 * each yielded job to `seen`. If a job was retried after its record was written, the job's current state is yielded
 * instead of the outdated record.
 */
async function* archivedJobs(
  shard: Shard,
  start: ArchivePlace,
  reads: Pick<Reads, "archiveEnd" | "readArchived" | "findLive">,
  seen: SequenceSet,
  pause: () => unknown,
  onDamaged: (range: DamagedRange) => void,
): AsyncGenerator<{ job: QueriedJob; place: ArchivePlace }> {
  let read = 0;
  let from = start;
  let wanted: SequenceSet | undefined;
  do {
    const to = reads.archiveEnd;
    let missing: SequenceSet | undefined;
    for await (const item of shard.reader.records(to, { from })) {
      if ("skipTo" in item && item.lost?.isValue === false) onDamaged(item.lost);
      if ("skipTo" in item || item.isValue) continue;
      const { bytes, place } = item;
      if (++read % sliceJobs === 0) await pause();
      const { seq, createdMs } = new ArchivedJobReader().read(bytes);
      if (seen.has(seq) || wanted?.has(seq) === false) continue;
      const current = () =>
        reads.readArchived(bytes, place) ?? reads.findLive({ createdMs, seq40: seq % jobIdSequences });
      const job = await withWarmValues(shard, current, (found) => found?.values ?? []);
      if (job === undefined) (missing ??= new SequenceSet()).add(seq);
      else if (seen.add(seq)) yield { job, place };
    }
    from = to;
    wanted = missing;
  } while (wanted !== undefined);
}

function jobText(job: QueriedJob, reads: Reads): string {
  const { request, document } = job;
  const hold = job.holds.at(0);
  const agent = agentOf(job);
  const facts = {
    id: job.id,
    queue: job.queue,
    state: jobStateNames[job.state],
    priority: job.priority,
    attempt: job.attempt,
    // An import must leave to the worker's definition what the producer has left to it.
    max_retries: request.hasMaxRetries ? request.maxRetries : undefined,
    retry_backoff: request.retryBackoff || undefined,
    retry_base_delay_ms: request.retryBaseDelayMs > 0 || request.hasRetryBaseDelay ? baseDelayMs(request) : undefined,
    retry_max_delay_ms: request.retryMaxDelayMs > 0 || request.hasRetryMaxDelay ? maxDelayMs(request) : undefined,
    unique_key: request.uniqueKey || undefined,
    idempotency_key: request.idempotencyKey || undefined,
    stable_key: request.stableKey || undefined,
    parent_id: request.parentId || undefined,
    batch_id: request.batchId || undefined,
    chain_id: job.chainId || undefined,
    chain_step: request.hasChainStep || request.hasChainId ? request.chainStep : undefined,
    unmet_dependencies: unmetDependencies(job, reads),
    sequence_position: reads.sequencePosition(job),
    hold_reason: hold && (hold.reason || "the job was held when it was exported"),
    // These four fields tell an import that the job must not run again as a plain job.
    step_count: job.stepCount || undefined,
    parent_step: document.parentStepText || undefined,
    workflow: reads.usesWorkflow(job) || undefined,
    inherits_cost_limit: reads.inheritsCostLimit(job) || undefined,
    ...copiedOptionsToJson(request.encoded),
    agent: agent && {
      max_iterations: agent.maxIterations,
      max_cost_usd: agent.maxCostUsd,
      iteration_timeout: agent.iterationTimeout,
      iteration: agent.iteration,
    },
    created_at: time(job.createdMs),
    scheduled_at: time(job.scheduledMs),
    expire_at: time(job.expireMs),
    started_at: time(job.startedMs),
    completed_at: time(job.completedMs),
    failed_at: time(job.failedMs),
    cancelled_at: time(job.cancelledMs),
  };
  const documents = [
    jsonMember("payload", decodeUtf8(job.payload)),
    jsonMember("tags", request.tagsJson),
    jsonMember("checkpoint", decodeUtf8(job.checkpoint)),
    jsonMember("result", decodeUtf8(job.result)),
    jsonMember("chain_config", job.chainConfigJson),
  ];
  return `${JSON.stringify(facts).slice(0, -1)},${documents.join()}}`;
}

/**
 * Returns the IDs of the dependencies that a job is still waiting for. Returns undefined if the job never had
 * dependencies, or if it has finished, because that information is then no longer kept.
 */
function unmetDependencies(job: QueriedJob, reads: Pick<Reads, "stillWaits">): string[] | undefined {
  if (job.request.dependsOnCount === 0 || job.endedIndex !== 0) return undefined;
  return job.waits === 0 ? [] : job.request.dependsOn.filter((id) => reads.stillWaits(job, id));
}

function queueText(queue: QueueRecord): string {
  return JSON.stringify({
    name: queue.name,
    paused: queue.pausedByName ?? queue.paused,
    max_concurrency: queue.maxConcurrency || null,
    rate_limit: queue.rateLimit || null,
    rate_window_ms: queue.rateLimit ? queue.rateWindowMs : null,
    created_at: time(queue.createdMs),
  });
}

function time(ms: number): string | undefined {
  return ms === 0 ? undefined : goTime(ms);
}

/** Formats a time as the REST API does, in RFC 3339 without trailing zeros in the fraction. */
function goTime(ms: number): string {
  return new Date(Math.min(ms, timeMsMax)).toISOString().replace(/\.?0+Z$/, "Z");
}
