// Stands in for `corvo undelete`: it collects the jobs that a test's engine deletes, and brings them back to that engine.

import { ArchivedJobReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { UndeleteJobsRequestSchema, UndeleteJobsResponseSchema } from "@corvo/gen/corvo/v1/undelete_pb.js";
import { formatJobId, Verb } from "@corvo/protocol";
import { decode, encode, textOf } from "../src/core/tables/bytes.js";
import type { JobCollector, OfferedJob } from "../src/index.js";
import type { Answer, Bench } from "./kit.js";

type Copies = Map<number, { id: string; rank: number; copy: Uint8Array }>;

export class JobCopies implements JobCollector {
  private deleted: Copies = new Map();
  private backup: Copies = new Map();

  constructor(private readonly bench: Bench) {
    bench.options.collector = this;
  }

  get ids(): string[] {
    return [...this.deleted.values()].map(({ id }) => id);
  }

  offer(job: OfferedJob): void {
    if (this.deleted.has(job.seq)) return;
    const workflow = job.copyWorkflow();
    const rank = workflow[0].seq + (job.endedMs === 0 ? 1e9 : 0);
    for (const { seq, createdMs, copy } of workflow)
      if (!this.deleted.has(seq)) this.deleted.set(seq, { id: formatJobId(createdMs, seq), rank, copy: copy! });
  }

  undeleted(seq: number): void {
    this.deleted.delete(seq);
  }

  recordsOf(queue: string) {
    return [...this.bench.archive.records.values()].filter(({ bytes }) => {
      const { queueStart, queueEnd } = new ArchivedJobReader().read(bytes);
      return textOf(bytes, queueStart, queueEnd) === queue;
    });
  }

  backUp(): void {
    const { deleted } = this;
    this.deleted = this.backup = new Map();
    this.bench.engine.offerAllJobs();
    this.deleted = deleted;
  }

  /** Brings back the jobs with these IDs, or all jobs. `from` can choose the copies of the `backup`. */
  undelete(ids: string[], { namespace, from }: { namespace?: string; from?: string } = {}): Answer {
    const all = from === "backup" ? this.backup : this.deleted;
    const chosen = [...all.values()].filter(({ id }) => ids.length === 0 || ids.includes(id));
    const copies = chosen.sort((a, b) => a.rank - b.rank).map(({ copy }) => copy);
    const body = encode(UndeleteJobsRequestSchema, { copies });
    return this.bench.apply({ verb: Verb.UNDELETE, body, namespace });
  }
}

/** Shows the outcome of each job, with the first clause of each note. */
export function showOutcomes(response: Uint8Array): string {
  const show = (note: string): string => ` (${note.split(/[,.]/)[0]})`;
  const shown = decode(UndeleteJobsResponseSchema, response).jobs.map(
    (job) => `${job.jobId} ${job.state || "skipped"}${job.notes.map(show).join("")}`,
  );
  return shown.join(" | ") || "nothing";
}
