// `flow.sequence` runs the jobs of a queue that have the same key one at a time, in the order of the log. The first job
// stays first until it finishes or leaves the queue, and the others are parked (see `members.ts`).
//
// The mode of a new job can act on the last job of the sequence, if that job has the same mode: `cancel` cancels it, and
// `replace` and `collect` change its payload instead of adding a job (see `merging.ts`). Jobs that are imported, retried
// or moved are only appended, though `deadlocks` can move a retried job ahead of the jobs that depend on it.

import { RemedyAction } from "@corvo/gen/corvo/v1/explain_pb.js";
import type { SequenceReader } from "@corvo/gen/corvo/v1/flow_fast.js";
import { SequenceMode } from "@corvo/gen/corvo/v1/flow_pb.js";
import { type Hold, HoldKind } from "@corvo/gen/corvo/v1/hold_pb.js";
import { CancelCause } from "@corvo/gen/corvo/v1/job_pb.js";
import type { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { EnqueueRequestSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { commandFlags, quoted, type Refusal, refuse } from "@corvo/protocol";
import { defer } from "../../core/command.js";
import { updateFacts } from "../../core/document.js";
import { defineFeature } from "../../core/feature.js";
import type { Decision } from "../../core/hold-rules.js";
import { resetParking, timesParked } from "../../core/lists.js";
import { hasRecordsFlag } from "../../core/owned-records.js";
import { type ExplainSubject, type Reason, ReasonCode } from "../../core/reasons.js";
import { isVisible, liveJobRow } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { JobState, jobStateNames } from "../../core/tables/job-table.js";
import type { Queue } from "../../core/tables/queues.js";
import type { WaitLink } from "../../core/wait-links.js";
import { requestCancellation } from "../../lifecycle/cancellation.js";
import { textBytes } from "../../lifecycle/fetch.js";
import { explainRevokedLease, revokedLeaseOf } from "../../lifecycle/stopping.js";
import {
  append,
  awaitRevokedLease,
  behindEarlierJob,
  checkSequences,
  continueAfterLease,
  firstMember,
  inSequence,
  lastMember,
  linksAhead,
  type Member,
  memberOf,
  memberTable,
  remove,
  sequenceTable,
} from "./members.js";
import { close, isCollecting, merge, open, willMerge } from "./merging.js";
import { rewriteRefusal } from "./rewrite-limit.js";

export const sequences = defineFeature({
  tables: [sequenceTable, memberTable],
  jobOptions: [EnqueueRequestSchema.field.flow],
  jobFlags: [inSequence],
  parkingCounters: [behindEarlierJob],
  holds: [{ kind: HoldKind.FAILED_SEQUENCE, allowsCancel: true, admitRelease, ended: releaseFailedJob }],
  queries: {
    /** Returns a number that is higher for later jobs of a sequence, or undefined if the job is not waiting in one. */
    sequencePosition(s, _tenant, job: { seq: number }): number | undefined {
      const row = liveJobRow(s, job.seq);
      return row !== -1 && s.jobs.hasFlag(row, inSequence) ? memberOf(s, row).position : undefined;
    },
  },
  hooks: {
    admit(s, r, isUnattended) {
      const options = optionsOf(r); // This throws for malformed bytes before they are stored.
      if (options === undefined || options.mode <= SequenceMode.APPEND || isUnattended || isImport(s)) return undefined;
      return rewriteRefusal(s, r, options);
    },
    willMerge(s, r, queue, inList) {
      const options = optionsOf(r);
      return (options && !isImport(s) && willMerge(s, r, options, queue, inList)) || undefined;
    },
    merge(s, r, queue) {
      const options = optionsOf(r);
      const row =
        options === undefined || options.mode <= SequenceMode.APPEND || isImport(s) ? -1 : merge(s, r, options, queue);
      return row === -1 ? undefined : { seq: s.jobs.seq(row), createdMs: s.jobs.createdMs(row) };
    },
    created: addJob,
    revived(s, row, r, job, queue) {
      const options = optionsOf(r);
      if (options !== undefined) append(s, row, queue, options.keyBytes, options.mode, job.recordsCount > 0);
    },
    needsPayload: (s, row) => isCollecting(memberOf(s, row)) || undefined,
    leased(s, row) {
      const member = memberOf(s, row);
      member.hasStarted = true;
      close(s, member);
    },
    holdFailedJob: (s, row) =>
      storedOptions(s, row).holdOnFailure
        ? { kind: HoldKind.FAILED_SEQUENCE, reason: "the job failed, and its sequence has hold_on_failure" }
        : undefined,
    admitMove(s, row) {
      if (s.jobs.state(row) !== JobState.active) return undefined;
      const message = `Job "${s.jobId(row)}" cannot be moved while it is running, because it belongs to a sequence. Wait until the attempt has finished, or hold the job first.`;
      return refuse("WRONG_STATE", message);
    },
    moving(s, row, target) {
      close(s, memberOf(s, row));
      if (target === s.queueOfJob(row)) return; // The job keeps its place, because the order must not change.
      const { mode } = memberOf(s, row);
      remove(s, row);
      resetParking(s, row, behindEarlierJob);
      append(s, row, target, storedOptions(s, row).keyBytes, mode, s.jobs.hasFlag(row, hasRecordsFlag));
    },
    leaseRevoked: awaitRevokedLease,
    revokedLeaseEnded: continueAfterLease,
    jobEnded: remove,
    listWaits: (s, row, links) => void links.push(...linksAhead(s, memberOf(s, row))),
    explainJob: explainSequence,
    clockStepped(s, ms) {
      for (const member of memberTable.rows(s))
        if (member.dueByMs !== 0) member.dueByMs = Math.max(1, member.dueByMs + ms);
    },
    check: checkSequences,
  },
});

/** Releasing a failed job retries it, so it is rejected if a retry would be. */
function admitRelease(s: State, row: number): Refusal | undefined {
  return s.hooks.admitFailedJob.first(s.jobs.flags(row), s, row);
}

/** Prepares a job that `hold_on_failure` has held to run again. */
function releaseFailedJob(s: State, row: number, _hold: Hold, decision: Decision | undefined): void {
  if (decision === "rejected") return;
  s.hooks.failedJobReleased.each(s.jobs.flags(row), s, row);
  if (decision !== "approved") return;
  updateFacts(s, row, { attemptsBefore: 0 });
  s.jobs.setAttempt(row, 0);
}

/** Reads a request's `flow.sequence`, if it has one. */
function optionsOf({ flow }: EnqueueRequestReader): SequenceReader | undefined {
  return flow.hasSequence ? flow.sequence : undefined;
}

function storedOptions(s: State, row: number): SequenceReader {
  return optionsOf(s.job(row).request)!;
}

/** Returns the links that a job would have to the jobs of its sequence, if it joined that sequence in this queue. */
export function linksAtEndOfSequence(s: State, r: EnqueueRequestReader, queue: Queue): WaitLink[] {
  const options = optionsOf(r);
  const last = options && lastMember(s, queue, options.keyBytes);
  return last === undefined ? [] : linksAhead(s, last, true);
}

function isImport(s: State): boolean {
  return (s.command.flags & commandFlags.imported) !== 0;
}

function addJob(s: State, row: number, r: EnqueueRequestReader, queue: Queue): void {
  const options = optionsOf(r);
  if (options === undefined) return;
  const member = append(s, row, queue, options.keyBytes, options.mode);
  if (member.mode === SequenceMode.APPEND || isImport(s)) return;
  const previous = member.prev === 0 ? undefined : memberTable.bySerial(s, member.prev);
  if (member.mode !== SequenceMode.CANCEL) open(s, row, r, options, member, previous);
  else if (previous?.mode === SequenceMode.CANCEL) cancelReplacedJob(s, previous, row);
}

/**
 * Cancels a job at the end of the command. Until then the command may still need the job: a later item of a list can
 * depend on it, and a step that adds its own successor still has to complete it. A child that would have deadlocked is
 * cancelled by then, and replaces nothing.
 */
function cancelReplacedJob(s: State, { seq, namespace }: Member, newRow: number): void {
  const [newId, newSeq] = [s.jobId(newRow), s.jobs.seq(newRow)];
  const run = (): void => {
    const row = liveJobRow(s, seq);
    if (row !== -1 && isVisible(s, row) && liveJobRow(s, newSeq) !== -1)
      requestCancellation(s, row, { cause: CancelCause.REPLACED, reason: `replaced by ${newId}` });
  };
  defer(s, { namespace, bytes: textBytes(s, liveJobRow(s, seq)), run });
}

function explainSequence({ s, row }: ExplainSubject, reasons: Reason[]): void {
  if (timesParked(s, row, behindEarlierJob) === 0) return;
  const code = ReasonCode.sequence;
  const key = storedOptions(s, row).key;
  const member = memberOf(s, row);
  if (member.prev === 0) {
    const lease = revokedLeaseOf(s, sequenceTable.bySerial(s, member.sequence)!.revokedSeq)!;
    const whose = `The previous job of the sequence ${quoted(key)}`;
    if (lease.seq !== member.seq) reasons.push({ ...explainRevokedLease(s, lease, whose), key });
    return;
  }
  const first = liveJobRow(s, firstMember(s, member).seq);
  if (!isVisible(s, first)) {
    const message = `The job is waiting until the cleared jobs of the sequence ${quoted(key)} have been removed.`;
    return void reasons.push({ code, key, message });
  }
  const id = s.jobId(first);
  const state = s.jobs.state(first);
  const name = jobStateNames[state];
  reasons.push({
    code,
    key,
    message: `The job is waiting for the earlier jobs of the sequence ${quoted(key)}. The first is job ${id}, which is ${name}.`,
    jobIds: [id],
    name,
    // Nobody should approve the first job without seeing why it is held.
    remedy: state === JobState.held ? { action: RemedyAction.EXPLAIN, jobId: id } : undefined,
  });
}
