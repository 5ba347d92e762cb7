import type { Row, TableReport } from "./table.js";
import { ceilingsText, format, verdict } from "./table.js";

/**
 * Puts the figures of a report into the tables of a document (`docs/performance.md`). Rows that were not measured keep
 * theirs, so each row says when it was measured. Throws if a table has no row of that name.
 */
export function updateDocument(text: string, report: TableReport): string {
  const lines = text.split("\n");
  for (const row of report.rows) {
    const at = lines.findIndex((line) => line.startsWith(`| ${row.name} |`));
    if (at < 0) throw new Error(`the document has no row "${row.name}"`);
    lines[at] = documentRow(row, report);
  }
  const last = lines.findIndex((line) => line.startsWith(machineLine));
  if (last < 0) throw new Error(`the document has no line that begins with "${machineLine}"`);
  lines[last] = machineText(report);
  return lines.join("\n");
}

const machineLine = "Last measured on ";

function machineText({ machine: m, ceilings }: TableReport): string {
  return `${machineLine}${m.cpus} × ${m.cpu}, ${m.memory_gb} GiB, Node ${m.node}. Its ceilings in that run: ${ceilingsText(ceilings)}.`;
}

function documentRow(row: Row, { timestamp, commit }: TableReport): string {
  const spread = row.runs.length > 1 ? ` (${format(Math.min(...row.runs))} to ${format(Math.max(...row.runs))})` : "";
  const cells = [
    row.name,
    `${format(row.median)} ${row.unit}${spread}`,
    format(row.must),
    format(row.aim),
    verdict(row).toLowerCase(),
    `${timestamp.slice(0, 10)}, ${commit}`,
  ];
  return `| ${cells.join(" | ")} |`;
}
