import { formatJobId, type Refusal } from "@corvo/protocol";
import { areOnTheirWay } from "../job/move-away.js";
import { quotaOfSchedules } from "../schedule/put.js";
import { findSeq40, notLive } from "../state/resolve.js";
import { tenantNamed } from "../state/tenant.js";
import { EntityKind } from "../tables/entities.js";
import { holderOfKey } from "../unique-key.js";
import { StepResults } from "../worker/request-ids.js";
import { Reads } from "./reads.js";

/** What a shard knows of an ID. `future`: no job has it, but one to come could. */
export const Presence = { other: 0, live: 1, future: 2 } as const;

type Share = { own: number; ofOthers: number };

/** What the server asks one shard on behalf of a request to another. Arguments and results are plain data. */
export class ReadsForOtherShards extends Reads {
  /** For each ID that a step has given to a job for this shard: the job that answers instead. Undefined: none does. */
  jobsInsteadOf(
    given: readonly { namespace: string; jobId: string }[],
  ): ({ jobId: string; outcome: number } | undefined)[] {
    return given.map(({ namespace, jobId }) => {
      const other = StepResults.find(this.state, this.numberOf(namespace), jobId);
      return other && { jobId: formatJobId(other.createdMs, other.seq), outcome: other.outcome };
    });
  }

  /** The `Presence` of each job. `jobs`: the time and the sequence in each ID. */
  presenceOf(jobs: Float64Array): Uint8Array {
    return Uint8Array.from({ length: jobs.length / 2 }, (_, i) => {
      const [createdMs, seq40] = [jobs[2 * i], jobs[2 * i + 1]];
      const row = findSeq40(this.state, this.tenant, createdMs, seq40);
      if (row >= 0) return Presence.live;
      return row !== notLive && createdMs >= this.logTimeMs ? Presence.future : Presence.other;
    });
  }

  /** ID of the job that holds a unique key of a queue. Undefined: it is free. */
  holderOfUniqueKey(namespace: string, queue: string, key: string): string | undefined {
    return holderOfKey(this.state, this.numberOf(namespace), queue, key);
  }

  /** For each job: true if a note that waits here has it, for a queue that the caller may see. */
  sendsJobs(
    { flags, namespace, queueScope }: { flags: number; namespace: string; queueScope?: string },
    ids: readonly { createdMs: number; seq40: number }[],
  ): boolean[] {
    return areOnTheirWay(this.state, tenantNamed(this.state, flags, namespace, queueScope), ids);
  }

  /** Schedules of a namespace in this shard, and those of all namespaces except `default`. */
  shareOfSchedules(namespace: string): Share {
    const number = this.numberOf(namespace);
    const share = this.state.entities.counts.share(EntityKind.schedule, Math.max(0, number));
    return number < 0 ? { ...share, own: 0 } : share;
  }

  /** Why a namespace with these shares of all shards can have no further schedule. */
  quotaOfSchedules(namespace: string, shares: readonly Share[]): Refusal | undefined {
    const sum = (name: keyof Share): number => shares.reduce((all, share) => all + share[name], 0);
    return quotaOfSchedules(this.state, this.numberOf(namespace), { own: sum("own"), ofOthers: sum("ofOthers") });
  }

  /** True while jobs of cleared or destroyed queues wait to be freed. */
  get isSweeping(): boolean {
    return this.state.garbage.rows > 0;
  }

  private numberOf(namespace: string): number {
    return tenantNamed(this.state, 0, namespace).namespace;
  }
}
