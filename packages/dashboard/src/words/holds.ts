// The wording for holds, and for the decisions about them.
import { type Hold, HoldKind } from "@corvo/gen/corvo/v1/hold_pb.js";

export const isQuestion = ({ kind }: Hold): boolean => kind === HoldKind.QUESTION;

const titles: Readonly<Record<HoldKind, string>> = {
  [HoldKind.UNSPECIFIED]: "Held",
  [HoldKind.OPERATOR]: "Held by an operator",
  [HoldKind.HANDLER]: "Held by its handler",
  [HoldKind.POLICY]: "Held by the policy",
  [HoldKind.MAX_ITERATIONS]: "Iteration limit",
  [HoldKind.MAX_COST]: "Cost limit",
  [HoldKind.BUDGET]: "Budget",
  [HoldKind.JOB_BUDGET]: "Per-job budget",
  [HoldKind.RESERVATION]: "Reservation",
  [HoldKind.UNKNOWN_LIMIT]: "Unknown limit",
  [HoldKind.FAILED_SEQUENCE]: "Failed in a sequence",
  [HoldKind.QUESTION]: "Question",
  [HoldKind.REJECTED]: "Rejected earlier",
  [HoldKind.IMPORTED]: "Held before its import",
  [HoldKind.UNDELETED]: "Restored from a backup",
};

/** Describes a hold. A worker can write any reason, so the text starts with the kind, which only the server sets. */
export function holdText({ kind, policy, actor, reason }: Hold): string {
  const title = actor ? `Held by the operator “${actor}”` : (titles[kind] ?? "Held");
  return `${title}${policy && ` “${policy}”`}${reason && `: ${reason}`}`;
}

const outlooks: Readonly<Record<string, string>> = {
  held: "is still held for another reason",
  dead: "is now dead",
  rolling_back: "is rolling back",
  parked: "is parked",
};

/** Returns a function that reports a decision, together with what happens to the job next. `name` says what was decided. */
export function decidedText(decision: "Approved" | "Rejected" | "Sent back", { kind }: Pick<Hold, "kind">, name = "") {
  // The response has the job's state before its handler has learned of the rejection.
  const failsStep = decision === "Rejected" && (kind === HoldKind.QUESTION || kind === HoldKind.RESERVATION);
  const usual = failsStep ? "rolls back and becomes dead, unless its handler catches the rejection" : "will continue";
  return ({ status }: { status: string }): string =>
    `${decision}${name && ` “${name}”`}. The job ${outlooks[status] ?? usual}`;
}

/** Returns the toast for the response to a retry, which is `usual` unless the job is now held. */
export const retriedText =
  (usual: string) =>
  ({ holdReason }: { holdReason: string }): string =>
    holdReason === "" ? usual : `Job retried, but it is held: ${holdReason}. Approve it to let it run, or reject it.`;
