import type { JobSummary } from "@corvo/gen/corvo/v1/search_pb.js";
import { count, money } from "./numbers.js";
import { summaryText } from "./why.js";

/** The reasons that the server writes when an agent reaches one of its limits. */
const limits: readonly (readonly [RegExp, (limit: string) => string])[] = [
  [/^max_iterations exceeded \((\d+)\)$/, (limit) => `Go on after ${count(Number(limit), "iteration")}`],
  [/^max_cost_usd exceeded \(.* > ([\d.]+)\)$/, (limit) => `Go on above its limit of ${money(Number(limit))}`],
  [/^iteration_timeout exceeded \((.+)\)$/, (limit) => `Go on after an iteration of more than ${limit}`],
];

/** What a held job asks for, as a title. */
export function askText(job: JobSummary, nowMs: number): string {
  const text = job.holdReason || gist(job.payloadJson) || summaryText(job, nowMs) || job.id;
  for (const [pattern, say] of limits) {
    const found = pattern.exec(text);
    if (found) return say(found[1]);
  }
  return text.charAt(0).toUpperCase() + text.slice(1);
}

/** The text of a document that is one text, or has only one member, which is a text. Otherwise empty. */
export function gist(json: string): string {
  let value: unknown;
  try {
    value = JSON.parse(json);
  } catch {
    return "";
  }
  if (typeof value === "string") return value;
  const members = typeof value === "object" && value !== null && !Array.isArray(value) ? Object.values(value) : [];
  return members.length === 1 && typeof members[0] === "string" ? members[0] : "";
}
