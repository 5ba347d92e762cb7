// Summarizes what a held job is asking for.
import type { Iteration } from "@corvo/gen/corvo/v1/agent_pb.js";
import { HoldKind } from "@corvo/gen/corvo/v1/hold_pb.js";
import type { JobSummary } from "@corvo/gen/corvo/v1/search_pb.js";
import { msOf } from "./time.js";
import { shown } from "./untrusted.js";
import { limitReached, payloadText } from "./why.js";

/** Returns a title that says what a held job is asking for. */
export function approvalRequestText(job: JobSummary): string {
  const subject = summaryOf(job.payloadJson) || payloadText(job.payloadJson) || job.id;
  // An operator's note can be the same for many jobs, so it does not replace the payload.
  const isNote = job.holdReason !== "" && job.holds[0]?.kind === HoldKind.OPERATOR;
  const text = isNote ? `${job.holdReason} · ${subject}` : job.holdReason || subject;
  const limit = limitReached(job);
  if (limit !== undefined) return `Continue ${limit}`;
  return text.charAt(0).toUpperCase() + text.slice(1);
}

/** Names a held job in a message. Many jobs are held for the same reason, so its payload follows. */
export function decidedName({ holdReason, payloadJson, id }: JobSummary): string {
  const parts = [holdReason, summaryOf(payloadJson) || payloadText(payloadJson) || id];
  return parts.flatMap((part) => (part === "" ? [] : shown(part, 80))).join(" · ");
}

/** Returns the result of the ack that holds a job now. It is empty if something else holds the job. */
export function holdingResult({ heldAt }: JobSummary, steps: readonly Iteration[]): string {
  const last = steps.at(-1);
  return last?.status === "hold" && msOf(last.createdAt) === msOf(heldAt) ? last.resultJson : "";
}

const summaryCharsMax = 300;

/**
 * Extracts the text of a JSON string, or of an object whose only field is a string. Returns an empty string for
 * anything else.
 */
export function summaryOf(json: string): string {
  let value: unknown;
  try {
    value = JSON.parse(json);
  } catch {
    return "";
  }
  if (typeof value === "string") return shown(value, summaryCharsMax);
  const values = typeof value === "object" && value !== null && !Array.isArray(value) ? Object.values(value) : [];
  return values.length === 1 && typeof values[0] === "string" ? shown(values[0], summaryCharsMax) : "";
}
