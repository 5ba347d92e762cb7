// The part of validation that other packages use. Start reading at `command-rules.ts`.
export { type CheckedJson, checkJsonTexts } from "./checked-json.js";
export * from "./command-rules.js";
export { validateEnqueue, validateEnqueueBatch, validateEnqueueWebhook } from "./enqueue.js";
export { FieldLimits } from "./field-limits.js";
export * from "./frame.js";
export * from "./heartbeat.js";
export { retryViolation } from "./message-rules.js";
export { convertedRefusal, hasRawRelations, relationsInSteps } from "./relations-in-steps.js";
export { unknownFieldRefusal } from "./unknown-fields.js";
export { parseHttpUrl, urlViolation } from "./urls.js";
export { defaultOptions, type ValidationOptions, type ValidRequest } from "./validate-request.js";
export { refusalOf } from "./violation.js";
export * from "./worker-requests.js";
