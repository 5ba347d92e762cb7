import { type CoreSnapshot, MessageType } from "./contract.js";
import {
  Cursor,
  confBytes,
  entryHeadBytes,
  getU64,
  keptBit,
  messageFlag,
  messageHeaderBytes,
  putConf,
  setU64,
  shortLivedBytes,
} from "./layout.js";

/**
 * Format of messages between peers: a version byte, u32 length of the core's message, that message, and the payloads of
 * its entries one after the other. The core's part is passed to the core unchanged; its sizes say where each payload
 * ends.
 */
export const wireVersion = 1;
const prefixBytes = 5;
/** Offsets in the header of a message. */
const termAt = 24;
const indexAt = 40;
const commitAt = 48;

/** An entry of a message whose payload is sent separately. */
export interface EntryPlace {
  index: number;
  term: number;
  size: number;
}

export interface Frame {
  from: number;
  to: number;
  term: number;
  type: number;
  /** For the core. */
  message: Uint8Array;
  payloads: { index: number; term: number; data: Uint8Array }[];
}

/** A frame that this version cannot read. It is dropped, like a frame that the network has lost. */
export class MalformedFrame extends Error {
  override name = "MalformedFrame";
}

/** The entries of a message whose payloads are separate, in index order. Throws MalformedFrame. */
export function keptEntries(message: Uint8Array): EntryPlace[] {
  return reading(() => {
    const cursor = new Cursor(message, 4);
    const flags = cursor.u32();
    cursor.at = messageHeaderBytes;
    if (flags & messageFlag.hasContext) cursor.take(cursor.u32());
    if (flags & messageFlag.hasSnapshot) {
      cursor.take(16);
      cursor.conf();
    }
    const kept: EntryPlace[] = [];
    for (let count = cursor.u32(); count > 0; count--) {
      const index = cursor.u64();
      const term = cursor.u64();
      const type = cursor.u32();
      const size = cursor.u32();
      if (type >= keptBit) kept.push({ index, term, size });
      else cursor.take(size);
    }
    if (!cursor.done) throw new MalformedFrame("there are bytes after the last entry");
    return kept;
  });
}

/** True: an append message without entries, which tells the follower how far the log is committed. */
export function hasNoEntries(message: Uint8Array): boolean {
  const view = new DataView(message.buffer, message.byteOffset, message.byteLength);
  return view.getUint32(4, true) === 0 && view.getUint32(messageHeaderBytes, true) === 0;
}

/** One append message with the entries of both and the later commit index. Undefined: `next` does not continue `first`. */
export function joinAppends(first: Uint8Array, next: Uint8Array): Uint8Array | undefined {
  const [one, other] = [viewOf(first), viewOf(next)];
  if (one.getUint32(4, true) !== 0 || other.getUint32(4, true) !== 0) return undefined;
  const count = one.getUint32(messageHeaderBytes, true);
  if (getU64(one, termAt) !== getU64(other, termAt) || getU64(one, indexAt) + count !== getU64(other, indexAt))
    return undefined;
  const entries = next.subarray(messageHeaderBytes + 4);
  const joined = shortLivedBytes(first.length + entries.length);
  joined.set(first);
  joined.set(entries, first.length);
  const view = viewOf(joined);
  setU64(view, commitAt, getU64(other, commitAt));
  view.setUint32(messageHeaderBytes, count + other.getUint32(messageHeaderBytes, true), true);
  return joined;
}

/** The index up to which a follower confirms its log. Undefined: the frame is no such confirmation. */
export function acknowledgedIndex({ type, message }: Frame): number | undefined {
  if (type !== MessageType.AppendResponse) return undefined;
  const view = viewOf(message);
  return view.getUint32(4, true) & messageFlag.rejects ? undefined : getU64(view, indexAt);
}

const viewOf = (bytes: Uint8Array): DataView => new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);

export function encodeFrame(message: Uint8Array, payloads: readonly Uint8Array[] = []): Uint8Array {
  let size = prefixBytes + message.length;
  for (const payload of payloads) size += payload.length;
  const frame = shortLivedBytes(size);
  frame[0] = wireVersion;
  viewOf(frame).setUint32(1, message.length, true);
  frame.set(message, prefixBytes);
  let at = prefixBytes + message.length;
  for (const payload of payloads) {
    frame.set(payload, at);
    at += payload.length;
  }
  return frame;
}

/** Views into the frame, not copies. Throws MalformedFrame. */
export function decodeFrame(frame: Uint8Array): Frame {
  if (frame[0] !== wireVersion) throw new MalformedFrame(`version ${frame[0]}, expected ${wireVersion}`);
  return reading(() => {
    const cursor = new Cursor(frame, 1);
    const message = cursor.take(cursor.u32());
    const head = new Cursor(message);
    const type = head.u32();
    head.at = 8;
    const to = head.u64();
    const from = head.u64();
    const term = head.u64();
    const payloads = keptEntries(message).map(({ index, term, size }) => ({ index, term, data: cursor.take(size) }));
    if (!cursor.done) throw new MalformedFrame("there are bytes after the last payload");
    return { from, to, term, type, message, payloads };
  });
}

/** Whether `sender` may send this to `receiver`. A snapshot comes with its data, through installSnapshot, and is not such a frame. */
export const isBetween = ({ from, to, type }: Frame, sender: number, receiver: number): boolean =>
  from === sender && to === receiver && type in MessageType && type !== MessageType.Snapshot;

/** The type that a frame names, without a check of the rest. NaN: the frame is too short for one. */
export function typeOfFrame(frame: Uint8Array): number {
  if (frame.length < prefixBytes + messageHeaderBytes) return Number.NaN;
  return new DataView(frame.buffer, frame.byteOffset).getUint32(prefixBytes, true);
}

/** Replaces the snapshot in a snapshot message: the host offers its newest one, not the one that the core named. */
export function withSnapshot(message: Uint8Array, snapshot: CoreSnapshot): Uint8Array {
  const bytes = new Uint8Array(messageHeaderBytes + 16 + confBytes(snapshot.conf) + 4);
  bytes.set(message.subarray(0, messageHeaderBytes));
  const view = new DataView(bytes.buffer);
  view.setUint32(4, messageFlag.hasSnapshot, true);
  setU64(view, messageHeaderBytes, snapshot.index);
  setU64(view, messageHeaderBytes + 8, snapshot.term);
  putConf(view, messageHeaderBytes + 16, snapshot.conf);
  return bytes;
}

/** The index of the snapshot in a snapshot message. */
export function snapshotIndexOf(message: Uint8Array): number {
  const view = new DataView(message.buffer, message.byteOffset, message.byteLength);
  const contextBytes =
    view.getUint32(4, true) & messageFlag.hasContext ? 4 + view.getUint32(messageHeaderBytes, true) : 0;
  return getU64(view, messageHeaderBytes + contextBytes);
}

/** Size of a message with this number of entries, without payloads. */
export const messageOverheadBytes = (entries: number): number =>
  prefixBytes + messageHeaderBytes + 4 + entries * entryHeadBytes;

function reading<T>(read: () => T): T {
  try {
    return read();
  } catch (cause) {
    if (cause instanceof RangeError) throw new MalformedFrame("the frame is truncated", { cause });
    throw cause;
  }
}
