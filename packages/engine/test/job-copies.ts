// Stands in for `corvo undelete`: it collects the jobs that a test's engine deletes, and brings them back to that engine.

import { ArchivedJobReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { UndeleteJobsRequestSchema, UndeleteJobsResponseSchema } from "@corvo/gen/corvo/v1/undelete_pb.js";
import { formatJobId, Verb } from "@corvo/protocol";
import { decode, encode, textOf } from "../src/core/tables/bytes.js";
import type { JobCollector, OfferedJob } from "../src/index.js";
import type { Answer, Bench } from "./kit.js";

type Copies = Map<number, { id: string; rank: number; index: number; copy: Uint8Array }>;

export class JobCopies implements JobCollector {
  private deleted: Copies = new Map();
  private backup: Copies = new Map();
  /** The copies of the jobs that have been brought back already. */
  private readonly used: Copies = new Map();

  constructor(private readonly bench: Bench) {
    bench.options.collector = this;
  }

  get ids(): string[] {
    return [...this.deleted.values()].map(({ id }) => id);
  }

  offer({ seq, createdMs, endedMs, copy }: OfferedJob): void {
    const rank = endedMs === 0 ? seq + 1e9 : seq;
    this.deleted.set(seq, { id: formatJobId(createdMs, seq), rank, index: this.bench.index, copy: copy()! });
  }

  undeleted(seq: number): void {
    if (this.deleted.has(seq)) this.used.set(seq, this.deleted.get(seq)!);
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

  /** Brings back the jobs with these IDs, or all jobs. `from` can choose the copies of the `backup`, or the `used` ones. */
  undelete(ids: string[], { namespace, from }: { namespace?: string; from?: string } = {}): Answer {
    const all = from === "backup" ? this.backup : from === "used" ? this.used : this.deleted;
    const chosen = [...all.values()].filter(({ id }) => ids.length === 0 || ids.includes(id));
    const copies = chosen.sort((a, b) => a.rank - b.rank).map(({ copy }) => copy);
    const knownIndex = BigInt(from === "backup" ? 0 : from === "used" ? chosen[0].index : this.bench.index);
    const body = encode(UndeleteJobsRequestSchema, { copies, knownIndex });
    return this.bench.apply({ verb: Verb.UNDELETE, body, namespace });
  }
}

/** Shows the last outcome of each job, with the first clause of each note. */
export function showOutcomes(response: Uint8Array): string {
  const latest = new Map(decode(UndeleteJobsResponseSchema, response).jobs.map((job) => [job.jobId, job]));
  const show = (note: string): string => ` (${note.split(/[,.]/)[0]})`;
  const shown = [...latest.values()].map(
    (job) => `${job.jobId} ${job.state || "skipped"}${job.notes.map(show).join("")}`,
  );
  return shown.join(" | ") || "nothing";
}
