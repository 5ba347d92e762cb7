// Lets the counts of finished families give way when memory is short. Each workflow with a child leaves such a row behind
// for the whole retention period, so an import would otherwise fill the memory with the jobs that it has finished.

import { parseJobId } from "@corvo/protocol";
import { marks, roomBelow } from "../../core/reserve.js";
import { findJob } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { type AnyRow, defineTable, type Table } from "../../core/table.js";
import { encodeUtf8 } from "../../core/tables/bytes.js";
import { noNamespace } from "../../core/tables/entities.js";
import { serverTenant } from "../../core/tenant.js";

/** Has at most one row, with the serial of the family that the next entry looks at first. */
export const forgettingTable = defineTable({ kind: 65, owner: "server", numbers: ["next"], shard: () => undefined });

const visitedPerEntry = 256;
/** About what a family's row takes. */
const familyBytes = 200;
/** Families are left alone while they take less than this part of their namespace's memory. */
const partKept = 1 / 32;

/** Visits the next few families, and removes those whose parent and children have all finished, if they are in the way. */
export function forgetFinishedFamilies(s: State, families: Table<AnyRow & { pending: number }>): void {
  if (s.level < 2 || s.freeBytes === Infinity || families.count(s) * familyBytes <= s.memory.total * partKept) return;
  const cursor = forgettingTable.findOrAdd(s, noNamespace, "");
  const next = families
    .rows(s, families.bySerial(s, cursor.next))
    .take(visitedPerEntry + 1)
    .toArray();
  cursor.next = next[visitedPerEntry]?.serial ?? 0;
  for (const family of next.slice(0, visitedPerEntry))
    if (family.pending === 0 && areInTheWay(s, families, family.namespace) && hasParentFinished(s, family.key))
      family.remove();
}

function areInTheWay(s: State, families: Table<AnyRow>, namespace: number): boolean {
  const areMany = families.share(s, namespace).own * familyBytes > s.memory.of(namespace) * partKept;
  return areMany && roomBelow(s, marks.finishedFamily, { namespace, queueBytes: 0 }) <= 0;
}

/** A parent that is only a label can get further children at any time, so it never counts as finished. */
function hasParentFinished(s: State, parentId: string): boolean {
  const id = encodeUtf8(parentId);
  return parseJobId(parentId) !== undefined && findJob(s, id, 0, id.length, serverTenant) < 0;
}
