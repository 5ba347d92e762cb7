import { putBytes, putRange, putUint32, putUint64, type Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { JobDocumentReader, JobDocumentTag } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import type { State } from "./state.js";

/**
 * Data in a job's document apart from JSON texts and failures: progress of an agent job, costs, revisions. Read them
 * with `factsOf`, change them, and pass them to an edit, which replaces the old ones.
 */
export class JobFacts {
  /** Current iteration of an agent job, from 1. */
  iteration = 1;
  /** Cost reported by acks of an agent job, in billionths of a dollar. */
  agentCostNanos = 0;
  /** Total reported cost, in billionths of a dollar. */
  costNanos = 0;
  attemptsBefore = 0;
  iterationsKept = 0;
  iterationsTotal = 0;
  iterationBytes = 0;
  /** Serving time. 0: none. */
  iterationEndsMs = 0;
  /** Empty: none. */
  note: Uint8Array = nothing;
  revisions = 0;
  /** A `BudgetHold`. 0: no budget holds it. */
  budgetHold = 0;
  /** 1: a lease was taken from a worker that may still be running. */
  leaseLost = 0;
  /** How often workers have released the job. */
  releases = 0;
  /** Of the last release, or of the worker that cancelled it. Empty: none. */
  releaseReason: Uint8Array = nothing;
  /** Since when it is held. 0: it is not. */
  heldAtMs = 0;
}

/** Why a budget holds a job. */
export const BudgetHold = {
  /** A daily limit is reached, or the average cost of the queue is too high. */
  spent: 1,
  /** The job itself costs too much. */
  perJob: 2,
} as const;

const nothing = new Uint8Array(0);
const reader = new JobDocumentReader();

/** Reads the facts of a live job into `into`. */
export function factsOf(s: State, row: number, into: JobFacts): JobFacts {
  const address = s.jobs.document(row);
  if (address === 0) return factsIn(nothing, 0, 0, into);
  const start = s.arena.start(address);
  return factsIn(s.arena.memory(address), start, start + s.arena.length(address), into);
}

/** Reads the facts of the JobDocument in `buf[start, end)` into `into`. */
export function factsIn(buf: Uint8Array, start: number, end: number, into: JobFacts): JobFacts {
  const d = reader.read(buf, start, end);
  into.iteration = Math.max(1, d.iteration);
  into.agentCostNanos = d.agentCostNanos;
  into.costNanos = d.costNanos;
  into.attemptsBefore = d.attemptsBefore;
  into.iterationsKept = d.iterationsKept;
  into.iterationsTotal = d.iterationsTotal;
  into.iterationBytes = d.iterationBytes;
  into.iterationEndsMs = d.iterationEndsMs;
  into.note = copyOf(buf, d.revisionNoteStart, d.revisionNoteEnd);
  into.revisions = d.revisions;
  into.budgetHold = d.budgetHold;
  into.leaseLost = d.leaseLost;
  into.releases = d.releases;
  into.releaseReason = copyOf(buf, d.releaseReasonStart, d.releaseReasonEnd);
  into.heldAtMs = d.heldAtMs;
  return into;
}

function copyOf(buf: Uint8Array, start: number, end: number): Uint8Array {
  return end === start ? nothing : buf.slice(start, end);
}

export function writeFacts(w: Writer, f: JobFacts): void {
  if (f.iteration > 1) putUint32(w, JobDocumentTag.iteration, f.iteration);
  if (f.agentCostNanos !== 0) putUint64(w, JobDocumentTag.agentCostNanos, f.agentCostNanos);
  if (f.costNanos !== 0) putUint64(w, JobDocumentTag.costNanos, f.costNanos);
  if (f.attemptsBefore !== 0) putUint32(w, JobDocumentTag.attemptsBefore, f.attemptsBefore);
  if (f.iterationsKept !== 0) putUint32(w, JobDocumentTag.iterationsKept, f.iterationsKept);
  if (f.iterationsTotal !== 0) putUint32(w, JobDocumentTag.iterationsTotal, f.iterationsTotal);
  if (f.iterationBytes !== 0) putUint32(w, JobDocumentTag.iterationBytes, f.iterationBytes);
  if (f.iterationEndsMs !== 0) putUint64(w, JobDocumentTag.iterationEndsMs, f.iterationEndsMs);
  if (f.note.length !== 0) putBytes(w, JobDocumentTag.revisionNote, f.note);
  if (f.revisions !== 0) putUint32(w, JobDocumentTag.revisions, f.revisions);
  if (f.budgetHold !== 0) putUint32(w, JobDocumentTag.budgetHold, f.budgetHold);
  if (f.leaseLost !== 0) putUint32(w, JobDocumentTag.leaseLost, f.leaseLost);
  if (f.releases !== 0) putUint32(w, JobDocumentTag.releases, f.releases);
  if (f.releaseReason.length !== 0) putBytes(w, JobDocumentTag.releaseReason, f.releaseReason);
  if (f.heldAtMs !== 0) putUint64(w, JobDocumentTag.heldAtMs, f.heldAtMs);
}

/** Copies the facts in `d`, without the reason for a hold if `released`. Most documents have none. */
export function copyFacts(w: Writer, d: JobDocumentReader, released: boolean): void {
  if (d.iteration !== 0) putUint32(w, JobDocumentTag.iteration, d.iteration);
  if (d.agentCostNanos !== 0) putUint64(w, JobDocumentTag.agentCostNanos, d.agentCostNanos);
  if (d.costNanos !== 0) putUint64(w, JobDocumentTag.costNanos, d.costNanos);
  if (d.attemptsBefore !== 0) putUint32(w, JobDocumentTag.attemptsBefore, d.attemptsBefore);
  if (d.iterationsKept !== 0) putUint32(w, JobDocumentTag.iterationsKept, d.iterationsKept);
  if (d.iterationsTotal !== 0) putUint32(w, JobDocumentTag.iterationsTotal, d.iterationsTotal);
  if (d.iterationBytes !== 0) putUint32(w, JobDocumentTag.iterationBytes, d.iterationBytes);
  if (d.iterationEndsMs !== 0) putUint64(w, JobDocumentTag.iterationEndsMs, d.iterationEndsMs);
  if (d.revisionNoteEnd !== 0) putRange(w, JobDocumentTag.revisionNote, d.buf, d.revisionNoteStart, d.revisionNoteEnd);
  if (d.revisions !== 0) putUint32(w, JobDocumentTag.revisions, d.revisions);
  if (d.budgetHold !== 0 && !released) putUint32(w, JobDocumentTag.budgetHold, d.budgetHold);
  if (d.leaseLost !== 0) putUint32(w, JobDocumentTag.leaseLost, d.leaseLost);
  if (d.releases !== 0) putUint32(w, JobDocumentTag.releases, d.releases);
  if (d.releaseReasonEnd !== 0)
    putRange(w, JobDocumentTag.releaseReason, d.buf, d.releaseReasonStart, d.releaseReasonEnd);
  if (d.heldAtMs !== 0 && !released) putUint64(w, JobDocumentTag.heldAtMs, d.heldAtMs);
}
