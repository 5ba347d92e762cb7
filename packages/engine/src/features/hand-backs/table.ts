// What the engine remembers about a workflow that was handed back.

import { HandBacksSchema } from "@corvo/gen/corvo/internal/v1/job_pb.js";
import type { State } from "../../core/state.js";
import { defineTable, type RowIn } from "../../core/table.js";
import { numericKey } from "../../core/tables/bytes.js";
import { usesSteps } from "../steps/tables.js";

/**
 * The key is the job's sequence number. The timer parks the job, and runs only while the job makes no progress.
 *
 * - `fence` belongs to the latest lease that has handed the job back.
 * - `isOverdue` says that the timer has fired while yet another worker was trying the job.
 */
export const handBackTable = defineTable({
  kind: 76,
  owner: "namespace",
  value: HandBacksSchema,
  servingTimers: true,
  numbers: ["seq", "fence"],
  flags: ["isOverdue"],
});
export type HandBacks = RowIn<typeof handBackTable>;

export function findHandBacks(s: State, row: number): HandBacks | undefined {
  if (handBackTable.count(s) === 0 || !s.jobs.hasFlag(row, usesSteps)) return undefined;
  return handBackTable.find(s, s.queueOfJob(row).namespace, numericKey(s.jobs.seq(row)));
}
