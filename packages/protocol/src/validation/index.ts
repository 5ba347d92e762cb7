export {
  validateAck as checkAck,
  validateAckBatch as checkAckBatch,
  validateFail as checkFail,
  validateRelease as checkRelease,
  validateStep as checkStep,
} from "./ack.js";
export * from "./administration.js";
export * from "./agent.js";
export { validateCreateBatch as checkCreateBatch, validateSealBatch as checkSealBatch } from "./batch.js";
export * from "./budget.js";
export * from "./bulk.js";
export { type CheckedJson, checkJsonTexts } from "./checked-json.js";
export {
  type ClientVerb,
  type CommandRule,
  clientVerbs,
  commandRule,
  enqueueWebhookRule,
  mayNeedArchive,
} from "./command-rules.js";
export { validateEnqueue as checkEnqueue, validateEnqueueBatch as checkEnqueueBatch } from "./enqueue.js";
export { validateFetch as checkFetch, validateFetchBatch as checkFetchBatch } from "./fetch.js";
export { FieldLimits } from "./field-limits.js";
export * from "./frame.js";
export * from "./heartbeat.js";
export { jobOptionsFromJson, jobOptionsToJson } from "./job-options.js";
export { convertedRefusal, hasRawRelations, relationsInSteps } from "./relations-in-steps.js";
export * from "./schedule.js";
export { parseHttpUrl, urlViolation } from "./urls.js";
export * from "./validate-only.js";
export {
  defaultOptions,
  refusalOf,
  type ValidationOptions,
  type ValidRequest,
} from "./validate-request.js";
export * from "./webhook.js";
export * from "./webhooks.js";
export * from "./worker-order.js";
