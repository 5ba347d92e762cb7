// Encodes the cursors with which a client pages through search results.

/** A place in the order of a search. `key` is the value by which it sorts. */
export interface Position {
  key: number;
  seq: number;
}

/** Where a page starts. */
export interface Cursor {
  /** The last row of the previous page, with its value of the sort field. */
  after?: Position;
  /** The number of rows to skip, in a cursor from Corvo 0.3. */
  offset: number;
}

/** Thrown for a cursor that no search with this order has returned. */
export class BadCursor extends Error {}

/** The column for each sort field. Sorting by creation time uses the sequence, and is the default. */
const sorts = new Map([
  ["priority", "priority"],
  ["started_at", "started"],
  ["completed_at", "completed"],
  ["attempt", "attempt"],
]);

/** Returns the SQL by which a column sorts. A missing value is the lowest. */
export const sortExpression = (column: string): string => `ifnull(j.${column}, -1)`;

/** The column and the direction by which a search sorts. */
export function orderOf(query: { sort: string; order: string }): { sort: string; order: "ASC" | "DESC" } {
  return { sort: sorts.get(query.sort) ?? "seq", order: query.order === "asc" ? "ASC" : "DESC" };
}

export function writeCursor(sort: string, order: string, key: number, seq: number): string {
  return Buffer.from(JSON.stringify({ s: sort, o: order, k: key, q: seq })).toString("base64");
}

/** No valid cursor is this long. */
const cursorCharsMax = 1024;

/** Decodes a search's cursor. An empty one means the first page. Throws BadCursor. */
export function readCursor(query: { cursor: string; sort: string; order: string }): Cursor {
  if (query.cursor === "") return { offset: 0 };
  const { offset, s, o, k, q } = fieldsOf(query.cursor);
  if (typeof offset === "number" && Number.isInteger(offset) && offset >= 0 && offset <= 1_000_000) return { offset };
  if (typeof k !== "number" || typeof q !== "number")
    throw new BadCursor(
      "The cursor is not valid. Pass the cursor of the previous response unchanged, or omit it to get the first page.",
    );
  const { sort, order } = orderOf(query);
  if (s !== sort || o !== order)
    throw new BadCursor(
      "The cursor belongs to a search with another sort field or order. Use the same ones for every page, or omit the cursor to get the first page.",
    );
  return { after: { key: k, seq: q }, offset: 0 };
}

function fieldsOf(cursor: string): Record<string, unknown> {
  try {
    return JSON.parse(Buffer.from(cursor.slice(0, cursorCharsMax), "base64").toString()) ?? {};
  } catch {
    return {};
  }
}
