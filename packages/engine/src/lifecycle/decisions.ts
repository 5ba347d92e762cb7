// The commands with which people hold, approve, reject and revise jobs. Each decision applies to one hold. A request
// that does not name the hold, as in Corvo 0.3, means the job's first hold, unless its kind needs an ID.

import { type Hold, HoldKind } from "@corvo/gen/corvo/v1/hold_pb.js";
import { ApproveJobRequestReader, RejectJobRequestReader } from "@corvo/gen/corvo/v1/job_fast.js";
import { ApproveJobResponseSchema, RejectJobResponseSchema } from "@corvo/gen/corvo/v1/job_pb.js";
import { FailureReason, StopCause } from "@corvo/gen/corvo/v1/worker_pb.js";
import { isRefusal, quoted, type Refusal, refuse, Verb } from "@corvo/protocol";
import { type Command, respondWithStatus } from "../core/command.js";
import { changeDocument, DocumentEdit, editWithCheckpoint } from "../core/document.js";
import { rawCommand, respond } from "../core/feature.js";
import type { Decision, HoldRules } from "../core/hold-rules.js";
import { noteBytesMax } from "../core/limits.js";
import { replacePayload } from "../core/memory.js";
import type { State } from "../core/state.js";
import { textOf, truncateText } from "../core/tables/bytes.js";
import { EventType } from "../core/tables/event-types.js";
import { eventReasonBytesMax } from "../core/tables/events.js";
import { JobState, jobStateNames } from "../core/tables/job-table.js";
import { endJob, settledState } from "./finish.js";
import { addHold, continueAfterHold, eventDataOf, holdJob, holdsOf, removeHold, renewHolds, rulesOf } from "./holds.js";
import { findExpectedJob, findTargetJob, jobNotFound, type TargetJob } from "./job-commands.js";
import { revokeLease } from "./stopping.js";
import { isWorkflow } from "./suspension.js";

/** The kinds of hold that belong to no feature. */
export const lifecycleHolds: HoldRules[] = [HoldKind.OPERATOR, HoldKind.REJECTED, HoldKind.IMPORTED].map((kind) => ({
  kind,
  needsDecision: true,
}));

type DecisionRequest = ApproveJobRequestReader | RejectJobRequestReader;

export const decisionCommands = [
  rawCommand(Verb.HOLD, holdForOperator),
  rawCommand(Verb.APPROVE, (s, c) => decide(s, c, c.read(new ApproveJobRequestReader()), "approved")),
  rawCommand(Verb.REJECT, (s, c) => {
    const r = c.read(new RejectJobRequestReader());
    return decide(s, c, r, r.revise ? "revised" : "rejected");
  }),
];

/** Holds a job that does not need a decision yet. It may have other holds, such as a budget's. */
function holdForOperator(s: State, c: Command): Refusal | undefined {
  const job = findExpectedJob(s, c, "held");
  if (isRefusal(job)) return job;
  const { row } = job;
  if (row < 0 || holdsOf(s, row).some((hold) => rulesOf(s, hold).needsDecision)) return cannotBe(job, "held");
  revokeLease(s, row, StopCause.HELD);
  // A bulk action gives its note to every job, so a hold keeps only as much of it as an event does.
  const note = truncateText(c.bulkNote ?? job.request.noteBytes, eventReasonBytesMax);
  const origin = s.level >= 2 ? { actor: s.events.actor, reason: textOf(note) } : {};
  holdJob(s, row, { kind: HoldKind.OPERATOR, ...origin });
  s.events.setReason(job.request.noteBytes);
  if (s.needsResponse) respondWithStatus(s.out, "held");
  return undefined;
}

function decide(s: State, c: Command, r: DecisionRequest, decision: Decision): Refusal | undefined {
  const job = findTargetJob(s, c);
  if (isRefusal(job)) return job;
  const hold = findDecidedHold(s, job, r.holdId, decision);
  if (isRefusal(hold)) return hold;
  const { row } = job;
  if (decision !== "approved" && s.job(row).document.ending === JobState.completed) {
    const message = `Job "${job.id}" cannot be ${decision}, because its handler has succeeded and it only waits for its children. Approve it, or cancel it with "force" (--force).`;
    return refuse("WRONG_STATE", message);
  }
  const note = truncateText(r.noteBytes, noteBytesMax).slice();
  const { answer } = rulesOf(s, hold);
  let refusal: Refusal | undefined;
  if (decision === "revised") refusal = revise(s, row, hold, note, r as RejectJobRequestReader);
  else if (answer !== undefined) refusal = answer(s, row, hold, decision === "approved", note);
  else if (decision === "approved") refusal = approve(s, row, hold, note);
  else reject(s, row, hold, note);
  if (refusal !== undefined || !s.needsResponse) return refusal;
  respond(s, decision === "approved" ? ApproveJobResponseSchema : RejectJobResponseSchema, {
    status: settledState(s, row, JobState.dead),
    decision: describeDecision(s, decision, hold),
  });
  return undefined;
}

/** Returns the hold or the open question that a request means. `id` is empty if the request names none. */
function findDecidedHold(s: State, job: TargetJob, id: string, decision: Decision): Hold | Refusal {
  if (id !== "" && job.state !== 0)
    return (job.row < 0 ? undefined : findHold(s, job.row, id)) ?? staleHold(job.id, id);
  const [first] = job.row < 0 ? [] : holdsOf(s, job.row);
  if (first === undefined) return decision === "revised" ? notHeld(job) : cannotBe(job, decision);
  if (!rulesOf(s, first).needsIdFor?.includes(decision)) return first;
  const message = `Job "${job.id}" is held by a ${eventDataOf(first).kind} in step ${quoted(first.step)}, so your decision must name that hold. Review the job's "holds", and send the hold's ID as "hold_id".`;
  return refuse("WRONG_STATE", message, { field: "hold_id" });
}

function findHold(s: State, row: number, id: string): Hold | undefined {
  let hold = holdsOf(s, row).find((one) => one.id === id);
  for (const { find } of s.registry.holdRules.values()) hold ??= find?.(s, row, id);
  return hold;
}

export function staleHold(jobId: string, holdId: string): Refusal {
  const message = `Your decision is out of date, because job "${jobId}" does not have the hold ${quoted(holdId)}. Someone may have decided already, a question may have timed out, or the job may have changed. Review the job again.`;
  return refuse("STALE_HOLD", message, { field: "hold_id" });
}

/** Clients of Corvo 0.3 expect one text for a missing job and a wrong state. */
function cannotBe(job: TargetJob, done: string): Refusal {
  const message = `job "${job.id}" not found or cannot be ${done} from current state`;
  return refuse(job.state === 0 ? "NOT_FOUND" : "WRONG_STATE", message);
}

function notHeld(job: TargetJob): Refusal {
  if (job.state === 0) return jobNotFound(job);
  const message = `Job "${job.id}" is ${jobStateNames[job.state]}. Only a held job can be sent back for revision.`;
  return refuse("WRONG_STATE", message);
}

/** The audit log outlives the job, so this leaves out the texts that may contain a customer's data. */
function describeDecision(s: State, decision: Decision, hold: Hold): string {
  const { id, step, policy, amountUsd } = hold;
  const details = [
    `kind ${eventDataOf(hold).kind}`,
    s.level < 2 && step && `step ${quoted(step)}`, // A step's name can contain such data too.
    policy && `policy ${quoted(policy)}`,
  ];
  return `${decision} ${id} (${[...details, amountUsd && `$${amountUsd}`].filter(Boolean).join(", ")})`;
}

export function announceDecision(s: State, row: number, hold: Hold, decision: Decision, note: Uint8Array): void {
  s.emitJobEvent(EventType[decision], row);
  s.events.setReason(s.command.bulkNote ?? note);
  s.setEventData(eventDataOf(hold));
}

function approve(s: State, row: number, hold: Hold, note: Uint8Array): Refusal | undefined {
  const refusal = rulesOf(s, hold).admitRelease?.(s, row, hold, "approved");
  if (refusal !== undefined) return refusal;
  removeHold(s, row, hold, "approved");
  announceDecision(s, row, hold, "approved", note);
  continueAfterHold(s, row);
  return undefined;
}

/** Makes a job dead. The rejection stays with it as a hold, so that a retry cannot undo it. */
function reject(s: State, row: number, hold: Hold, note: Uint8Array): void {
  if (hold.kind !== HoldKind.REJECTED) {
    removeHold(s, row, hold, "rejected");
    const reason = `a reviewer has rejected the job${hold.reason && ` (${hold.reason})`}`;
    addHold(s, row, { kind: HoldKind.REJECTED, reason });
  }
  announceDecision(s, row, hold, "rejected", note);
  const change = new DocumentEdit();
  if (note.length > 0) change.setFacts({ revisionNote: note });
  change.reason = FailureReason.REJECTED;
  s.jobs.touch(row);
  s.jobs.setFailedMs(row, s.logTimeMs);
  endJob(s, row, { state: JobState.dead, change });
}

/** Ends a hold by changing its job, and gives the job all its attempts back. */
function revise(s: State, row: number, hold: Hold, note: Uint8Array, r: RejectJobRequestReader): Refusal | undefined {
  const { jobs } = s;
  const refusal = revisionRefusal(s, row, hold, note, r);
  if (refusal !== undefined) return refusal;
  jobs.touch(row);
  const change = editWithCheckpoint(r);
  const revisions = s.job(row).document.revisions + 1;
  change.setFacts({ revisionNote: note, revisions, approvedNanos: 0, attemptsBefore: jobs.attempt(row) });
  changeDocument(s, row, change);
  if (r.hasPayloadJson) replacePayload(s, row, r.payloadJsonBytes);
  removeHold(s, row, hold, "revised");
  renewHolds(s, row);
  announceDecision(s, row, hold, "revised", note);
  continueAfterHold(s, row);
  return undefined;
}

function revisionRefusal(
  s: State,
  row: number,
  hold: Hold,
  note: Uint8Array,
  r: RejectJobRequestReader,
): Refusal | undefined {
  const { answer, admitRelease } = rulesOf(s, hold);
  if (answer !== undefined) {
    const message = `Job "${s.jobId(row)}" is waiting for an answer, so it cannot be sent back for revision. Reject its question with a note instead, or hold the job first.`;
    return refuse("WRONG_STATE", message);
  }
  if (r.hasPayloadJson && isWorkflow(s, row)) {
    const message = `The payload of job "${s.jobId(row)}" cannot change, because its steps have acted on it. Reject the job, and enqueue a new one.`;
    return refuse("WRONG_STATE", message, { field: "payload_json" });
  }
  if (!r.hasPayloadJson && !r.hasCheckpointJson && note.length === 0) {
    const message = "To send a job back for revision, include a new payload, a new checkpoint or a note.";
    return refuse("REQUIRED", message, { field: "revise" });
  }
  return admitRelease?.(s, row, hold, "revised");
}
