// Sends a snapshot and the archive of finished jobs from the leader to a follower that is too far behind to catch up
// from the Raft log. The leader first asks where the follower's archive ends, to calculate how much disk space the
// follower needs. The transfer itself is one bidirectional HTTP/2 request: the follower reports where its archive ends,
// the leader sends the missing data, and the follower says whether it has installed the snapshot.
import { once } from "node:events";
import type { ClientHttp2Stream, IncomingHttpHeaders, ServerHttp2Stream } from "node:http2";
import { pipeline } from "node:stream/promises";
import type { Clock } from "@corvo/protocol";
import type { SnapshotWanted } from "@corvo/raft";
import type { OpenedReplica } from "@corvo/replica";
import type { ArchivePlace, ArchiveStore } from "@corvo/storage";
import { resetStream } from "@corvo/transport";
import type { Log } from "../util/log.js";
import { detach } from "../util/uncaught.js";
import { acceptUpload, type PeerHttp } from "./peer-http.js";
import { decodeSnapshot, encodeSnapshot } from "./snapshot-format.js";

const path = "/peer/copy";
const endPath = "/peer/archive-end";
const endHeader = "corvo-archive-end";
/**
 * `snapshotHeader` gives the size in bytes of the leader's snapshot. `archiveHeader` gives the size in bytes of the
 * archive records that the follower lacks.
 */
const snapshotHeader = "corvo-snapshot-bytes";
const archiveHeader = "corvo-archive-bytes";
/**
 * A snapshot transfer needs this much extra disk space on the follower, because the follower's log keeps growing during
 * the transfer.
 */
const spareBytes = 64 * 1024 * 1024;
/** A transfer fails if it makes no progress for this long. */
const idleMs = 30_000;

type ArchiveSizes = Pick<ArchiveStore, "segments" | "segmentBytes" | "storedBytes" | "erasedBytes">;

/** Sends snapshots to followers while this node is the leader, and receives them while it is a follower. */
export class SnapshotTransfers {
  /** The IDs of the nodes to which a snapshot is being sent. */
  private readonly sending = new Set<number>();
  private receives = false;
  /** Why this node cannot receive a snapshot now. It is undefined if there is enough disk space. */
  noRoom: string | undefined;
  /** The number of snapshots that this node has sent and that the receiving node has installed. */
  sent = 0;
  /**
   * How many bytes of the incoming snapshot transfer have arrived, and the transfer's estimated total size. It is
   * undefined until a transfer begins.
   */
  progress: { copiedBytes: number; totalBytes: number } | undefined;

  constructor(
    private readonly http: PeerHttp,
    private readonly opened: OpenedReplica,
    private readonly log: Log,
    private readonly disk: { archive: ArchiveSizes; freeBytes: () => Promise<number> },
    private readonly clock: Clock,
  ) {}

  /** Whether this node is receiving a snapshot. */
  get receiving(): boolean {
    return this.receives;
  }

  /**
   * Starts accepting snapshots from the leader. `received` is called when all bytes of a snapshot have arrived.
   * `replaced` is called when the transfer ends, and must reopen the replica. That is necessary even after a failed
   * transfer, because the replica stops applying entries when a transfer begins. If the disk has no room for the
   * snapshot, neither callback is called, the replica keeps running, and the leader retries.
   */
  accept(received: () => void, replaced: () => void): void {
    this.http.on(endPath, (stream) => {
      // Errors are ignored here, because the leader asks again.
      stream.on("error", () => {});
      stream.respond(responseWith(this.opened.replica.engine.archiveEnd), { endStream: true });
    });
    this.http.on(path, (stream, headers) => {
      // Stream errors can be ignored here, because reading the stream fails with the same error.
      stream.on("error", () => {});
      if (this.receives) return stream.respond({ ":status": 409 }, { endStream: true });
      this.receives = true;
      // Check that the disk has room for the transfer. Files of finished jobs that are past their retention do not
      // count as free space, because this node can delete them only after it has installed the snapshot.
      const totalBytes = Number(headers[snapshotHeader] ?? 0) + Number(headers[archiveHeader] ?? 0);
      const receiving = this.hasRoom(totalBytes + spareBytes).then((hasRoom) => {
        if (hasRoom) return this.receive(stream, totalBytes, received).finally(replaced);
        this.receives = false;
        if (!stream.destroyed) stream.respond({ ":status": 507 }, { endStream: true });
      });
      detach("receiving a snapshot from the leader", receiving);
    });
  }

  private async hasRoom(needed: number): Promise<boolean> {
    // If the free space cannot be measured, the transfer goes ahead, and a failed write reveals the problem.
    const free = await this.disk.freeBytes().catch(() => needed);
    const before = this.noRoom;
    this.noRoom =
      free >= needed
        ? undefined
        : `there is not enough disk space for the leader's data: ${mib(needed)} are needed, ${mib(free)} are free`;
    if (this.noRoom !== undefined && before === undefined)
      this.log.warn("waiting for enough disk space to copy the leader's data", {
        reason: this.noRoom,
        hint: "free some disk space or enlarge the disk; if the other nodes are healthy and corvo doctor reports no damaged records, you can delete the old damaged data in the before-* directories, or replace this node with an empty one",
      });
    return this.noRoom === undefined;
  }

  /** Sends a snapshot to a follower, and reports the result to Raft. */
  async send({ to, index, frame }: SnapshotWanted, address: string | undefined): Promise<void> {
    if (this.sending.has(to)) return;
    this.sending.add(to);
    let hasArrived = false;
    try {
      if (address !== undefined) hasArrived = await this.sendTo(to, address, index, frame);
    } catch (cause) {
      this.log.warn("could not send a snapshot to another node; retrying", {
        to: address,
        error: (cause as Error).message,
      });
    } finally {
      this.sending.delete(to);
      this.opened.raft.reportSnapshot(to, hasArrived);
    }
  }

  /**
   * Asks a follower how much of the archive of finished jobs it already has. Returns undefined if the follower does not
   * accept snapshots yet.
   */
  private async archiveEndOf(address: string): Promise<ArchivePlace | undefined> {
    const stream = this.http.request(address, { ":method": "GET", ":path": endPath }, { endStream: true });
    failWhenIdle(stream);
    const headers = await responseOf(stream.resume());
    return Number(headers[":status"]) === 200 ? readPlace(String(headers[endHeader])) : undefined;
  }

  private async sendTo(to: number, address: string, index: number, frame: SnapshotWanted["frame"]): Promise<boolean> {
    const end = await this.archiveEndOf(address);
    if (end === undefined) return false;
    const sizes = {
      [snapshotHeader]: this.opened.snapshotter.latest?.bytes ?? 0,
      [archiveHeader]: bytesAfter(this.disk.archive, end),
    };
    const stream = this.http.upload(address, { ":method": "POST", ":path": path, ...sizes });
    failWhenIdle(stream);
    try {
      const headers = await responseOf(stream);
      if (Number(headers[":status"]) !== 200) return false;
      const transfer = await this.opened.offerSnapshot({ to, index }, readPlace(String(headers[endHeader])));
      if (transfer === undefined) throw new Error("there is not enough disk space for a snapshot");
      const offered = { transfer, frame: frame(transfer.meta) };
      const [response] = await Promise.all([textOf(stream), pipeline(encodeSnapshot(offered), stream)]);
      this.log.info("sent a snapshot to another node", { to: address, index: transfer.meta.index, taken: response });
      if (response === "yes") this.sent++;
      // A follower also discards a snapshot that it already has. Raft must then ask where the follower's log ends, which
      // it does only after a success. It would otherwise send the same snapshot for ever.
      return response === "yes" || response === "no";
    } finally {
      resetStream(stream);
    }
  }

  private async *withProgress(stream: AsyncIterable<Uint8Array>, totalBytes: number): AsyncGenerator<Uint8Array> {
    let copiedBytes = 0;
    this.progress = { copiedBytes, totalBytes };
    for await (const bytes of stream) {
      copiedBytes += bytes.length;
      this.progress = { copiedBytes, totalBytes: Math.max(totalBytes, copiedBytes) };
      yield bytes;
    }
  }

  private async receive(stream: ServerHttp2Stream, totalBytes: number, received: () => void): Promise<void> {
    const startMs = this.clock.monotonicMs();
    failWhenIdle(stream);
    try {
      let index = 0;
      const taken = await this.opened.takeSnapshot(async (archiveEnd) => {
        acceptUpload(stream);
        stream.respond(responseWith(archiveEnd));
        const offered = await decodeSnapshot(this.withProgress(stream, totalBytes), received);
        index = offered.transfer.meta.index;
        return offered;
      });
      this.log.info(
        taken
          ? "installed a snapshot from the leader"
          : "discarded a snapshot from the leader because it was no longer needed",
        {
          index,
          ms: Math.round(this.clock.monotonicMs() - startMs),
        },
      );
      stream.end(taken ? "yes" : "no");
      // The stream may already be closed if the leader has gone away.
      if (!stream.destroyed) await once(stream, "close");
    } catch (cause) {
      this.log.warn("could not receive a snapshot from the leader", { error: (cause as Error).message });
      stream.destroy();
    }
  }
}

/** Returns an upper bound on the disk space, in bytes, of all archive records that come after the given position. */
function bytesAfter(archive: ArchiveSizes, { segment, offset }: ArchivePlace): number {
  const rest = Math.max(0, archive.storedBytes(segment) + archive.erasedBytes(segment) - offset);
  const later = archive.segments().filter((number) => number > segment);
  return later.reduce(
    (sum, number) => sum + archive.segmentBytes(number),
    Math.min(rest, archive.segmentBytes(segment)),
  );
}

function failWhenIdle(stream: ClientHttp2Stream | ServerHttp2Stream): void {
  stream.setTimeout(idleMs, () =>
    stream.destroy(new Error(`the data transfer between the nodes made no progress for ${idleMs / 1000} seconds`)),
  );
}

const responseWith = (end: ArchivePlace) => ({ ":status": 200, [endHeader]: `${end.segment}/${end.offset}` });

const mib = (bytes: number): string => `${Math.ceil(bytes / 1024 / 1024)} MiB`;

/** Resolves with the response headers, and rejects if the stream closes first. */
function responseOf(stream: ClientHttp2Stream): Promise<IncomingHttpHeaders> {
  return new Promise((resolve, reject) => {
    stream.once("response", resolve);
    stream.on("error", reject);
    stream.once("close", () => reject(new Error("the other node closed the connection")));
  });
}

async function textOf(stream: ClientHttp2Stream): Promise<string> {
  let text = "";
  for await (const part of stream) text += part;
  return text;
}

function readPlace(text: string): ArchivePlace {
  const [, segment, offset] = /^(\d{1,10})\/(\d{1,10})$/.exec(text) ?? [];
  if (offset === undefined)
    throw new Error(
      "cannot copy data from the other node, because its response does not say how many finished jobs it has stored",
    );
  return { segment: Number(segment), offset: Number(offset) };
}
