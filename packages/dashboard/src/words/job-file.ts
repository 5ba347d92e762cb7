// Formats jobs for export, as CSV or as JSON lines.

import type { JobSummary } from "@corvo/gen/corvo/v1/search_pb.js";
import { csvField } from "@corvo/protocol/csv";
import { encodedMark } from "@corvo/protocol/encoded-values";
import { priorityNames, stateName } from "./states.js";
import { msOf } from "./time.js";

const time = (at: JobSummary["createdAt"]): string | undefined => {
  const ms = msOf(at);
  return ms === undefined ? undefined : new Date(ms).toISOString();
};

/** The columns of an exported file, with the names that REST gives them. The payload is not parsed. */
const usual: readonly (readonly [name: string, value: (job: JobSummary) => string | number | undefined])[] = [
  ["id", ({ id }) => id],
  ["queue", ({ queue }) => queue],
  ["state", ({ state }) => stateName(state)],
  ["priority", ({ priority }) => priorityNames[priority] ?? priority],
  ["attempt", ({ attempt }) => attempt],
  ["max_retries", ({ maxRetries }) => maxRetries],
  ["created_at", ({ createdAt }) => time(createdAt)],
  ["started_at", ({ startedAt }) => time(startedAt)],
  ["completed_at", ({ completedAt }) => time(completedAt)],
  ["failed_at", ({ failedAt }) => time(failedAt)],
  ["last_error", ({ lastError }) => lastError || undefined],
  ["payload", ({ payloadJson }) => payloadJson || undefined],
];

/** A file says which jobs' payloads the server has hidden, so that nobody takes them for empty ones. */
const columnsOf = (jobs: readonly JobSummary[]): typeof usual =>
  jobs.some(({ hiddenFields }) => hiddenFields.length > 0)
    ? [...usual, ["hidden_fields", ({ hiddenFields }) => hiddenFields.join(" ") || undefined]]
    : usual;

/** A table with a head, as RFC 4180 has it. */
export function jobsAsCsv(jobs: readonly JobSummary[]): string {
  const columns = columnsOf(jobs);
  const rows = jobs.map((job) => columns.map(([, value]) => csvField(value(job))));
  return [columns.map(([name]) => name), ...rows].map((row) => `${row.join(",")}\r\n`).join("");
}

/** Formats jobs as one JSON object on each line. */
export function jobsAsLines(jobs: readonly JobSummary[]): string {
  const columns = columnsOf(jobs);
  return jobs
    .map((job) => {
      const members = columns.flatMap(([name, of]) => {
        const value = of(job);
        if (value === undefined) return [];
        // JSON has line breaks only between its values.
        const json = name === "payload" ? String(value).replace(/[\r\n]/g, " ") : JSON.stringify(value);
        return json.startsWith(encodedMark) ? `"encoded_${name}":${json.slice(1)}` : `${JSON.stringify(name)}:${json}`;
      });
      return `{${members.join(",")}}\n`;
    })
    .join("");
}
