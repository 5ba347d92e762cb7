import { findSeq40 } from "../state/resolve.js";
import { JobState } from "../tables/job-table.js";
import { type JobBrief, jobBrief, type LeaseRecord, leaseRecord } from "./brief.js";
import { QueueReads } from "./queue-reads.js";

/** Reads parts of live jobs, which is faster than reading their records. */
export class BriefReads extends QueueReads {
  /** Undefined: the job is not live. */
  briefOfLive(id: { createdMs: number; seq40: number }): JobBrief | undefined {
    const row = findSeq40(this.state, this.tenant, id.createdMs, id.seq40);
    return row < 0 ? undefined : jobBrief(this.state, this.tenant, row);
  }

  /** The lease of an active job, without reading the job. Undefined: the job is not active. */
  leaseOfLive(id: { createdMs: number; seq40: number }): LeaseRecord | undefined {
    const row = findSeq40(this.state, this.tenant, id.createdMs, id.seq40);
    return row < 0 || this.state.jobs.state(row) !== JobState.active ? undefined : leaseRecord(this.state, row);
  }
}
