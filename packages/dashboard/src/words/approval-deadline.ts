// Calculates and formats the deadline for approving a held job.
import type { ApprovalPolicy } from "@corvo/gen/corvo/v1/agent_pb.js";
import { HoldKind } from "@corvo/gen/corvo/v1/hold_pb.js";
import type { JobSummary } from "@corvo/gen/corvo/v1/search_pb.js";
import { age } from "./numbers.js";
import { msOf } from "./time.js";

/**
 * Returns the deadline for deciding on a held job, or undefined if its policy has none. `policies` must be newest
 * first, which is the order in which the server checks them.
 */
export function approvalDueMs(job: JobSummary, policies: readonly ApprovalPolicy[]): number | undefined {
  const hold = job.holds.find(({ kind }) => kind === HoldKind.POLICY);
  const heldMs = msOf(hold?.createdAt);
  if (heldMs === undefined) return undefined;
  // Names are not unique.
  const policy = policies.find(
    ({ name, enabled, mode, queue, createdAt }) =>
      hold?.policy === name &&
      enabled &&
      (msOf(createdAt) ?? 0) <= heldMs &&
      (mode === "any" || queue === "" || queue === job.queue),
  );
  return policy?.answerWithinSeconds ? heldMs + policy.answerWithinSeconds * 1000 : undefined;
}

/** Formats the time until a deadline, like `review within 18m 00s` or `overdue by 4 s`. */
export function approvalDeadlineText(leftMs: number): string {
  return `${leftMs > 0 ? "review within" : "overdue by"} ${age(Math.max(1000, Math.abs(leftMs)))}`;
}
