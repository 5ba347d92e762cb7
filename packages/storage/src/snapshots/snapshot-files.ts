// Implements `SnapshotStore` with one segment file per snapshot. It also opens snapshots that an operator has copied
// from another node.

import { type Disk, type DiskFile, errorCode } from "../disk/disk.js";
import type { FailpointHook } from "../disk/failpoints.js";
import { checksum } from "../format/checksum.js";
import type { StorageIdentity } from "../format/identity.js";
import {
  aligned,
  alignmentOf,
  decodeSegmentHeader,
  encodeSegmentHeader,
  getU64,
  headerProblem,
  kinds,
  putRecordHeader,
  putU64,
  recordHeaderBytes,
  type SegmentIdentity,
  seedOf,
  segmentHeaderBytes,
} from "../format/segment.js";
import { type ReadStep, SegmentReader } from "../format/segment-reader.js";
import {
  SnapshotDamaged,
  type SnapshotMeta,
  type SnapshotStore,
  type SnapshotWriter,
  type StoredSnapshot,
} from "./snapshot-store.js";

export interface SnapshotFilesOptions {
  disk: Disk;
  identity: StorageIdentity;
  /** The default is `snapshots`. */
  directory?: string;
  failpoint?: FailpointHook;
}

/** `prune` keeps the newest snapshot, and one more as a fallback. */
const keptSnapshots = 2;
const metaHeadBytes = 20;

/**
 * Snapshots as segment files `<index>-<term>.snap`: a meta record (u64 index, u64 term, u32 length of conf, conf,
 * history), the chunks, and an end record (u64 chunks, u64 bytes, u32 CRC of all chunks). Each record has a checksum and
 * is part of the hash chain. A file without an end record is not a snapshot.
 */
export class SnapshotFiles implements SnapshotStore {
  readonly #directory: string;

  constructor(private readonly options: SnapshotFilesOptions) {
    this.#directory = options.directory ?? "snapshots";
  }

  async list(): Promise<StoredSnapshot[]> {
    return await this.#readHeads(await this.#names());
  }

  async #readHeads(names: readonly string[]): Promise<StoredSnapshot[]> {
    const found: StoredSnapshot[] = [];
    for (const name of names) {
      try {
        const snapshot = await this.#head(name);
        if (!("what" in snapshot)) found.push(snapshot);
      } catch (cause) {
        if (errorCode(cause) !== "ENOENT" || (await this.#names()).includes(name)) throw cause;
        return await this.list(); // The file has just been pruned, so there may be a newer one too.
      }
    }
    return found;
  }

  async create(meta: SnapshotMeta): Promise<SnapshotWriter> {
    const { disk } = this.options;
    const name = snapshotName(meta.index, meta.term);
    const path = `${this.#directory}/${name}`;
    const temporary = `${path}.tmp`;
    if (await disk.exists(temporary)) await disk.remove(temporary);
    const file = await disk.open(temporary, "create");
    return new Writer(file, temporary, path, meta, this.#identityOf(meta.index), this.options, async () => {
      // Read the new snapshot back before the caller deletes the log that it replaces.
      const stored = await this.#head(name);
      if ("what" in stored) throw new SnapshotDamaged(name, describeFault(stored));
      for await (const _ of this.read(stored));
      return stored;
    });
  }

  async *read(snapshot: StoredSnapshot): AsyncIterable<Uint8Array> {
    const file = await this.options.disk.open(`${this.#directory}/${snapshot.name}`, "read");
    try {
      for await (const step of readSnapshot(file, this.#identityOf(snapshot.index))) {
        if (!(step instanceof Uint8Array)) throw new SnapshotDamaged(snapshot.name, describeFault(step));
        yield step;
      }
    } finally {
      await file.close();
    }
  }

  async prune(before?: number): Promise<void> {
    const { disk } = this.options;
    const names = await this.#names();
    const readable = await this.#readHeads(names);
    const firstKept = before ?? readable[keptSnapshots - 1]?.index ?? 0;
    // This goes by names, because `list` leaves out a file with a damaged header, which can still contain deleted jobs.
    for (const name of names.filter((one) => indexOfName(one) < firstKept)) {
      await disk.remove(`${this.#directory}/${name}`);
      await disk.syncDirectory(this.#directory);
    }
  }

  /** Returns the names of all snapshot files, newest first. */
  async #names(): Promise<string[]> {
    return (await this.options.disk.list(this.#directory)).filter(isSnapshotName).reverse();
  }

  #identityOf(index: number): SegmentIdentity {
    return snapshotIdentity(this.options.identity, index);
  }

  async #head(name: string): Promise<StoredSnapshot | SnapshotFault> {
    const file = await this.options.disk.open(`${this.#directory}/${name}`, "read");
    try {
      return await readSnapshotHead(file, name, this.#identityOf(indexOfName(name)));
    } finally {
      await file.close();
    }
  }
}

/**
 * A snapshot is synced after this many written bytes. A single large sync at the end would delay the small syncs of the
 * log.
 */
const syncStepBytes = 1024 * 1024;

class Writer implements SnapshotWriter {
  #position = 0;
  #dirtyBytes = 0;
  #chain: number;
  #chunks = 0;
  #bytes = 0;
  #sum = 0;
  #failure: unknown;
  #ended = false;
  readonly #seed: number;

  constructor(
    private readonly file: DiskFile,
    private readonly temporary: string,
    private readonly path: string,
    private readonly meta: SnapshotMeta,
    private readonly identity: SegmentIdentity,
    private readonly options: SnapshotFilesOptions,
    private readonly check: () => Promise<StoredSnapshot>,
  ) {
    this.#seed = seedOf(encodeSegmentHeader(identity));
    this.#chain = this.#seed;
  }

  async write(chunk: Uint8Array): Promise<void> {
    if (this.#chunks === 0) await this.#begin();
    const number = this.#chunks++;
    this.#bytes += chunk.length;
    this.#sum = checksum(chunk, this.#sum);
    await this.#record(kinds.snapshotChunk, number, chunk);
  }

  async finish(): Promise<StoredSnapshot> {
    const { disk, failpoint } = this.options;
    if (this.#chunks === 0) await this.#begin();
    const end = new Uint8Array(20);
    const view = new DataView(end.buffer);
    putU64(view, 0, this.#chunks);
    putU64(view, 8, this.#bytes);
    view.setUint32(16, this.#sum, true);
    await this.#record(kinds.snapshotEnd, this.#chunks, end);
    await this.#once(() => this.file.sync());
    await this.file.close();
    this.#ended = true;
    failpoint?.("snapshot.beforeRename");
    await disk.rename(this.temporary, this.path);
    failpoint?.("snapshot.afterRename");
    await disk.syncDirectory(this.path.slice(0, this.path.lastIndexOf("/")));
    return this.check();
  }

  async abort(): Promise<void> {
    if (this.#ended) return;
    this.#ended = true;
    await this.file.close();
    await this.options.disk.remove(this.temporary);
  }

  async #begin(): Promise<void> {
    await this.#once(() => this.file.write([encodeSegmentHeader(this.identity)], 0));
    this.#position = segmentHeaderBytes;
    const { conf, history = new Uint8Array() } = this.meta;
    const body = new Uint8Array(metaHeadBytes + conf.length + history.length);
    const view = new DataView(body.buffer);
    putU64(view, 0, this.meta.index);
    putU64(view, 8, this.meta.term);
    view.setUint32(16, conf.length, true);
    body.set(conf, metaHeadBytes);
    body.set(history, metaHeadBytes + conf.length);
    const kind = this.meta.received === true ? kinds.snapshotReceived : kinds.snapshotMeta;
    await this.#record(kind, this.meta.index, body);
  }

  async #record(kind: number, index: number, body: Uint8Array): Promise<void> {
    // Only the header is encoded here. A chunk can be a megabyte and is not copied.
    const { bytes, sum } = headerFor(this.#seed, kind, index, body, this.#chain);
    const position = this.#position;
    this.#chain = sum;
    this.#position = aligned(position + recordHeaderBytes + body.length, alignmentOf("snapshot"));
    await this.#once(() => this.file.write([bytes, body], position));
    this.#dirtyBytes += body.length;
    if (this.#dirtyBytes < syncStepBytes) return;
    this.#dirtyBytes = 0;
    await this.#once(() => this.file.sync());
  }

  /** Runs a write or sync, unless an earlier one has failed. */
  async #once(run: () => Promise<void>): Promise<void> {
    if (this.#failure !== undefined) throw this.#failure;
    if (this.#ended) throw new Error(`${this.path}: the snapshot is already finished`);
    try {
      await run();
    } catch (error) {
      this.#failure = error;
      throw error;
    }
  }
}

function headerFor(
  seed: number,
  kind: number,
  index: number,
  body: Uint8Array,
  chain: number,
): { bytes: Uint8Array; sum: number } {
  const bytes = new Uint8Array(recordHeaderBytes);
  return {
    bytes,
    sum: putRecordHeader(new DataView(bytes.buffer), 0, seed, kind, index, body.length, checksum(body, seed), chain),
  };
}

function snapshotName(index: number, term: number): string {
  return `${String(index).padStart(16, "0")}-${String(term).padStart(10, "0")}.snap`;
}

export function isSnapshotName(name: string): boolean {
  return /^\d{16}-\d{10,16}\.snap$/.test(name);
}

export function indexOfName(name: string): number {
  return Number(name.slice(0, 16));
}

export function snapshotIdentity(identity: StorageIdentity, index: number): SegmentIdentity {
  return {
    purpose: "snapshot",
    clusterId: identity.clusterId,
    nodeId: identity.nodeId,
    shard: identity.shard,
    salt: identity.salt,
    number: index,
  };
}

/** An error in a snapshot file and its position. */
export interface SnapshotFault {
  /** The record's number, where 0 is the meta record. It is absent if the fault is in the header. */
  record?: number;
  offset: number;
  what: string;
}

function describeFault({ record, offset, what }: SnapshotFault): string {
  return record === undefined ? what : `record ${record} at offset ${offset}: ${what}`;
}

/** Reads a snapshot's metadata, or returns the fault if it is invalid. */
export async function readSnapshotHead(
  file: DiskFile,
  name: string,
  identity: SegmentIdentity,
): Promise<StoredSnapshot | SnapshotFault> {
  const header = headerProblem(await file.read(0, segmentHeaderBytes), identity);
  if (header !== undefined) return { offset: 0, what: header };
  const bytes = await file.size();
  const step = await new SegmentReader(
    file,
    seedOf(encodeSegmentHeader(identity)),
    alignmentOf("snapshot"),
    segmentHeaderBytes,
    bytes,
  ).next();
  const meta = metaOf(step);
  if (typeof meta === "string") return inMeta(meta);
  if (meta.index !== identity.number || name !== snapshotName(meta.index, meta.term))
    return inMeta("its name does not match its meta record");
  return { name, bytes, ...meta };
}

function inMeta(what: string): SnapshotFault {
  return { record: 0, offset: segmentHeaderBytes, what };
}

/** Checks and yields a snapshot's chunks. If it finds a fault, that is the last item. */
export async function* readSnapshot(
  file: DiskFile,
  identity: SegmentIdentity,
): AsyncIterable<Uint8Array | SnapshotFault> {
  const problem = headerProblem(await file.read(0, segmentHeaderBytes), identity);
  if (problem !== undefined) return yield { offset: 0, what: problem };
  const seed = seedOf(encodeSegmentHeader(identity));
  const reader = new SegmentReader(file, seed, alignmentOf("snapshot"), segmentHeaderBytes, await file.size());
  const first = await reader.next();
  const meta = metaOf(first);
  if (typeof meta === "string") return yield inMeta(meta);
  let chain = first.type === "record" ? first.record.sum : 0;
  let chunks = 0;
  let bytes = 0;
  let sum = 0;
  for (;;) {
    const step = await reader.next();
    if (step.type === "end")
      return yield { record: step.number, offset: step.offset, what: "the snapshot ends without its end record" };
    if (step.type === "damaged") return yield { record: step.number, offset: step.offset, what: step.what };
    const { record } = step;
    const place = { record: record.number, offset: record.offset };
    if (record.chain !== chain)
      return yield { ...place, what: "a record is corrupt or missing, because its checksum does not match" };
    chain = record.sum;
    if (record.kind === kinds.snapshotEnd) {
      const view = new DataView(record.body.buffer, record.body.byteOffset, record.body.byteLength);
      if (
        record.body.length !== 20 ||
        getU64(view, 0) !== chunks ||
        getU64(view, 8) !== bytes ||
        view.getUint32(16, true) !== sum
      ) {
        return yield { ...place, what: "the totals do not match the chunks" };
      }
      return;
    }
    if (record.kind !== kinds.snapshotChunk || record.index !== chunks)
      return yield { ...place, what: `part ${chunks} of the file is missing` };
    chunks++;
    bytes += record.body.length;
    sum = checksum(record.body, sum);
    yield record.body;
  }
}

function metaOf(step: ReadStep): SnapshotMeta | string {
  if (step.type === "end") return "the file is empty";
  if (step.type === "damaged") return step.what;
  const { body, kind } = step.record;
  const received = kind === kinds.snapshotReceived;
  if ((!received && kind !== kinds.snapshotMeta) || body.length < metaHeadBytes)
    return "the first record is not the meta record";
  const view = new DataView(body.buffer, body.byteOffset, body.byteLength);
  const confEnd = metaHeadBytes + view.getUint32(16, true);
  const meta = { index: getU64(view, 0), term: getU64(view, 8), conf: body.slice(metaHeadBytes, confEnd), received };
  return confEnd < body.length ? { ...meta, history: body.slice(confEnd) } : meta;
}

export interface CopiedSnapshot {
  snapshot: StoredSnapshot;
  /** The identity of the node that wrote the snapshot. */
  identity: StorageIdentity;
  /** Returns every chunk after checking it. Throws SnapshotDamaged. */
  read(): AsyncIterable<Uint8Array>;
}

/** Lists the snapshots in a directory, newest first, whichever node wrote them. */
export async function copiedSnapshots(disk: Disk): Promise<string[]> {
  return (await disk.list("snapshots")).filter(isSnapshotName).reverse();
}

/** Opens a snapshot under the identity in its own header. Throws SnapshotDamaged. */
export async function openCopiedSnapshot(disk: Disk, name: string): Promise<CopiedSnapshot> {
  const file = await disk.open(`snapshots/${name}`, "read");
  const identity = await file
    .read(0, segmentHeaderBytes)
    .then(decodeSegmentHeader)
    .finally(() => file.close());
  if (typeof identity === "string") throw new SnapshotDamaged(name, identity);
  const files = new SnapshotFiles({ disk, identity });
  const snapshot = (await files.list()).find((one) => one.name === name);
  if (snapshot === undefined)
    throw new SnapshotDamaged(
      name,
      "the snapshot file's name does not match its content; check whether the file was renamed",
    );
  return { snapshot, identity, read: () => files.read(snapshot) };
}
