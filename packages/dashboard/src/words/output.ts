// Turns a job's output entries into the lines that the dashboard displays.
import { type OutputEntry, OutputKind } from "@corvo/gen/corvo/v1/output_pb.js";

export interface OutputLine {
  /** The line's first entry. */
  entry: OutputEntry;
  text: string;
  /** True for text or data that a later execution of the same step has replaced. */
  isReplaced: boolean;
}

/** Joins the text that each execution of a step has streamed, even if other entries came between its pieces. */
export function outputLines(entries: readonly OutputEntry[]): OutputLine[] {
  const lines: OutputLine[] = [];
  const written = new Map<string, OutputLine[]>();
  for (const entry of entries) {
    const line = { entry, text: entry.text, isReplaced: false };
    if (entry.kind === OutputKind.TEXT || entry.kind === OutputKind.DATA) {
      const own = written.get(entry.step) ?? [];
      written.set(entry.step, own);
      if (entry.reset) for (const earlier of own.splice(0)) earlier.isReplaced = true;
      const last = own.at(-1);
      if (entry.kind === OutputKind.TEXT && last?.entry.kind === OutputKind.TEXT) {
        last.text += entry.text;
        continue;
      }
      own.push(line);
    }
    lines.push(line);
  }
  return lines;
}

const levels = ["debug", "info", "warn", "error"];

/** Returns true if an entry is at least as severe as `level`. Entries without a level count as `info`. */
export const reachesLevel = (entry: OutputEntry, level: string): boolean =>
  levels.indexOf(entry.level || "info") >= levels.indexOf(level);
