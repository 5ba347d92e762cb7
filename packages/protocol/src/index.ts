// This package defines what the server, the engine and the transport agree on: valid requests, errors, limits, IDs and
// the format of the log. Its README says where to find what.

export * from "./amounts.js";
export { asciiWord, lowerAscii, trimAscii } from "./ascii.js";
export * from "./bulk.js";
export * from "./clock.js";
export * from "./condition-waits.js";
export * from "./duration.js";
export * from "./entry.js";
export * from "./error-cause.js";
export * from "./failpoint.js";
export * from "./fair-queue.js";
export * from "./flow-json.js";
export * from "./frame-error.js";
export * from "./hash-parts.js";
export * from "./ids.js";
export * from "./job-options-json.js";
export * from "./json.js";
export * from "./json-fields.js";
export * from "./limits.js";
export * from "./manual-clock.js";
export * from "./message-guard.js";
export * from "./message-parts.js";
export * from "./namespace-name.js";
export { levelNeededBy } from "./needed-level.js";
export * from "./queue-scope.js";
export * from "./reasons.js";
export * from "./refusal.js";
export * from "./request-id.js";
export { retryAfterMsOf } from "./retry-after.js";
export * from "./short-copy.js";
export { putRejectedUpdate } from "./step-action.js";
export * from "./to-message.js";
export * from "./utf8.js";
export * from "./validation/index.js";
export * from "./verbs.js";
export { WordView } from "./word-view.js";
