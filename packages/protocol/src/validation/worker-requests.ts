// Validates the requests with which workers fetch jobs and report on them. The generated checks cover the limits of
// single fields, and this file adds the rules that involve several fields.
import * as checks from "@corvo/gen/corvo/field-checks.js";
import * as readers from "@corvo/gen/corvo/v1/worker_fast.js";
import * as schemas from "@corvo/gen/corvo/v1/worker_pb.js";
import { asciiWord } from "../ascii.js";
import { limits } from "../limits.js";
import { textOf } from "../utf8.js";
import { listedJobViolation } from "./enqueue.js";
import { checker } from "./fields.js";
import { reportsViolation } from "./flow.js";
import { normalizeRelations } from "./relations.js";
import { hotValidator, type ValidationOptions } from "./validate-request.js";
import {
  aboutField,
  conflict,
  missing,
  notCanonical,
  type Violation,
  violation,
  within,
  withMessage,
} from "./violation.js";

const item = new readers.AckBatchItemReader();
const artifact = new readers.JobArtifactReader();
const defaults = new readers.JobDefaultsReader();
const child = new readers.EnqueueRequestReader();

type AnyFetch = readers.FetchRequestReader | readers.FetchBatchRequestReader;

/** The grace period is stored with the worker, so it needs one. */
export function graceViolation(r: AnyFetch | readers.LifecycleStreamRequestReader): Violation | undefined {
  return r.hasStopGraceMs && r.workerIdEnd === r.workerIdStart ? missing("worker_id") : undefined;
}

function sourceViolation(r: AnyFetch): Violation | undefined {
  if (r.patternEnd > r.patternStart) return r.queuesCount > 0 ? conflict("pattern", "queues") : undefined;
  return r.queuesCount === 0 ? missing("queues") : undefined;
}

export function defaultsViolation(
  buf: Uint8Array,
  start: number,
  end: number,
  options: ValidationOptions,
): Violation | undefined {
  return checks.checkJobDefaults(defaults.read(buf, start, end), checker, options);
}

/** Checks the `job_defaults` of a fetch. */
export function fetchDefaultsViolation(
  r: readers.FetchRequestReader | readers.FetchBatchRequestReader | readers.LifecycleStreamRequestReader,
  options: ValidationOptions,
): Violation | undefined {
  for (let i = 0; i < r.jobDefaultsCount; i++) {
    const found = defaultsViolation(r.buf, r.jobDefaultsStart[i], r.jobDefaultsEnd[i], options);
    if (found !== undefined) return within(`job_defaults[${i}]`, found);
  }
  return undefined;
}

export const validateFetch = hotValidator(
  new readers.FetchRequestReader(),
  schemas.FetchRequestSchema,
  (r, options) =>
    graceViolation(r) ??
    sourceViolation(r) ??
    checks.checkFetchRequest(r, checker, options) ??
    fetchDefaultsViolation(r, options),
);

/** Over REST, a `count` above the limit is lowered to the limit. */
export const validateFetchBatch = hotValidator(
  new readers.FetchBatchRequestReader(),
  schemas.FetchBatchRequestSchema,
  (r, options) =>
    options.rest && r.count > limits.restItemsMax
      ? notCanonical
      : (graceViolation(r) ??
        sourceViolation(r) ??
        checks.checkFetchBatchRequest(r, checker, options) ??
        fetchDefaultsViolation(r, options)),
  (message, { rest }) => {
    if (rest) message.count = Math.min(message.count, limits.restItemsMax);
  },
);

export const validateAck = hotValidator(
  new readers.AckRequestReader(),
  schemas.AckRequestSchema,
  (r, options) =>
    checks.checkAckRequest(r, checker, options) ??
    resultViolation(r) ??
    reportsViolation(r, options) ??
    (r.artifactsCount > 0 ? artifactsViolation(r, options) : undefined),
);

export const validateAckBatch = hotValidator(
  new readers.AckBatchRequestReader(),
  schemas.AckBatchRequestSchema,
  (r, options) => {
    const { rest } = options;
    if (rest && r.itemsCount === 0) return violation("REQUIRED", "acks", "acks array is required");
    if (rest && r.itemsCount > limits.restItemsMax)
      return violation("TOO_LARGE", "acks", `ack batch exceeds maximum of ${limits.restItemsMax} items`);
    const found = checks.checkAckBatchRequest(r, checker, options);
    if (found !== undefined) return found;
    for (let i = 0; i < r.itemsCount; i++) {
      let wrong = ackItemViolation(item.read(r.buf, r.itemsStart[i], r.itemsEnd[i]), options);
      if (wrong === undefined) continue;
      if (wrong.reason === "REQUIRED" && wrong.field === "job_id")
        wrong = withMessage(wrong, `job_id is required${rest ? " for each ack" : ""}`);
      return within(`${rest ? "acks" : "items"}[${i}]`, wrong);
    }
    return undefined;
  },
);

/** Checks one acknowledgement in a batch or a frame. */
export function ackItemViolation(r: readers.AckBatchItemReader, options: ValidationOptions): Violation | undefined {
  return (
    checks.checkAckBatchItem(r, checker, options) ??
    resultViolation(r) ??
    reportsViolation(r, options) ??
    (r.artifactsCount > 0 ? artifactsViolation(r, options) : undefined)
  );
}

function resultViolation(r: readers.AckRequestReader | readers.AckBatchItemReader | readers.CommitRequestReader) {
  const hasBoth = r.resultErrorEnd > r.resultErrorStart && r.resultJsonEnd > r.resultJsonStart;
  return hasBoth ? conflict("result_error", "result_json") : undefined;
}

function artifactsViolation(
  r: readers.AckRequestReader | readers.AckBatchItemReader | readers.ReleaseRequestReader,
  options: ValidationOptions,
) {
  const { buf } = r;
  for (let i = 0; i < r.artifactsCount; i++) {
    const found = checks.checkJobArtifact(artifact.read(buf, r.artifactsStart[i], r.artifactsEnd[i]), checker, options);
    if (found !== undefined) return within(`artifacts[${i}]`, found);
  }
  if ("cancel" in r) return undefined;
  const alias = "ackStatusStart" in r ? textOf(buf, r.ackStatusStart, r.ackStatusEnd) : "";
  const status = asciiWord(textOf(buf, r.agentStatusStart, r.agentStatusEnd) || alias);
  if (status !== "continue" && status !== "hold") return undefined;
  const remedy = "Send the artifacts with the acknowledgement that completes the job.";
  return aboutField("INVALID_VALUE", "artifacts", `is not allowed with the status "${status}". ${remedy}`);
}

export const validateFail = hotValidator(
  new readers.FailRequestReader(),
  schemas.FailRequestSchema,
  (r, options) =>
    checks.checkFailRequest(r, checker, options) ??
    reportsViolation(r, options) ??
    (r.final && r.hasRetryAfterMs ? conflict("retry_after_ms", "final") : undefined) ??
    (r.cancel && r.hasRetryAfterMs ? conflict("retry_after_ms", "cancel") : undefined) ??
    (r.cancel && (r.final || r.reason !== 0) ? conflict(r.final ? "final" : "reason", "cancel") : undefined),
);

export const validateRelease = hotValidator(
  new readers.ReleaseRequestReader(),
  schemas.ReleaseRequestSchema,
  (r, options) =>
    checks.checkReleaseRequest(r, checker, options) ??
    reportsViolation(r, options) ??
    artifactsViolation(r, options) ??
    (r.cancel && r.delayMs > 0 ? conflict("delay_ms", "cancel") : undefined) ??
    (r.unknownHistory && (r.cancel || r.delayMs > 0 || r.countAttempt)
      ? conflict(r.cancel ? "cancel" : r.countAttempt ? "count_attempt" : "delay_ms", "unknown_history")
      : undefined) ??
    (!r.cancel && (r.artifactsCount || r.codeqErrorEnd || r.codeqResultJsonEnd)
      ? aboutField("REQUIRED", "cancel", "must be set if the request reports how a codeQ task has ended.")
      : undefined),
);

export const validateCommit = hotValidator(
  new readers.CommitRequestReader(),
  schemas.CommitRequestSchema,
  (r, options, findings) => {
    findings.addsJobs = r.jobsCount > 0;
    const found = checks.checkCommitRequest(r, checker, options) ?? resultViolation(r) ?? reportsViolation(r, options);
    if (found !== undefined) return found;
    for (let i = 0; i < r.jobsCount; i++) {
      const wrong =
        listedJobViolation(child.read(r.buf, r.jobsStart[i], r.jobsEnd[i]), 0, options) ??
        (child.dependsOnCount > 0 ? dependentChild : undefined);
      if (wrong !== undefined) return within(`jobs[${i}]`, wrong);
    }
    return undefined;
  },
  (message) => message.jobs.forEach(normalizeRelations),
);

const dependentChild = aboutField(
  "UNSUPPORTED",
  "depends_on",
  "is not supported for the jobs that a commit adds. Enqueue this job separately.",
);
