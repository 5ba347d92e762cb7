// Gives each job one numbered list of entries for its logs, its progress and streamed text. Workers add to it with
// `AppendOutput` and with heartbeats. `entries.ts` stores the list, and `read.ts` has the queries.

import { type OutputChunk, type OutputEntry, OutputKind, OutputService } from "@corvo/gen/corvo/v1/output_pb.js";
import { limits, type Refusal, refuse } from "@corvo/protocol";
import { isLowOnDisk } from "../../core/document.js";
import { command, defineFeature } from "../../core/feature.js";
import { findClaimedJob, notFound } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { cutText, encodeUtf8, equalBytes } from "../../core/tables/bytes.js";
import { JobState } from "../../core/tables/job-table.js";
import { isFinished } from "../../lifecycle/finished-jobs.js";
import { fenceClaim, staleFence } from "../../lifecycle/leases.js";
import { blocks, hasOutput, OutputWriter, tails } from "./entries.js";
import { archivedOutput, liveOutput, watchOutput } from "./read.js";

const workerKinds = [OutputKind.LOG, OutputKind.TEXT, OutputKind.DATA];

export const output = defineFeature({
  tables: [tails, blocks],
  jobFlags: [hasOutput],
  commands: [
    command(OutputService.method.appendOutput, (s, { chunks }) => ({
      results: chunks.map((chunk) => ({ error: appendChunk(s, chunk) })),
    })),
  ],
  queries: { liveOutput, archivedOutput, watchOutput },
  hooks: {
    progressReported(s, row, progress) {
      if (equalBytes(progress, s.job(row).document.progressJsonBytes)) return;
      new OutputWriter(s, row, isLowOnDisk(s)).add({ kind: OutputKind.PROGRESS, dataJson: progress }).save();
    },
    textStreamed(s, row, text) {
      const writer = new OutputWriter(s, row, isLowOnDisk(s));
      const end = cutText(text, 0, text.length, limits.outputEntryBytesMax);
      writer.add({ kind: OutputKind.TEXT, text: text.subarray(0, end), reset: writer.isNewLease });
      writer.receive(0);
      writer.save();
    },
    // The tail becomes part of the job's archive record, which `GetJob` and the search index read.
    jobEnded(s, row, state) {
      if (state !== 0) new OutputWriter(s, row).seal().skipLostNumbers().save();
    },
    // Readers may have seen the `end` entry, so it must keep its number.
    revived(s, row, _request, job) {
      if (isFinished(job.state)) new OutputWriter(s, row).addEnd(job).save();
    },
    // Even a job without output has an `end` entry, which must come after the entries that the restore has lost.
    restoredFromBackup(s) {
      for (let row = 0; row < s.jobs.rows; row++) if (s.jobs.state(row) !== 0) s.jobs.setFlag(row, hasOutput);
    },
  },
});

/** Appends the entries of a chunk that are not stored yet, or returns why the chunk is rejected. */
function appendChunk(s: State, { jobId, fence, offset, entries }: OutputChunk): Refusal | undefined {
  const row = leasedJob(s, jobId, Number(fence));
  if (typeof row !== "number") return row;
  const refusal = entries.map(entryRefusal).find((one) => one !== undefined);
  if (refusal !== undefined) return refusal;
  const writer = new OutputWriter(s, row, isLowOnDisk(s));
  const alreadyStored = Math.max(0, writer.receive(offset + entries.length) - offset);
  for (const { kind, step, text, dataJson, level, reset } of entries.slice(alreadyStored))
    writer.add({ kind, step, text, dataJson, reset, level: level || (kind === OutputKind.LOG ? "info" : "") });
  writer.save();
  return undefined;
}

/** Returns the row of a running job if `fence` is the token of its current lease. */
function leasedJob(s: State, jobId: string, fence: number): number | Refusal {
  if (fence === 0)
    return refuse("REQUIRED", 'The field "fence" is required. Send the fencing token that you received with the job.', {
      field: "fence",
    });
  const row = findClaimedJob(s, encodeUtf8(jobId));
  const id = jobId.slice(0, 64);
  if (row === notFound) return refuse("NOT_FOUND", `job ${id} not found`, { field: "job_id" });
  if (row < 0 || s.jobs.state(row) !== JobState.active)
    return refuse("WRONG_STATE", `job ${id} is not active`, { field: "job_id" });
  return fence === s.jobs.fence(row) ? row : staleFence(s, id, fenceClaim(fence));
}

function entryRefusal({ kind, text, dataJson }: OutputEntry, position: number): Refusal | undefined {
  const field = `entries[${position}]`;
  if (!workerKinds.includes(kind))
    return refuse("INVALID_VALUE", `Invalid value for "${field}.kind": use log, text or data.`, {
      field: `${field}.kind`,
    });
  const bytes = Buffer.byteLength(text) + Buffer.byteLength(dataJson);
  if (bytes <= limits.outputEntryBytesMax) return undefined;
  const message = `The text and data of "${field}" have ${bytes} bytes, but the limit is ${limits.outputEntryBytesMax}. Split them into several entries.`;
  return refuse("TOO_LARGE", message, { field });
}
