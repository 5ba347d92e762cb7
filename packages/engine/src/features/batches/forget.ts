// Lets the rows of finished families, batches and chains give way when memory is short. They stay for the whole retention
// period otherwise, so an import would fill the memory with the jobs that it has finished.

import { type Mark, marks, roomBelow } from "../../core/reserve.js";
import type { State } from "../../core/state.js";
import { type AnyRow, defineTable, type Table } from "../../core/table.js";
import { noNamespace } from "../../core/tables/entities.js";

/** Has a row for each `cursorKey`, with the serial of the row that the next entry looks at first. */
export const forgettingTable = defineTable({ kind: 65, owner: "server", numbers: ["next"], shard: () => undefined });

/** A table whose rows outlast their jobs. */
export interface Leftovers<R extends AnyRow> {
  readonly table: Table<R>;
  readonly cursorKey: string;
  /** How full the memory is before the rows give way, if that is later than usual. */
  readonly mark?: Mark;
  /** Reports whether no job needs the row any longer. */
  isFinished(s: State, row: R): boolean;
  remove?(s: State, row: R): void;
}

const visitedPerEntry = 256;
/** About what such a row takes. */
const rowBytes = 200;
/** A table is left alone while it takes less than this part of a namespace's memory. */
const partKept = 1 / 32;
const outcomeKeptMs = 60_000;

/** Reports whether a caller that polls for an outcome has had the time to see it. `endedMs` is in serving time. */
export function hasEndedAWhileAgo(s: State, endedMs: number): boolean {
  return endedMs + outcomeKeptMs <= s.servingMs;
}

/** Visits the next few rows, and removes those that have finished, if they are in the way. */
export function forgetFinished<R extends AnyRow>(
  s: State,
  { table, cursorKey, isFinished, remove, mark = marks.leftovers }: Leftovers<R>,
): void {
  if (s.level < 2 || s.freeBytes === Infinity || table.count(s) * rowBytes <= s.memory.total * partKept) return;
  const cursor = forgettingTable.findOrAdd(s, noNamespace, cursorKey);
  const next = table
    .rows(s, table.bySerial(s, cursor.next))
    .take(visitedPerEntry + 1)
    .toArray();
  cursor.next = next[visitedPerEntry]?.serial ?? 0;
  for (const row of next.slice(0, visitedPerEntry)) {
    if (!isInTheWay(s, table, row.namespace, mark) || !isFinished(s, row)) continue;
    if (remove === undefined) row.remove();
    else remove(s, row);
  }
}

function isInTheWay(s: State, table: Table<AnyRow>, namespace: number, mark: Mark): boolean {
  const isLarge = table.share(s, namespace).own * rowBytes > s.memory.of(namespace) * partKept;
  return isLarge && roomBelow(s, mark, { namespace, queueBytes: 0 }) <= 0;
}
