// Lets an operator restore from a copy of a node's `snapshots/` directory, as if it were a backup.

import { type Engine, snapshotArchiveEnd } from "@corvo/engine";
import {
  ArchiveDamaged,
  type ArchivePlace,
  ArchiveSegments,
  archiveDirectory,
  type BackupStep,
  type CopiedSnapshot,
  DataDirectoryError,
  type Disk,
  openCopiedSnapshot,
  readDropped,
  restOfSegment,
  SnapshotDamaged,
} from "@corvo/storage";
import type { BackupContent } from "./backup.js";

/**
 * Opens a snapshot that was copied from a node's data directory, along with the archive beside it, as the content of a
 * backup. Throws `SnapshotDamaged` if the snapshot is damaged or the archive was copied only in part, which can happen
 * if the node was running.
 */
export async function copiedContent(disk: Disk, name: string): Promise<BackupContent & { close(): Promise<void> }> {
  const copied = await openCopiedSnapshot(disk, name);
  let end: ArchivePlace | undefined;
  for await (const chunk of copied.read()) end ??= snapshotArchiveEnd(chunk);
  if (end === undefined) throw new SnapshotDamaged(name, "the snapshot file is empty");
  // Retention may have dropped segments after the snapshot was written. A copy has no log to replay, so the archive's
  // list of dropped segments is used instead.
  const { dropped } = await readDropped(disk, { ...copied.identity, directory: archiveDirectory });
  const hasSegments = (await disk.list(archiveDirectory)).some((file) => file.endsWith(".seg"));
  const isDropped = (segment: number): boolean => dropped.has(segment);
  if (hasSegments) return { ...contentOf(copied, end, await openArchive(disk, copied, end)), isDropped };
  const onExamined = (engine: Engine): void => {
    for (const { reference } of engine.liveValues())
      if (!isDropped(reference.segment))
        throw new SnapshotDamaged(
          name,
          `the large payloads of its unfinished jobs are missing; copy the directory ${archiveDirectory} too`,
        );
  };
  return { ...contentOf(copied, end, undefined), onExamined };
}

function incomplete({ snapshot }: CopiedSnapshot, cause: unknown): unknown {
  if (!(cause instanceof ArchiveDamaged || cause instanceof DataDirectoryError)) return cause;
  return new SnapshotDamaged(snapshot.name, `its finished jobs or large payloads are incomplete: ${cause.message}`);
}

async function openArchive(disk: Disk, copied: CopiedSnapshot, end: ArchivePlace): Promise<ArchiveSegments> {
  const archive = await ArchiveSegments.open({ disk, identity: copied.identity, reserveBytes: 0 });
  try {
    await archive.rewindTo(end);
    return archive;
  } catch (cause) {
    await archive.close().catch(() => {
      // An error from closing is ignored, so that it does not hide the original error.
    });
    throw incomplete(copied, cause);
  }
}

function contentOf(copied: CopiedSnapshot, end: ArchivePlace, archive: ArchiveSegments | undefined) {
  const { snapshot, identity, read } = copied;
  const { index, term } = snapshot;
  async function* steps(): AsyncIterable<BackupStep> {
    for await (const bytes of read()) yield { type: "chunk", bytes };
    for await (const record of archive?.records(end) ?? []) {
      // Damage to a record loses only its job, since an older snapshot would need the same record. But damage that
      // reaches the end of a segment suggests an incomplete copy, which is rejected.
      const lost = "skipTo" in record ? record.lost : undefined;
      if (lost !== undefined && lost.end === (lost.segment === end.segment ? end.offset : restOfSegment))
        throw incomplete(copied, new ArchiveDamaged(lost.segment, lost.offset, lost.what));
      yield { type: "record", record };
    }
  }
  return {
    meta: async () => ({
      clusterId: identity.clusterId,
      index,
      term,
      createdMs: 0,
      archiveEnd: end,
      serverVersion: "",
    }),
    steps,
    withoutFinished: archive === undefined && (end.segment > 1 || end.offset > 0),
    close: async () => archive?.close(),
  };
}
