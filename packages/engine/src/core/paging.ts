// Pagination for queries that list the rows of a table.

import { canAccessRow } from "./resolve.js";
import type { State } from "./state.js";
import type { AnyRow, Table } from "./table.js";
import type { Tenant } from "./tenant.js";

/**
 * A page ends once the records that were read for it reach this size, including records that the caller may not see. A
 * page is read without yielding, so it must take much less than a second.
 */
export const pageBytesMax = 4 * 1024 * 1024;

/** Reading and sending a step of a chain takes as long as this many bytes of text, however short it is. */
const stepBytes = 200;

/** Returns how much a record counts towards `pageBytesMax`. */
export function recordBytes(textBytes: number, chainSteps: number): number {
  return textBytes + chainSteps * stepBytes;
}

/** Selects one page of a list. */
export interface PageQuery {
  /** The `next` of the previous page, or an empty string for the first page. */
  after: string;
  max: number;
  /** The page ends after reading this many rows, even if few of them matched. The default is 100,000. */
  lookMax?: number;
}

export interface Page<R> {
  found: R[];
  /** The cursor for the next page, which is the serial of the last row that was read. It is empty on the last page. */
  next: string;
}

/** Returns one page of the tenant's rows, newest first. `read` returns undefined to skip a row cheaply. */
export function pageOfNewest<R extends AnyRow, T>(
  s: State,
  tenant: Tenant,
  table: Table<R>,
  { after, max, lookMax = 100_000 }: PageQuery,
  read: (row: R) => T | undefined,
): Page<T> {
  const found: T[] = [];
  const below = Number(after);
  let next = "";
  let bytes = 0;
  let left = lookMax;
  for (const row of table.newestFirst(s, below === 0 ? undefined : table.bySerial(s, below))) {
    if (below !== 0 && row.serial >= below) continue;
    if (bytes >= pageBytesMax) return { found, next };
    const item = tenant.allNamespaces || row.namespace === tenant.namespace ? read(row) : undefined;
    const isShown = item !== undefined && canAccessRow(s, table, row, tenant);
    if (left-- === 0 || (isShown && found.length === max)) return { found, next };
    if (isShown) found.push(item);
    if (item !== undefined) bytes += row.byteLength;
    next = String(row.serial);
  }
  return { found, next: "" };
}
