// Prints aligned tables that adapt to the width of the terminal.

import type { Session } from "../core/session.js";
import { escapeControls } from "../text/controls.js";

export interface Column<Row> {
  title: string;
  /** Returns the cell's value. Numbers are aligned to the right, and undefined is shown as a dash. */
  value(row: Row): string | number | undefined;
  /** Adds color to the cell's text. */
  paint?(text: string, row: Row): string;
  /** Aligns the column to the right although its values are strings. */
  right?: boolean;
  /** Truncates the text at the edge of the terminal. This works only for the last column. */
  cut?: boolean;
  /** Shows the column only with `-o wide`. */
  wide?: true;
  /** Omits the column if the terminal is too narrow. The last such column goes first. */
  spare?: true;
}

export const cellText = <Row>(column: Column<Row>, row: Row): string => String(column.value(row) ?? "-");

/**
 * Prints a header and one line for each row, with two spaces between the columns. To print a table in parts, pass the
 * same `before` array each time. It keeps the widths of the columns, and only the first part gets a header.
 */
export function printTable<Row>(
  session: Session,
  given: readonly Column<Row>[],
  rows: readonly Row[],
  before: number[] = [],
): void {
  const columns =
    session.io.stdoutIsTty && session.output !== "wide" ? fitting(given, rows, session.io.columns) : given;
  const cells = rows.map((row) => columns.map((column) => oneLine(cellText(column, row))));
  const isRight = columns.map((column) => column.right || rows.some((row) => typeof column.value(row) === "number"));
  if (session.io.stdoutIsTty) cutLastColumn(columns, cells, session.io.columns);
  const titles = session.noHeaders || before.length > 0 ? [] : [columns.map((column) => column.title)];
  const widths = columns.map((_, j) =>
    [...titles, ...cells].reduce((width, line) => Math.max(width, displayWidth(line[j])), before[j] ?? 0),
  );
  before.splice(0, before.length, ...widths);
  const print = (line: readonly string[], paint: (text: string, j: number) => string): void => {
    const padded = line.map((text, j) => {
      const padding = " ".repeat(widths[j] - displayWidth(text));
      return isRight[j] ? padding + paint(text, j) : paint(text, j) + padding;
    });
    session.line(padded.join("  ").trimEnd());
  };
  for (const line of titles) print(line, (text) => session.colors.dim(text));
  for (const [i, line] of cells.entries()) print(line, (text, j) => columns[j].paint?.(text, rows[i]) ?? text);
}

function fitting<Row>(columns: readonly Column<Row>[], rows: readonly Row[], width: number): readonly Column<Row>[] {
  const widthOf = (column: Column<Row>): number =>
    column.cut
      ? 12
      : rows.reduce((most, row) => Math.max(most, displayWidth(oneLine(cellText(column, row)))), column.title.length);
  let used = columns.reduce((sum, column) => sum + widthOf(column) + 2, -2);
  let kept = columns;
  while (used > width) {
    const last = kept.findLast((column) => column.spare);
    if (last === undefined) return kept;
    kept = kept.filter((column) => column !== last);
    used -= widthOf(last) + 2;
  }
  return kept;
}

function cutLastColumn<Row>(columns: readonly Column<Row>[], cells: string[][], width: number): void {
  const last = columns.length - 1;
  if (!columns[last].cut) return;
  let used = 2 * last;
  for (let j = 0; j < last; j++)
    used += cells.reduce((most, line) => Math.max(most, displayWidth(line[j])), columns[j].title.length);
  const room = Math.max(12, width - used);
  for (const line of cells) if (line[last].length > room) line[last] = `${line[last].slice(0, room - 1)}…`;
}

/** Replaces or escapes control characters, so that data can neither steer the terminal nor break a line. */
export function oneLine(text: string): string {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: these are what is replaced
  return escapeControls(text.replace(/[\u0000-\u001f]+/g, " "));
}

/** The characters that take two columns on a terminal, which are East Asian characters and emoji. */
const wide =
  /[\u1100-\u115f\u2e80-\u303e\u3041-\ua4cf\ua960-\ua97f\uac00-\ud7a3\uf900-\ufaff\ufe30-\ufe6f\uff00-\uff60\uffe0-\uffe6]|\p{Emoji_Presentation}/u;
/** The characters that take no space, because they modify the previous character. */
const none = /\p{Mark}|\u200b|\u200d|\ufe0f/u;
// biome-ignore lint/suspicious/noControlCharactersInRegex: printable ASCII is what is looked for
const plain = /^[\u0000-\u007f]*$/;

/** Returns the number of terminal columns that a text takes. The text must not contain control characters. */
export function displayWidth(text: string): number {
  if (plain.test(text)) return text.length;
  let width = 0;
  for (const character of text) width += none.test(character) ? 0 : wide.test(character) ? 2 : 1;
  return width;
}
