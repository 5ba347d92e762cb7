// Undoes the deletion of jobs. `corvo undelete` replays a backup into an engine of its own, which makes a copy of each job
// just before it is deleted (`copies.ts`). The live engine then adds those copies under their old IDs (`restore.ts`).
// The reasons for the rules are in server/src/backup/README.md, under "Undoing a delete".

import { UndeleteJobsRequestSchema, UndeleteService } from "@corvo/gen/corvo/v1/undelete_pb.js";
import { command, defineFeature } from "../../core/feature.js";
import { readArchivedJob } from "../../core/job-view.js";
import { findQueueByFullName, isVisible, recordState } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { defineTable } from "../../core/table.js";
import { decode } from "../../core/tables/bytes.js";
import { noNamespace } from "../../core/tables/entities.js";
import type { Queue } from "../../core/tables/queues.js";
import { finishedSeqs } from "../dependencies/lookups.js";
import { idsToLookUp, offerFinished, offerUnfinished, readCopy } from "./copies.js";
import { undeleteHoldRules } from "./hold.js";
import { hasExpired, undeleteJobs } from "./restore.js";

/** The keys are the IDs of the clusters from which this server was restored, directly or in several steps. */
const formerClusters = defineTable({ kind: 39, owner: "server", administrative: true });

export const undelete = defineFeature({
  tables: [formerClusters],
  holds: [undeleteHoldRules],
  commands: [command(UndeleteService.method.undeleteJobs, undeleteJobs)],
  queries: {
    hasExpired,
    /** Offers every job to the engine's `JobCollector`, as if it were about to be deleted. */
    offerAllJobs(s): void {
      for (let row = 0; row < s.jobs.rows; row++)
        if (s.jobs.state(row) !== 0 && isVisible(s, row)) offerUnfinished(s, row);
      for (const queue of s.queues.bySerial.values()) offerFinishedJobsOf(s, queue);
    },
    /** Returns the sequence numbers of the jobs that the leader must look up for an encoded `UndeleteJobsRequest`. */
    lookupsOfUndelete(s, _tenant, body: Uint8Array): number[] {
      try {
        const copies = decode(UndeleteJobsRequestSchema, body).copies.flatMap((bytes) => readCopy(bytes) ?? []);
        return finishedSeqs(s, copies.flatMap(idsToLookUp));
      } catch {
        return []; // A malformed request is rejected when it is applied.
      }
    },
  },
  properties: { formerClusterIds: (s): string[] => Array.from(formerClusters.rows(s), ({ key }) => key) },
  hooks: {
    restoredFromBackup(s, clusterId) {
      if (s.placement.shard === 0) formerClusters.findOrAdd(s, noNamespace, clusterId);
    },
    deleting(s, rows) {
      if (s.options.collector !== undefined) for (const row of rows) offerUnfinished(s, row);
    },
    finishedJobDeleted(s, job) {
      offerFinished(s, job, findQueueByFullName(s, job.queueBytes)!);
    },
    queueDestroyed: offerFinishedJobsOf,
  },
});

function offerFinishedJobsOf(s: State, queue: Queue): void {
  for (const { bytes, place } of s.options.collector?.recordsOf(queue.name) ?? []) {
    const job = readArchivedJob(bytes);
    if (recordState(s, job.seq, queue, job.state, place.segment, place.offset) > 0) offerFinished(s, job, queue);
  }
}
