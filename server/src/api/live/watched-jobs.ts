// Reports changes to the individual jobs that a dashboard has subscribed to by ID.

import type { MessageInitShape } from "@bufbuild/protobuf";
import type { JobSummarySchema } from "@corvo/gen/corvo/v1/search_pb.js";
import { parseJobId } from "@corvo/protocol";
import type { Call } from "@corvo/transport";
import { readsOf } from "../../rpc/context.js";
import { findJob } from "../../rpc/find-job.js";
import { jobSummary } from "../services/job.js";
import type { Part } from "./board.js";
import type { LiveDeps } from "./deps.js";
import type { JobChanges, WatchedJob } from "./job-changes.js";

/** A watched job, and what the subscriber has been told about it. */
interface ShownJob {
  id: string;
  seq: number;
  job: WatchedJob;
  /**
   * Records how up to date the subscriber's copy of the job is. This is the value that `job.changedSeq` had when the
   * job was last sent, or -1 if the job has not been sent yet.
   */
  sentSeq: number;
  /** This is true once the subscriber has been told that the job does not exist. */
  isGone: boolean;
}

/** Tracks the jobs that one subscriber watches by ID. */
export class WatchedJobs {
  private readonly unknown: string[] = [];
  private readonly shown: ShownJob[] = [];

  constructor(
    private readonly deps: LiveDeps,
    private readonly changes: JobChanges,
    ids: readonly string[],
  ) {
    for (const id of new Set(ids)) {
      const parsed = parseJobId(id);
      if (!parsed) {
        this.unknown.push(id);
        continue;
      }
      const seq = deps.replica.engine.seqOf(parsed);
      this.shown.push({ id, seq, job: changes.watch(seq), sentSeq: -1, isGone: false });
    }
  }

  /** Makes the next response include every watched job again. */
  restart(): void {
    for (const one of this.shown) {
      one.sentSeq = -1;
      one.isGone = false;
    }
  }

  /** Returns the jobs that have changed or disappeared since the last call, or undefined if there are none. */
  async next(call: Call): Promise<Part | undefined> {
    const changed = this.shown.filter(({ job, sentSeq }) => job.changedSeq > sentSeq);
    const goneJobIds = this.unknown.splice(0);
    if (changed.length + goneJobIds.length === 0) return undefined;
    const jobs: MessageInitShape<typeof JobSummarySchema>[] = [];
    for (const one of changed) {
      one.sentSeq = one.job.changedSeq;
      const id = parseJobId(one.id)!;
      // Unfinished jobs are in memory, so only a finished job needs the slower lookup.
      const record = readsOf(this.deps, call).findLive(id) ?? (await findJob(this.deps, call, one.id));
      const wasGone = one.isGone;
      one.isGone = record === undefined || record.id !== one.id;
      if (record !== undefined && !one.isGone) jobs.push(jobSummary(record));
      // A missing job is reported only once. The ID may belong to another tenant's job, and repeated reports would
      // reveal when that job changes.
      else if (!wasGone) goneJobIds.push(one.id);
    }
    return jobs.length + goneJobIds.length === 0 ? undefined : { jobs, goneJobIds };
  }

  close(): void {
    for (const { seq } of this.shown.splice(0)) this.changes.release(seq);
  }
}
