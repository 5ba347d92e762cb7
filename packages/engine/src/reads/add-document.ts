import { JobDocumentReader, JobFailureReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { JobArtifactReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { usdOf } from "../budget/money.js";
import { textOf } from "../state/command.js";
import type { JobRecord } from "./records.js";

const document = new JobDocumentReader();
const failure = new JobFailureReader();
const artifact = new JobArtifactReader();

/** Adds what the document of a job says to its record. */
export function addDocument(record: JobRecord, source: Uint8Array): void {
  const d = document.read(source, 0, source.length);
  if (d.checkpointJsonEnd > 0) record.checkpoint = source.subarray(d.checkpointJsonStart, d.checkpointJsonEnd);
  record.progress = source.subarray(d.progressJsonStart, d.progressJsonEnd);
  record.result = source.subarray(d.resultJsonStart, d.resultJsonEnd);
  record.holdReason = textOf(source, d.holdReasonStart, d.holdReasonEnd);
  record.heldMs = d.heldAtMs;
  record.revisionNote = textOf(source, d.revisionNoteStart, d.revisionNoteEnd);
  record.revisions = d.revisions;
  record.releases = d.releases;
  record.releaseReason = textOf(source, d.releaseReasonStart, d.releaseReasonEnd);
  record.costUsd = usdOf(d.costNanos);
  if (record.agent !== undefined) {
    record.agent.iteration = Math.max(1, d.iteration);
    record.agent.totalCostUsd = usdOf(d.agentCostNanos);
  }
  for (let i = 0; i < d.artifactsCount; i++) {
    const a = artifact.read(source, d.artifactsStart[i], d.artifactsEnd[i]);
    record.artifacts ??= [];
    record.artifacts.push({ name: textOf(source, a.nameStart, a.nameEnd), url: textOf(source, a.urlStart, a.urlEnd) });
  }
  record.failuresTotal = d.failuresTotal;
  for (let i = 0; i < d.failuresCount; i++) {
    const f = failure.read(source, d.failuresStart[i], d.failuresEnd[i]);
    record.failures.push({
      attempt: f.attempt,
      error: textOf(source, f.errorStart, f.errorEnd),
      backtrace: textOf(source, f.backtraceStart, f.backtraceEnd),
      atMs: f.atMs,
      workerId: textOf(source, f.workerIdStart, f.workerIdEnd),
      workerVersion: textOf(source, f.workerVersionStart, f.workerVersionEnd),
      startedMs: f.startedAtMs,
    });
  }
}
