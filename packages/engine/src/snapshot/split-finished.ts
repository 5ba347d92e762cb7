import { ArchivedJobReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { shardOfQueue } from "@corvo/protocol";
import { chainCursor } from "../batch/chain.js";
import { findEntityOf, findOwnEntity, findQueueByFullName } from "../state/resolve.js";
import type { State } from "../state/state.js";
import { tenantOf } from "../state/tenant.js";
import { EntityKind } from "../tables/entities.js";
import { JobState } from "../tables/job-table.js";
import { countMember, type Members, type Outcome } from "./split-counts.js";

const record = new ArchivedJobReader();
const request = new EnqueueRequestReader();

const outcomeOf: Record<number, Outcome | undefined> = {
  [JobState.completed]: "succeeded",
  [JobState.dead]: "failed",
  [JobState.cancelled]: "cancelled",
};

/** To which shards the finished jobs of chains, batches and parents go. They need these there when they run again. */
export class FinishedLinks {
  /** Shards of the newest steps of chains, by their sequence. */
  readonly steps = new Map<number, number>();
  readonly members: Members = new Map();

  /** `whole`: the state of the server that is divided. */
  constructor(
    private readonly whole: State,
    private readonly shards: number,
  ) {}

  /** `bytes`: a valid record of its archive. */
  add(bytes: Uint8Array): void {
    const { whole: s, shards } = this;
    const job = record.read(bytes, 0, bytes.length);
    const queue = findQueueByFullName(s, bytes, job.queueStart, job.queueEnd);
    const outcome = outcomeOf[job.state];
    if (queue === undefined || outcome === undefined) return;
    const shard = shardOfQueue(bytes.subarray(job.queueStart, job.queueEnd), shards);
    const tenant = tenantOf(queue.namespace);
    const r = request.read(bytes, job.requestStart, job.requestEnd);
    const count = (row: number): void => {
      if (row !== -1) countMember(this.members, shards, s.entities.serial(row), shard, outcome);
    };
    if (r.batchIdEnd > r.batchIdStart && !job.replacedInBatch)
      count(findEntityOf(s, tenant, EntityKind.batch, bytes, r.batchIdStart, r.batchIdEnd));
    if (r.parentIdEnd > r.parentIdStart)
      count(findOwnEntity(s, tenant, EntityKind.child, bytes, r.parentIdStart, r.parentIdEnd));
    const chain = r.hasChain ? findEntityOf(s, tenant, EntityKind.chain, bytes, r.chainIdStart, r.chainIdEnd) : -1;
    if (chain !== -1 && s.entities.int4(chain, chainCursor) === (r.hasChainStep ? r.chainStep : 0))
      this.steps.set(job.seq, shard);
  }
}
