// Copies a snapshot and the archive to a node that needs log entries which the leader has already deleted. This file
// reads and writes the data, and the server carries it over the network.

import { snapshotArchiveEnd } from "@corvo/engine";
import { decodeConf, type RaftNode, type SnapshotWanted } from "@corvo/raft";
import {
  type ArchiveExport,
  type ArchiveItem,
  type ArchivePlace,
  type ArchiveStore,
  copyInto,
  SnapshotDamaged,
  type SnapshotMeta,
  type SnapshotStore,
  type StoredSnapshot,
} from "@corvo/storage";
import type { Snapshotter } from "./snapshotter.js";

/** A snapshot together with the part of the archive that the receiving node lacks. */
export interface SnapshotTransfer {
  meta: SnapshotMeta;
  /**
   * The records, gaps and damaged ranges from the end of the receiver's archive up to the snapshot's position. The
   * sender keeps reclaiming space meanwhile, so the snapshot can refer to erased records. That is harmless, because the
   * log after the snapshot deletes the jobs that they belonged to.
   */
  records: AsyncIterable<ArchiveItem>;
  chunks: AsyncIterable<Uint8Array>;
}

/** A transfer as the receiving node gets it, along with the Raft message that announces the snapshot. */
export interface OfferedSnapshot {
  transfer: SnapshotTransfer;
  /** The Raft message to pass to `installSnapshot`. */
  frame: Uint8Array;
}

export interface TransferSource {
  raft: RaftNode;
  snapshotter: Snapshotter;
  snapshots: SnapshotStore;
  archive: ArchiveExport;
}

/** Returns the snapshot for a node whose archive ends at `archiveEnd`, or undefined if the disk is full. */
export async function offerSnapshot(
  source: TransferSource,
  wanted: Pick<SnapshotWanted, "to" | "index">,
  archiveEnd: ArchivePlace,
): Promise<SnapshotTransfer | undefined> {
  const { raft, snapshotter, archive } = source;
  await snapshotter.settled();
  // Raft rejects a snapshot that was written before the receiver joined the cluster, so a new node needs a newer one.
  const nodes = snapshotter.latest && decodeConf(snapshotter.latest.conf);
  const wasMember = nodes !== undefined && [...nodes.voters, ...nodes.learners].includes(wanted.to);
  const index = wasMember ? wanted.index : Math.max(wanted.index, raft.appliedIndex);
  if ((snapshotter.latest?.index ?? 0) < index) await snapshotter.cut();
  const snapshot = snapshotter.latest;
  if (snapshot === undefined || snapshot.index < index) return undefined;
  const chunks = chunksOf(source, snapshot);
  const first = await chunks.next();
  if (first.done) throw new Error(`${snapshot.name} is empty`);
  const until = snapshotArchiveEnd(first.value);
  const { index: at, term, conf, history } = snapshot;
  return {
    meta: { index: at, term, conf, history },
    records: archive.records(until, { from: archiveEnd }),
    chunks: prepend(first.value, chunks),
  };
}

/** Yields a snapshot's chunks. If the snapshot turns out to be damaged, the next transfer writes a new one. */
async function* chunksOf({ snapshots, snapshotter }: TransferSource, snapshot: StoredSnapshot) {
  try {
    yield* snapshots.read(snapshot);
  } catch (cause) {
    if (cause instanceof SnapshotDamaged && snapshotter.latest === snapshot) snapshotter.forgetLatest();
    throw cause;
  }
}

async function* prepend(first: Uint8Array, rest: AsyncIterator<Uint8Array>): AsyncIterable<Uint8Array> {
  yield first;
  for (let next = await rest.next(); !next.done; next = await rest.next()) yield next.value;
}

export interface TransferTarget {
  raft: RaftNode;
  snapshots: SnapshotStore;
  archive: ArchiveStore;
}

/**
 * Writes another node's data to disk: first the archive, then the snapshot that refers to it. Only then does Raft
 * discard the old log. If this is interrupted at any point, the next startup finds either the old state or the new one.
 */
export async function takeSnapshot(
  { raft, snapshots, archive }: TransferTarget,
  { transfer, frame }: OfferedSnapshot,
): Promise<boolean> {
  await copyInto(archive, transfer.records);
  const writer = await snapshots.create({ ...transfer.meta, received: true });
  try {
    for await (const chunk of transfer.chunks) await writer.write(chunk);
    await writer.finish();
  } catch (cause) {
    await writer.abort().catch(() => {
      // An error from aborting is ignored, so that it does not hide the original error.
    });
    throw cause;
  }
  return raft.installSnapshot(frame);
}
