// Reads the payloads of the search index's rows, on one of its threads. A row only says where its payload is: in a value,
// in the job's record in the archive, or in the engine's memory. The thread reads the first two from the archive's files,
// and asks the main thread for the rest.

import { type ArchivePlace, isReference, parseReference } from "@corvo/engine";
import { ArchivedJobReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";

/** The columns that `PayloadReader` needs. */
export const payloadColumns = "j.seq, j.created, j.segment, j.position, j.reference";

/** Where a job's payload is. */
export interface PayloadLocation {
  seq: number;
  created: number;
  /** With `position`, this is the place of a finished job's record. Both are null for an unfinished job. */
  segment: number | null;
  position: number | null;
  /** The encoded reference to the payload's value, or null for a small payload. */
  reference: Uint8Array | null;
}

/** A payload's bytes. A job is `gone` if it was deleted or has expired, and the search index has not heard of it yet. */
export type Payload = Uint8Array | "gone" | "damaged";

/** The part of `ArchiveFileReader` that the search index uses. */
export interface ArchiveFiles {
  readValue(place: ArchivePlace, seq: number, length: number): Uint8Array | undefined;
  readJob(place: ArchivePlace, seq: number): Uint8Array | undefined;
}

/** Asks the engine for the current payloads of some jobs. */
export interface PayloadRequest {
  seqs: number[];
  /** Whether to return the bytes of values. Otherwise their references are returned, which keeps the response small. */
  readsValues: boolean;
}

/** The main thread hands over this many small payloads at once, which takes it a fraction of a millisecond. */
const batchJobsMax = 256;

const request = new EnqueueRequestReader();
const archived = new ArchivedJobReader();
const emptyObject = Buffer.from("{}");

/** Returns the payload field of a stored request. It has either the payload or a reference to it. */
export function payloadOfRequest(bytes: Uint8Array, start = 0, end = bytes.length): Uint8Array {
  const r = request.read(bytes, start, end);
  return r.payloadJsonEnd > r.payloadJsonStart ? bytes.subarray(r.payloadJsonStart, r.payloadJsonEnd) : emptyObject;
}

/** Returns the payload field of an encoded `ArchivedJob`. */
export function payloadOfRecord(bytes: Uint8Array): Uint8Array {
  const r = archived.read(bytes);
  return payloadOfRequest(bytes, r.requestStart, r.requestEnd);
}

export function textOf(payload: Uint8Array): string {
  return Buffer.from(payload.buffer, payload.byteOffset, payload.length).toString();
}

/** Reads payloads synchronously. */
export class PayloadReader {
  constructor(
    private readonly files: ArchiveFiles,
    /** Blocks until the main thread has responded, and returns one payload for each job. */
    private readonly askEngine: (request: PayloadRequest) => Payload[],
  ) {}

  /**
   * Yields each job with a function that reads its payload. The bytes are valid until the next read. Batches for the
   * main thread start at `expected` jobs and grow, so a caller that stops early wastes little.
   */
  *each<Job extends PayloadLocation>(jobs: Iterable<Job>, expected = 16): Generator<[Job, () => Payload]> {
    let batch: Job[] = [];
    let size = Math.min(expected, batchJobsMax);
    for (const job of jobs) {
      batch.push(job);
      if (batch.length < size && isInMemory(batch[0])) continue;
      if (batch.length === size) size = Math.min(2 * size, batchJobsMax);
      yield* this.eachOfBatch(batch);
      batch = [];
    }
    yield* this.eachOfBatch(batch);
  }

  private *eachOfBatch<Job extends PayloadLocation>(batch: readonly Job[]): Generator<[Job, () => Payload]> {
    const seqs = batch.filter(isInMemory).map(({ seq }) => seq);
    let handedOver: Payload[] | undefined;
    let count = 0;
    for (const job of batch) {
      const at = isInMemory(job) ? count++ : -1;
      const field = (): Payload | undefined =>
        at === -1 ? this.fieldOnDisk(job) : (handedOver ??= this.askEngine({ seqs, readsValues: false }))[at];
      yield [job, () => this.resolve(job.seq, field())];
    }
  }

  private fieldOnDisk({ seq, segment, position, reference }: PayloadLocation): Uint8Array | undefined {
    if (reference !== null) return reference;
    const record = orUndefined(() => this.files.readJob({ segment: segment!, offset: position! }, seq));
    return record && payloadOfRecord(record);
  }

  /**
   * A record may be missing from the files because it is not written yet, or because the job has changed since. Only the
   * main thread can tell that from damage.
   */
  private resolve(seq: number, field: Payload | undefined): Payload {
    let payload = field;
    if (typeof field === "object" && isReference(field)) {
      const reference = parseReference(field);
      payload = orUndefined(() => this.files.readValue(reference, seq, reference.length));
    }
    return payload ?? this.askEngine({ seqs: [seq], readsValues: true })[0];
  }
}

function isInMemory({ segment, reference }: PayloadLocation): boolean {
  return segment === null && reference === null;
}

function orUndefined(read: () => Uint8Array | undefined): Uint8Array | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
