// Prints lists that the server returns in pages. Pages are printed as they arrive, so long lists need little memory,
// and the JSON and YAML formats still produce a single document.

import type { ApiResponse } from "../core/client.js";
import { type Flags, flagValue } from "../core/command.js";
import { exitCodes, Failure, usageFailure } from "../core/failure.js";
import type { Session } from "../core/session.js";
import { elements, indentJson, objectFields, unescapeHtmlCharacters } from "../text/json.js";
import { yamlOf } from "../text/yaml.js";
import { type Listing, printList, RowPrinter } from "./listing.js";

/** A list that the server returns in pages. */
export interface PagedListing<Row> extends Listing<Row> {
  rowsField: string;
  /** The maximum number of rows that the server returns in one page. */
  pageMax: number;
  /**
   * Requests one page. Without a limit, the server chooses the size. `from` is what `next` returned for the previous
   * page, and `shown` is the number of rows so far.
   */
  call(limit: number | undefined, from: string | undefined, shown?: number): Promise<ApiResponse>;
  /** Returns the position of the next page, or undefined after the last page. */
  next(response: Map<string, string>): string | undefined;
  /** The flag with which the user can continue the list at a position that `next` returned. */
  fromFlag?: "--cursor" | "--page" | "--offset" | "--after";
  /** Prints the response as indented JSON unless another format is requested. */
  indented?: boolean;
  /** Receives the first response before its rows are printed. */
  onFirstPage?(response: ApiResponse): void;
}

/** The `--limit` flag of a paged list. */
export const limitFlag = (onTerminal: number) => ({
  flags: "--limit <n>",
  description: `maximum number of rows to show (default: ${onTerminal} on a terminal, otherwise all)`,
});

/** Returns a string field of a response, or undefined if it is missing or empty. */
export function stringField(response: Map<string, string>, name: string): string | undefined {
  return (JSON.parse(response.get(name) ?? '""') as string) || undefined;
}

/**
 * Prints a list in the requested format: one page on a terminal without `--limit`, all rows in a pipe. Reports on
 * stderr what is left out.
 */
export async function printPages<Row>(session: Session, flags: Flags, listing: PagedListing<Row>): Promise<void> {
  const limit = limitOf(flags) ?? (session.io.stdoutIsTty ? undefined : Number.POSITIVE_INFINITY);
  const whole = documentOf(session, listing);
  const rows = new RowPrinter<Row>(session, listing);
  let from = listing.fromFlag && flagValue(flags, listing.fromFlag.slice(2));
  for (let count = 0, first = true; ;) {
    const response = await listing.call(
      limit === undefined ? undefined : Math.min(listing.pageMax, limit - count),
      from,
      count,
    );
    const all = objectFields(response.text) ?? new Map<string, string>();
    const page = elements(all.get(listing.rowsField) ?? "[]") ?? [];
    count += page.length;
    const next = listing.next(all);
    if (next !== undefined && next === from)
      throw new Failure(exitCodes.failed, "the server keeps returning the same page of results");
    from = next;
    // The server has stopped before the page was full, possibly before its first row.
    const isPartial = all.get("partial") === "true";
    if (isPartial && page.length === 0) continue;
    if (first) listing.onFirstPage?.(response);
    const last = !isPartial && (from === undefined || limit === undefined || count >= limit);
    if (from === undefined && all.delete("total_at_least")) all.set("total", String(count));
    if (first && last && whole !== undefined) printWhole(session, response, listing);
    else if (whole !== undefined) session.io.stdout(whole.page(page, first) + (last ? whole.end(all) : ""));
    else rows.print(page);
    first = false;
    if (!last) continue;
    if (whole === undefined) rows.end();
    if (from !== undefined) session.note(moreNote(listing, all, count, from));
    return;
  }
}

/** Returns the value of `--limit`, or undefined if it was not passed. */
export function limitOf(flags: Flags): number | undefined {
  const given = flagValue(flags, "limit");
  if (given !== undefined && !/^0*[1-9][0-9]{0,14}$/.test(given))
    throw usageFailure(`--limit "${given}" must be a positive integer`);
  return given === undefined ? undefined : Number(given);
}

function moreNote<Row>(listing: PagedListing<Row>, response: Map<string, string>, count: number, from: string): string {
  const total = Number(response.get("total") ?? 0);
  const of = total > count ? ` of ${total}${response.get("total_at_least") === "true" ? " or more" : ""}` : "";
  const onward = listing.fromFlag === undefined ? "" : `, and ${listing.fromFlag} ${from} shows the next page`;
  return `note: only ${count}${of} are shown; --limit shows more${onward}`;
}

function printWhole<Row>(session: Session, response: ApiResponse, listing: PagedListing<Row>): void {
  if (listing.indented && isPlain(session)) session.indented(response.text);
  else printList(session, response, listing);
}

/** Returns true if the user has not selected an output format or columns. */
export function isPlain(session: Session): boolean {
  return (
    session.output === "table" &&
    session.flags.output === undefined &&
    session.fields === undefined &&
    !session.outputJson
  );
}

/** Combines pages into one document, with all rows and the other fields of the last response. */
interface Document {
  page(rows: readonly string[], first: boolean): string;
  end(response: Map<string, string>): string;
}

/** Returns the writer for formats that need a single document, or undefined if rows are printed one by one. */
function documentOf<Row>(session: Session, { rowsField, indented }: PagedListing<Row>): Document | undefined {
  const others = (response: Map<string, string>) =>
    [...response].filter(([name]) => name !== rowsField).map(([name, value]) => `${JSON.stringify(name)}:${value}`);
  const name = JSON.stringify(rowsField);
  if (session.output === "json") {
    return {
      page: (rows, first) => (first ? `{${name}:[${rows.join(",")}` : rows.map((row) => `,${row}`).join("")),
      end: (response) =>
        `]${others(response)
          .map((one) => `,${one}`)
          .join("")}}\n`,
    };
  }
  if (session.output === "yaml") {
    return {
      page: (rows, first) => `${first ? `${rowsField}:\n` : ""}${rows.length > 0 ? yamlOf(`[${rows.join(",")}]`) : ""}`,
      end: (response) => yamlOf(`{${others(response).join(",")}}`),
    };
  }
  if (!session.outputJson && !(indented && isPlain(session))) return undefined;
  const deeper = (json: string) => indentJson(unescapeHtmlCharacters(json)).replaceAll("\n", "\n    ");
  return {
    page: (rows, first) =>
      `${first ? `{\n  ${name}: [` : ""}${rows.map((row, i) => `${first && i === 0 ? "" : ","}\n    ${deeper(row)}`).join("")}`,
    end: (response) =>
      `\n  ]${others(response).length > 0 ? `,${indentJson(`{${others(response).join(",")}}`).slice(1)}` : "\n}"}\n`,
  };
}
