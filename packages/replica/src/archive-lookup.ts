import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { ArchivedJobReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { encodeFinishedJobCommand, type FinishedJobFactInit } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import { commandFlags } from "@corvo/protocol";
import type { ArchivePlace, ArchiveStore } from "@corvo/storage";
import type { Command } from "./commands.js";

/** A finished job in the archive. */
export interface FinishedJob {
  place: ArchivePlace;
  /** A corvo.internal.v1.ArchivedJob. */
  bytes: Uint8Array;
}

/** Finds finished jobs by their creation sequence. */
export interface FinishedJobs {
  find(seq: number): Promise<FinishedJob | undefined>;
}

export function finishedJobs(archive: Pick<ArchiveStore, "find">): FinishedJobs {
  return { find: (seq) => archive.find(seq) };
}

const archived = new ArchivedJobReader();

/** Reads the archive for jobs that are not live and on which others depend. */
export async function finishedFacts(jobs: FinishedJobs, seqs: readonly number[]): Promise<FinishedFact[]> {
  return await Promise.all(
    seqs.map(async (seq): Promise<FinishedFact> => {
      const found = await jobs.find(seq);
      if (!found) return { seq };
      const r = archived.read(found.bytes, 0, found.bytes.length);
      return {
        seq,
        state: r.state,
        createdMs: r.createdMs,
        queue: found.bytes.slice(r.queueStart, r.queueEnd),
        ...found.place,
      };
    }),
  );
}

/** A corvo.internal.v1.FinishedJobFact. */
export type FinishedFact = FinishedJobFactInit & { seq: number };

/**
 * Combines the request with the archived record, so that apply never reads a disk. Without a record, it says that the
 * leader found none.
 */
export function finishedCommand(
  command: Command,
  found: FinishedJob | undefined,
  others: readonly FinishedFact[] = [],
): Command {
  const w = new Writer((found?.bytes.length ?? 0) + command.body.length + 64);
  const { segment, offset } = found?.place ?? {};
  encodeFinishedJobCommand(w, { request: command.body, archivedJob: found?.bytes, segment, offset, others });
  return { ...command, flags: command.flags | commandFlags.finishedJob, body: w.copy() };
}
