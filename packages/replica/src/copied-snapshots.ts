// Lets an operator restore from a copy of a node's `snapshots/` directory, as if it were a backup.

import { type Engine, snapshotArchiveEnd } from "@corvo/engine";
import {
  ArchiveDamaged,
  type ArchivePlace,
  ArchiveSegments,
  archiveDirectory,
  type BackupStep,
  type CopiedSnapshot,
  type Disk,
  openCopiedSnapshot,
  readDropped,
  SnapshotDamaged,
} from "@corvo/storage";
import type { BackupContent } from "./backup.js";

/**
 * A snapshot that was copied from the data directory of a node, with the finished jobs beside it, as the content of a
 * backup. Throws SnapshotDamaged, also if only a part of the finished jobs was copied, for example because the node was
 * running.
 */
export async function copiedContent(disk: Disk, name: string): Promise<BackupContent & { close(): Promise<void> }> {
  const copied = await openCopiedSnapshot(disk, name);
  let end: ArchivePlace | undefined;
  for await (const chunk of copied.read()) end ??= snapshotArchiveEnd(chunk);
  if (end === undefined) throw new SnapshotDamaged(name, "the snapshot file is empty");
  const hasArchive = (await disk.list(archiveDirectory)).some((file) => file.endsWith(".seg"));
  // Retention continues after the snapshot. Replaying the log would drop the same segments, but a copy has no log.
  const list = await readDropped(disk, { ...copied.identity, directory: archiveDirectory });
  const dropped = (list.dropped.othersBetween(1, end.segment + 1)[0] ?? end.segment + 1) - 1;
  if (!hasArchive || dropped >= end.segment) return contentOf(copied, end, undefined);
  const read = new Set<number>();
  const onExamined = ({ archiveSegments }: Engine): void => {
    const missing = archiveSegments.find(({ number }) => number > dropped && !read.has(number));
    if (missing !== undefined)
      throw new SnapshotDamaged(name, `its finished jobs are incomplete: segment ${missing.number} is missing`);
  };
  return { ...contentOf(copied, end, await openArchive(disk, copied, end), read), onExamined, lastDropped: dropped };
}

async function openArchive(
  disk: Disk,
  { identity, snapshot }: CopiedSnapshot,
  end: ArchivePlace,
): Promise<ArchiveSegments> {
  const archive = await ArchiveSegments.open({ disk, identity, reserveBytes: 0 });
  try {
    await archive.rewindTo(end);
    return archive;
  } catch (cause) {
    await archive.close().catch(() => {
      // The first failure is the one to report.
    });
    throw cause instanceof ArchiveDamaged
      ? new SnapshotDamaged(snapshot.name, `its finished jobs are incomplete: ${cause.message}`)
      : cause;
  }
}

function contentOf(
  { snapshot, identity, read }: CopiedSnapshot,
  end: ArchivePlace,
  archive: ArchiveSegments | undefined,
  segmentsRead?: Set<number>,
) {
  const { index, term } = snapshot;
  async function* steps(): AsyncIterable<BackupStep> {
    for await (const bytes of read()) yield { type: "chunk", bytes };
    for await (const record of archive?.records(end) ?? []) {
      if ("place" in record) segmentsRead?.add(record.place.segment);
      yield { type: "record", record };
    }
  }
  return {
    meta: async () => ({
      format: 1 as const,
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
