// The view of a job, through which features read it by name. `s.job(row)` returns it for an unfinished job, and
// `readArchivedJob` for the record of a finished one.
//
// A view copies nothing, and reads a part each time that you ask for it. A part that you keep, and any bytes that you
// take from it, are valid only until the job changes.

import { ArchivedJobReader, JobDocumentReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { formatJobId } from "@corvo/protocol";
import type { State } from "./state.js";
import type { AnyTable } from "./table.js";
import { noBytes } from "./tables/bytes.js";

export interface JobView {
  readonly id: string;
  readonly seq: number;
  readonly createdMs: number;
  /** A value of `JobState`. */
  readonly state: number;
  /** The full name of the queue that the job is in. Its request names the queue to which it was added. */
  readonly queueName: string;
  /** The number of attempts so far. */
  readonly attempt: number;
  /** When the job was last fetched, and when it last failed. Each is 0 if that has not happened. */
  readonly startedMs: number;
  readonly failedMs: number;
  /** The request that created the job, with its payload and all of its options. */
  readonly request: EnqueueRequestReader;
  readonly requestBytes: Uint8Array;
  /** What the job has accumulated since, such as its result and its failures. See `document.ts`. */
  readonly document: JobDocumentReader;
  readonly documentBytes: Uint8Array;
  /** Returns the values of the job's rows in a table whose `owner` is "job", oldest first. */
  recordsIn(table: AnyTable): Uint8Array[];
}

/** Most jobs never get a document, so they share this one. */
export const emptyDocument = new JobDocumentReader().read(noBytes);

/** An unfinished job. The view is valid until the job finishes or is deleted. */
export class LiveJob implements JobView {
  constructor(
    private readonly s: State,
    readonly row: number,
  ) {}

  get id(): string {
    return this.s.jobId(this.row);
  }

  get seq(): number {
    return this.s.jobs.seq(this.row);
  }

  get createdMs(): number {
    return this.s.jobs.createdMs(this.row);
  }

  get state(): number {
    return this.s.jobs.state(this.row);
  }

  get queueName(): string {
    return this.s.queueOfJob(this.row).name;
  }

  get attempt(): number {
    return this.s.jobs.attempt(this.row);
  }

  get startedMs(): number {
    return this.s.jobs.startedMs(this.row);
  }

  get failedMs(): number {
    return this.s.jobs.failedMs(this.row);
  }

  get requestBytes(): Uint8Array {
    return this.s.arena.view(this.s.jobs.request(this.row));
  }

  get documentBytes(): Uint8Array {
    const address = this.s.jobs.document(this.row);
    return address === 0 ? noBytes : this.s.arena.view(address);
  }

  get request(): EnqueueRequestReader {
    return this.s.readRequest(this.row, new EnqueueRequestReader());
  }

  get document(): JobDocumentReader {
    const { arena, jobs } = this.s;
    const address = jobs.document(this.row);
    if (address === 0) return emptyDocument;
    const start = arena.start(address);
    return new JobDocumentReader().read(arena.memory(address), start, start + arena.length(address));
  }

  recordsIn(table: AnyTable): Uint8Array[] {
    return table.ownedBy(this.s, this.row).map(({ bytes }) => bytes);
  }
}

/** A job's record in the archive. It also has the other fields of the message `ArchivedJob`, such as `endedMs`. */
export class ArchivedJob extends ArchivedJobReader implements JobView {
  get id(): string {
    return formatJobId(this.createdMs, this.seq);
  }

  get queueName(): string {
    return this.queueText;
  }

  get request(): EnqueueRequestReader {
    return new EnqueueRequestReader().read(this.buf, this.requestStart, this.requestEnd);
  }

  get document(): JobDocumentReader {
    return new JobDocumentReader().read(this.buf, this.documentStart, this.documentEnd);
  }

  recordsIn(table: AnyTable): Uint8Array[] {
    return this.records.filter(({ kind }) => kind === table.kind).map(({ contentBytes }) => contentBytes);
  }
}

export function readArchivedJob(record: Uint8Array): ArchivedJob {
  return new ArchivedJob().read(record);
}

/** Returns a job's latest checkpoint as it is stored. It may be empty, or a reference. */
export function checkpointOf(job: Pick<JobView, "request" | "document">): Uint8Array {
  const { document } = job;
  return (document.checkpointJsonEnd === 0 ? job.request : document).checkpointJsonBytes;
}
