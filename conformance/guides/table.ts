import type { GuideLine, GuideSection } from "./row.js";

/**
 * conformance/guides/STATUS.md. It contains the declared results; the tests of the guides fail for every line that differs.
 */
export function guidesStatus(sections: readonly GuideSection[]): string {
  const lines = sections.flatMap((section) => section.lines);
  const differ = lines.filter(({ ours }) => ours !== undefined).length;
  const text = [
    "# What users of Corvo 0.3 rely on",
    "",
    "The tests in `conformance/guides` check every command, request, flag, metric and log message that is listed here. An ordinary run runs most",
    "commands and servers inside the test's process, where a server has a search index only if its line needs one. `npm run prove` runs them as",
    "real processes. Where a check does less than its line, the last column says so.",
    "To generate this file again, run `UPDATE_STATUS=1 npx vitest run conformance/guides/table.test.ts`.",
    "",
    `Of ${lines.length} lines ${lines.length - differ} hold, and ${differ} differ on purpose.`,
  ];
  let guide = "";
  for (const section of sections) {
    if (section.guide !== guide) text.push("", `## ${section.guide}`);
    guide = section.guide;
    text.push("", `### ${section.title}`, "", "| line | what users expect | |", "|---|---|---|");
    for (const line of section.lines) text.push(`| ${code(line.text)} | ${cell(line.says)} | ${cell(verdict(line))} |`);
  }
  return `${text.join("\n")}\n`;
}

const verdict = ({ ours, note }: GuideLine): string =>
  (ours ? `differs: ${ours}` : "holds") + (note ? ` (${note})` : "");

const cell = (text: string): string => text.replaceAll("|", "\\|").replaceAll("<", "&lt;");
/** In a table, a vertical bar ends the cell, even in code. */
const code = (text: string): string => `\`${text.replaceAll("|", "\\|")}\``;
