// Counts the outcomes of the jobs that have the same `parent_id`. The parent is only a label, and need not exist.

import { EnqueueRequestSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { parseJobId } from "@corvo/protocol";
import { defineFeature, jobFlag } from "../../core/feature.js";
import { findJobById, findVisible } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { defineTable, type RowIn } from "../../core/table.js";
import { encodeUtf8 } from "../../core/tables/bytes.js";
import { serverTenant } from "../../core/tenant.js";
import { forgetFinished, forgettingTable, type Leftovers } from "../batches/forget.js";
import {
  checkOutcomes,
  copyOutcomes,
  countJoined,
  countOutcome,
  type OutcomeCounts,
  outcomeColumns,
  purgeRows,
  undoOutcome,
} from "../batches/outcomes.js";

/**
 * The key is the `parent_id`. `firstSeq` is the sequence number of the first child that the row counts. Any older child
 * was counted in an earlier row, which retention or a lack of memory has removed.
 */
/** `lastEndedMs` is in serving time. */
const families = defineTable({ kind: 19, owner: "namespace", numbers: [...outcomeColumns, "lastEndedMs", "firstSeq"] });
const finishedFamilies: Leftovers<RowIn<typeof families>> = {
  table: families,
  cursorKey: "",
  isFinished: (s, family) => family.pending === 0 && hasParentFinished(s, family.key),
};
const hasParent = jobFlag(3);

export type FamilyRecord = OutcomeCounts;

export const children = defineFeature({
  tables: [families, forgettingTable],
  jobOptions: [EnqueueRequestSchema.field.parentId],
  jobFlags: [hasParent],
  linksJobs: true,
  queries: {
    /** Returns the outcomes of a job's children. They cover all queues, so a key with a queue scope gets none. */
    children(s, tenant, parentId: string): FamilyRecord | undefined {
      const family = findVisible(s, families, parentId, tenant);
      return family && copyOutcomes(family);
    },
    /** Returns the counts of all parents in all namespaces, for tests. */
    allFamilies: (s): { namespace: string; parentId: string; counts: FamilyRecord }[] =>
      Array.from(families.rows(s), (row) => ({
        namespace: s.namespaceNames[row.namespace],
        parentId: row.key,
        counts: copyOutcomes(row),
      })),
  },
  hooks: {
    created(s, row, r) {
      if (!r.hasParentId) return;
      const family = families.findOrAdd(s, s.tenant.namespace, r.parentIdBytes);
      if (family.total === 0) family.firstSeq = s.jobs.seq(row);
      countJoined(family);
      s.jobs.setFlag(row, hasParent);
    },
    jobEnded(s, row, state) {
      const family = familyOfJob(s, row);
      if (family === undefined) return;
      countOutcome(family, state);
      family.lastEndedMs = s.servingMs;
    },
    revived(s, row, r, job) {
      const family = families.find(s, s.tenant.namespace, r.parentIdBytes);
      if (family === undefined || job.seq < family.firstSeq) return;
      if (undoOutcome(family, job.state)) s.jobs.setFlag(row, hasParent);
    },
    afterEntry: (s) => forgetFinished(s, finishedFamilies),
    purged: (s, endedBeforeMs) =>
      purgeRows(s, families, (family) => family.pending === 0 && family.lastEndedMs < endedBeforeMs),
    check(s) {
      const live = new Map<number | undefined, number>();
      for (let row = 0; row < s.jobs.rows; row++) {
        if (s.jobs.state(row) === 0 || !s.jobs.hasFlag(row, hasParent)) continue;
        const serial = familyOfJob(s, row)?.serial;
        live.set(serial, (live.get(serial) ?? 0) + 1);
      }
      for (const family of families.rows(s))
        checkOutcomes(family, live.get(family.serial) ?? 0, `the family of ${family.key}`);
    },
  },
});

function familyOfJob(s: State, row: number) {
  return families.find(s, s.queueOfJob(row).namespace, s.job(row).request.parentIdBytes);
}

/** A parent that is only a label can get further children at any time, so it never counts as finished. */
function hasParentFinished(s: State, parentId: string): boolean {
  const id = encodeUtf8(parentId);
  return parseJobId(parentId) !== undefined && findJobById(s, id, serverTenant) < 0;
}
