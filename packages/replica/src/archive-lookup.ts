// Reads finished jobs from the archive and attaches them to a command, because the engine itself does no I/O.

import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { ArchivedJobReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import {
  type AttachedValueInit,
  encodeFinishedJobCommand,
  type FinishedJobFactInit,
} from "@corvo/gen/corvo/internal/v1/log_fast.js";
import { commandFlags } from "@corvo/protocol";
import type { ArchivePlace } from "@corvo/storage";
import type { Command } from "./commands.js";
import type { FinishedJob, JobDamaged, RepairingReader } from "./repairing-reader.js";

/** Finds finished jobs in the archive by their sequence numbers. */
export type FinishedJobs = Pick<RepairingReader, "find" | "findEach">;

/**
 * Looks up finished jobs that other jobs depend on, and keeps only the few fields that the engine needs. The lookup
 * stops early, with an incomplete result, if `mayContinue` returns false. Jobs with an unreadable record are passed to
 * `onDamaged`, as in `RepairingReader.findEach`.
 */
export async function finishedFacts(
  jobs: Pick<FinishedJobs, "findEach">,
  seqs: readonly number[],
  mayContinue?: () => boolean,
  onDamaged?: (job: JobDamaged) => void,
): Promise<FinishedFact[]> {
  const facts = new Map<number, FinishedFact>();
  const queues = new Map<string, Uint8Array>();
  await jobs.findEach(
    seqs,
    ({ seq, place, bytes }) => {
      const { state, createdMs, queueBytes, queueText: name } = new ArchivedJobReader().read(bytes);
      if (!queues.has(name)) queues.set(name, new Uint8Array(queueBytes));
      facts.set(seq, { seq, state, createdMs, queue: queues.get(name), ...place });
      return mayContinue?.();
    },
    onDamaged,
  );
  return seqs.map((seq) => facts.get(seq) ?? { seq });
}

/** What the engine needs to know about a finished dependency. It has only `seq` if the job was not found. */
export type FinishedFact = FinishedJobFactInit & { seq: number };

/**
 * Returns a command that carries a finished job's archived record along with the original request, so that the engine
 * can apply it without reading the disk. If `found` is undefined, the command tells the engine that the leader found no
 * record.
 */
export function finishedCommand(
  command: Command,
  found: FinishedJob | undefined,
  others: readonly FinishedFact[] = [],
  values: readonly AttachedValueInit[] = [],
): Command {
  const w = new Writer((found?.bytes.length ?? 0) + command.body.length + 64);
  const { segment, offset } = found?.place ?? {};
  encodeFinishedJobCommand(w, { request: command.body, archivedJob: found?.bytes, segment, offset, others, values });
  return { ...command, flags: command.flags | commandFlags.finishedJob, body: w.copy() };
}

/**
 * Returns a command that tells the engine that no node has an intact copy of a finished job's record, or of its result.
 * The second argument is the position of the record.
 */
export function lostJobCommand(command: Command, { segment, offset }: ArchivePlace): Command {
  const w = new Writer(command.body.length + 64);
  encodeFinishedJobCommand(w, { request: command.body, segment, offset, damaged: true, lost: true });
  return { ...command, flags: command.flags | commandFlags.finishedJob, body: w.copy() };
}
