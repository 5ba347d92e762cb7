// Defines the wire format of a snapshot transfer between nodes: a header, the archive records that the follower lacks,
// the chunks of the snapshot, and an end marker. The response to a repair request has only records and the end marker.
import type { OfferedSnapshot, SnapshotTransfer } from "@corvo/replica";
import type { ArchiveItem, ArchivePlace } from "@corvo/storage";

/**
 * The kinds of parts in a snapshot transfer, in the order in which they are sent. Each part starts with its kind (u8)
 * and its length (u32, little-endian).
 */
const part = {
  /** This part is JSON with the snapshot's metadata and the Raft message that announces the snapshot. */
  head: 1,
  /**
   * This part holds one item from the archive of finished jobs. Its fields are the item's type (u8, see `itemTypes`),
   * its segment file's number (u32), its offset in that file (u32) and the job's sequence number (f64), followed by the
   * item's bytes.
   */
  record: 2,
  /** A chunk holds the next bytes of the snapshot. */
  chunk: 3,
  /** Marks the transfer as complete. */
  end: 4,
} as const;

const itemTypes = { job: 1, value: 2, skip: 3, lostJob: 4, lostValue: 5 } as const;

const headBytes = 5;
const itemHeadBytes = 17;
/** The size limit for one part, which is larger than any archive record or snapshot chunk. */
const partBytesMax = 64 * 1024 * 1024;
/** When a snapshot is sent, small parts are combined into writes of at least this size. */
const groupBytes = 256 * 1024;

/** Thrown if a snapshot transfer is malformed or incomplete. */
class InvalidSnapshot extends Error {
  override name = "InvalidSnapshot";
}

interface CopyHead {
  index: number;
  term: number;
  conf: string;
  history?: string;
  frame: string;
}

/** Encodes a snapshot transfer as a sequence of buffers. Every buffer except the last has at least 256 KiB. */
export async function* encodeSnapshot({ transfer, frame }: OfferedSnapshot): AsyncGenerator<Buffer> {
  let group: Uint8Array[] = [];
  let size = 0;
  for await (const pieces of partsOf(transfer, frame)) {
    group.push(...pieces);
    for (const { length } of pieces) size += length;
    if (size < groupBytes) continue;
    yield Buffer.concat(group);
    group = [];
    size = 0;
  }
  yield Buffer.concat(group);
}

async function* partsOf({ meta, records, chunks }: SnapshotTransfer, frame: Uint8Array): AsyncGenerator<Uint8Array[]> {
  const { index, term, conf, history } = meta;
  const head: CopyHead = { index, term, conf: toHex(conf), history: history && toHex(history), frame: toHex(frame) };
  const text = Buffer.from(JSON.stringify(head));
  yield [start(part.head, text.length), text];
  for await (const item of records) yield itemPart(item);
  for await (const chunk of chunks) yield [start(part.chunk, chunk.length), chunk];
  yield [start(part.end, 0)];
}

/**
 * Encodes the items in one range of an archive segment, so that another node can repair its damaged copy of that range.
 */
export async function* encodeItems(batches: AsyncIterable<ArchiveItem[]>): AsyncGenerator<Buffer> {
  for await (const items of batches) yield Buffer.concat(items.flatMap(itemPart));
  yield start(part.end, 0);
}

/**
 * Decodes the stored job records that another node has sent using `encodeItems`. Throws if the stream ends too early.
 */
export async function decodeItems(stream: AsyncIterable<Uint8Array>): Promise<ArchiveItem[]> {
  const items: ArchiveItem[] = [];
  let isComplete = false;
  for await (const { kind, body } of readParts(stream)) {
    isComplete = kind === part.end;
    if (kind === part.record) items.push(decodeItem(body));
  }
  if (!isComplete) throw new Error("it is not ready, or has closed the connection");
  return items;
}

function itemPart(item: ArchiveItem): Uint8Array[] {
  if ("skipTo" in item) {
    const { skipTo, lost } = item;
    const type = lost === undefined ? itemTypes.skip : lost.isValue ? itemTypes.lostValue : itemTypes.lostJob;
    return [start(part.record, itemHeadBytes), itemHead(type, skipTo, lost?.seq ?? 0)];
  }
  const { place, seq, bytes, isValue } = item;
  const type = isValue ? itemTypes.value : itemTypes.job;
  return [start(part.record, itemHeadBytes + bytes.length), itemHead(type, place, seq), bytes];
}

function itemHead(type: number, { segment, offset }: ArchivePlace, seq: number): Buffer {
  const bytes = Buffer.allocUnsafe(itemHeadBytes);
  bytes[0] = type;
  bytes.writeUInt32LE(segment, 1);
  bytes.writeUInt32LE(offset, 5);
  bytes.writeDoubleLE(seq, 9);
  return bytes;
}

function decodeItem(body: Buffer): ArchiveItem {
  const place = { segment: body.readUInt32LE(1), offset: body.readUInt32LE(5) };
  if (body[0] === itemTypes.skip) return { skipTo: place };
  if (body[0] === itemTypes.lostJob || body[0] === itemTypes.lostValue)
    return { skipTo: place, lost: { seq: body.readDoubleLE(9), isValue: body[0] === itemTypes.lostValue } };
  return {
    place,
    seq: body.readDoubleLE(9),
    bytes: body.subarray(itemHeadBytes),
    isValue: body[0] === itemTypes.value,
  };
}

function start(kind: number, length: number): Buffer {
  const bytes = Buffer.allocUnsafe(headBytes);
  bytes[0] = kind;
  bytes.writeUInt32LE(length, 1);
  return bytes;
}

/**
 * Decodes a snapshot transfer while it arrives. The caller must iterate over all of `transfer.records` before
 * `transfer.chunks`. The iteration throws `InvalidSnapshot` if the stream ends too early. `received` is called after
 * the last chunk.
 */
export async function decodeSnapshot(
  stream: AsyncIterable<Uint8Array>,
  received: () => void = () => {},
): Promise<OfferedSnapshot> {
  const parts = readParts(stream);
  const first = await parts.next();
  if (first.done || first.value.kind !== part.head)
    throw new InvalidSnapshot("the snapshot from the other node is invalid, because its header is missing");
  const { index, term, conf, history, frame } = JSON.parse(first.value.body.toString()) as CopyHead;
  let next = await parts.next();
  async function* all(kind: number): AsyncGenerator<Buffer> {
    for (; !next.done && next.value.kind === kind; next = await parts.next()) yield next.value.body;
  }
  async function* records(): AsyncGenerator<ArchiveItem> {
    for await (const body of all(part.record)) yield decodeItem(body);
  }
  async function* chunks(): AsyncGenerator<Uint8Array> {
    yield* all(part.chunk);
    if (next.done || next.value.kind !== part.end) throw new InvalidSnapshot("the snapshot transfer is incomplete");
    received();
  }
  const meta = { index, term, conf: fromHex(conf), history: history === undefined ? undefined : fromHex(history) };
  return { frame: fromHex(frame), transfer: { meta, records: records(), chunks: chunks() } };
}

async function* readParts(stream: AsyncIterable<Uint8Array>): AsyncGenerator<{ kind: number; body: Buffer }> {
  let held: Uint8Array[] = [];
  let size = 0;
  let needed = headBytes;
  for await (const bytes of stream) {
    held.push(bytes);
    size += bytes.length;
    if (size < needed) continue;
    let rest = held.length === 1 ? asBuffer(bytes) : Buffer.concat(held);
    for (needed = lengthOf(rest); rest.length >= needed; needed = lengthOf(rest)) {
      yield { kind: rest[0], body: rest.subarray(headBytes, needed) };
      rest = rest.subarray(needed);
    }
    held = [rest];
    size = rest.length;
  }
}

/**
 * Returns the length in bytes of the part at the start of `bytes`, including the part's header. If the header is still
 * incomplete, it returns the length of the header.
 */
function lengthOf(bytes: Buffer): number {
  if (bytes.length < headBytes) return headBytes;
  const length = bytes.readUInt32LE(1);
  if (length > partBytesMax)
    throw new InvalidSnapshot(
      `the snapshot from the other node is invalid, because it has a part of ${length} bytes, which is above the size limit`,
    );
  return headBytes + length;
}

const asBuffer = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
const toHex = (bytes: Uint8Array): string => asBuffer(bytes).toString("hex");
const fromHex = (text: string): Uint8Array => Uint8Array.from(Buffer.from(text, "hex"));
