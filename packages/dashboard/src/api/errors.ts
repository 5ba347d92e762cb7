// Classifies the API's errors, and turns them into messages for the user.
import { Code, ConnectError } from "@connectrpc/connect";
import { ErrorDetailSchema } from "@corvo/gen/corvo/v1/worker_pb.js";

/** A failed request, described for the user. */
export interface ErrorDescription {
  /** The machine-readable reason, like `WRONG_STATE`. */
  reason: string;
  /** What happened, in one sentence. */
  title: string;
  /** What to do next. */
  next: string;
  /** The field of the request that was wrong. Empty: none. */
  field: string;
}

/** Friendlier texts for common reasons. All other errors show the server's message. */
const sentences: Readonly<Record<string, readonly [title: string, next: string]>> = {
  SCOPE_CHANGED: [
    "Nothing was done, because there have been changes since the count.",
    "Close this dialog and open it again.",
  ],
  REQUEST_ID_REUSED: ["Someone else has already done this.", "Your request was not applied."],
  STALE_HOLD: [
    "Your decision is out of date, and was not applied.",
    "Someone has already decided, or the job has changed. Review it again.",
  ],
  NOT_LEADER: ["The cluster has no leader.", "You can view data, but changes are rejected until a leader is elected."],
  OUTCOME_UNKNOWN: ["The server did not respond.", "The change may have been applied, so check before you retry."],
  UNAVAILABLE: ["Cannot reach the server.", "The dashboard will reconnect automatically."],
  SHUTTING_DOWN: ["The server is shutting down.", "The dashboard will reconnect automatically."],
  REQUEST_TIMEOUT: ["The search timed out.", "Filter by queue, state or time to make it faster."],
  DISK_FULL: ["The server's disk is full.", "Existing jobs can be completed or deleted, but new jobs are rejected."],
  RATE_LIMITED: ["You have sent too many requests.", "Try again in a few seconds."],
  OVERLOADED: ["The server is busy.", "Try again in a few seconds."],
};

export function describeError(thrown: unknown): ErrorDescription {
  const error = ConnectError.from(thrown);
  const detail = error.findDetails(ErrorDetailSchema)[0];
  const reason = detail?.reason || (isUnreachable(error) ? "UNAVAILABLE" : Code[error.code].toUpperCase());
  const [title, next] = sentences[reason] ?? [sentence(error.rawMessage), ""];
  return { reason, title, next, field: detail?.field ?? "" };
}

/** Returns true if the server could not be reached, or reported that it is temporarily unavailable. */
export function isUnreachable(thrown: unknown): boolean {
  const error = ConnectError.from(thrown);
  if (error.code === Code.Canceled) return false;
  const responded = error.findDetails(ErrorDetailSchema).length > 0;
  const isSilence = error.code === Code.Unknown || error.code === Code.DeadlineExceeded;
  return error.code === Code.Unavailable || (!responded && isSilence);
}

/** Returns true if a change may have taken effect although it has failed. */
export function isOutcomeUnknown(thrown: unknown): boolean {
  const error = ConnectError.from(thrown);
  const detail = error.findDetails(ErrorDetailSchema)[0];
  if (detail !== undefined) return detail.reason === "OUTCOME_UNKNOWN";
  // A proxy can fail in any way after it has passed the request on.
  return isUnreachable(error) || error.code === Code.Internal || error.code === Code.Canceled;
}

export function isSignedOut(thrown: unknown): boolean {
  return ConnectError.from(thrown).code === Code.Unauthenticated;
}

/** Capitalizes a server message and adds a full stop if it has none. */
function sentence(message: string): string {
  const text = message.charAt(0).toUpperCase() + message.slice(1);
  return /[.!?]$/.test(text) ? text : `${text}.`;
}

export function isForbidden(thrown: unknown): boolean {
  return ConnectError.from(thrown).code === Code.PermissionDenied;
}
