import type { Outcome } from "./suite.js";

/** The result for people: a row per driver. */
export function table(outcomes: readonly Outcome[]): string {
  return aligned([
    ["driver", "passed", "known", "wrong", "seconds"],
    ...outcomes.map(({ driver, passed, known, wrong, ms }) => [
      driver,
      passed,
      known,
      wrong.length,
      (ms / 1000).toFixed(1),
    ]),
  ]);
}

/** A table for people. The first column is text, the others are numbers. */
export function aligned(cells: readonly (readonly (string | number)[])[]): string {
  const rows = cells.map((row) => row.map(String));
  const widths = rows[0].map((_, i) => Math.max(...rows.map((row) => row[i].length)));
  const lines = rows.map((row) =>
    row.map((cell, i) => (i ? cell.padStart(widths[i]) : cell.padEnd(widths[i]))).join("  "),
  );
  return lines.join("\n");
}
