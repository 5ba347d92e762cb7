// Writes saved reports into the tables of RESULTS.md.
import { conditions, format, productText, type Row, resultText, type TableReport, verdict } from "./table.js";

const runsHeading = "## Conditions of each run";

/**
 * Returns the document with the report's rows. Other rows keep their figures, so you can publish several reports, or
 * measure one row again. Each row names its run, and the conditions of a run are listed as long as a row names it.
 * Throws if the document has no row of that name.
 */
export function updateDocument(text: string, report: TableReport): string {
  const run = `${report.timestamp.slice(0, 16).replace("T", " ")}, ${report.commit}`;
  const lines = text.split("\n");
  for (const row of report.rows) {
    if (row.compared?.results.some(({ product }) => product === "baseline"))
      throw new Error("a comparison with another checkout cannot be published; measure without --against");
    replaceLine(lines, [row.name, ...cells(row), run]);
  }
  const heading = lines.indexOf(runsHeading);
  if (heading < 0) throw new Error(`the document has no heading "${runsHeading}"`);
  const isKept = (line: string): boolean => {
    const listed = /^- \*\*(\d{4}-.+?):\*\* /.exec(line)?.[1];
    return listed === undefined || (listed !== run && lines.some((row) => row.endsWith(`| ${listed} |`)));
  };
  const list = [`- **${run}:** ${conditions(report)}`, ...lines.splice(heading + 2).filter(isKept)];
  return [...lines, ...list].join("\n");
}

/** Replaces the line of a Markdown table that has the same first cell. */
export function replaceLine(lines: string[], cells: string[]): void {
  const at = lines.findIndex((line) => line.startsWith(`| ${cells[0]} |`));
  if (at < 0) throw new Error(`the document has no row "${cells[0]}"`);
  lines[at] = `| ${cells.join(" | ")} |`;
}

function cells(row: Row): string[] {
  const { runs, compared, caveat } = row;
  const spread = runs.length > 1 ? ` (${format(Math.min(...runs))} to ${format(Math.max(...runs))})` : "";
  const result = runs.length > 0 ? `${resultText(row)}${spread}` : "none";
  const limits = [row.must, row.aim].map((limit) => (limit === undefined ? "" : format(limit)));
  const status = verdict(row).toLowerCase() + (caveat ? `; ${caveat}` : "");
  if (!compared) return [result, ...limits, status];
  const [own, ...peers] = compared.results.map((one) => productText(one, compared));
  return [result, ...limits, status, own, peers.join("<br>")];
}
