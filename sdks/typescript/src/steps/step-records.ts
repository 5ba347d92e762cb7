// A worker's copy of the step records of its jobs. It is cached between executions, so that a job that resumes on the
// same worker reads only the records that have changed.
import type { StepRecord } from "@corvo/gen/corvo/v1/step_pb.js";

/** The records that have changed since an earlier cursor. */
export interface Changes {
  readonly steps: readonly StepRecord[];
  readonly cursor: string;
}

/** All records of one job, as they were at `cursor`. */
export class Records {
  readonly byName = new Map<string, StepRecord>();
  cursor = "";
  /** An estimate of the memory that this object uses. */
  bytes = 400;

  apply({ steps, cursor }: Changes): void {
    for (const record of steps) {
      this.bytes += bytesOf(record) - bytesOf(this.byName.get(record.name));
      this.byName.set(record.name, record);
    }
    this.cursor = cursor;
  }
}

function bytesOf(record: StepRecord | undefined): number {
  if (!record) return 0;
  const { name, resultJson, error, question, note, signals, children, undos } = record;
  const textLength = name.length + resultJson.length + error.length + question.length + note.length;
  return 800 + 2 * textLength + 100 * (signals.length + children.length + 4 * undos.length);
}

/** Keeps the records of the jobs that left this worker most recently. */
export class RecordCache {
  private readonly jobs = new Map<string, Records>();
  private bytes = 0;

  constructor(private readonly bytesMax = 64 * 1024 * 1024) {}

  /** Removes and returns a job's records, so that two executions of the job never share them. */
  take(jobId: string): Records | undefined {
    const records = this.jobs.get(jobId);
    this.jobs.delete(jobId);
    this.bytes -= records?.bytes ?? 0;
    return records;
  }

  put(jobId: string, records: Records): void {
    this.take(jobId);
    this.jobs.set(jobId, records);
    this.bytes += records.bytes;
    if (this.bytes <= this.bytesMax) return;
    for (const oldest of this.jobs.keys()) {
      this.take(oldest);
      if (this.bytes <= this.bytesMax) return;
    }
  }
}
