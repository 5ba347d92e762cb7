// The part of validation that other packages use. Start reading at `command-rules.ts`.
export * from "./command-rules.js";
export { validateEnqueue, validateEnqueueBatch, validateEnqueueWebhook } from "./enqueue.js";
export { FieldLimits } from "./field-limits.js";
export * from "./frame.js";
export * from "./heartbeat.js";
export * from "./long-request.js";
export { retryViolation } from "./message-rules.js";
export { unknownFieldRefusal } from "./unknown-fields.js";
export { parseHttpUrl, urlViolation } from "./urls.js";
export { type CheckedJson, defaultOptions, type ValidationOptions, type ValidRequest } from "./validate-request.js";
export { refusalOf } from "./violation.js";
export * from "./worker-requests.js";
