// Validates `WriteSteps`. The generated checks cover the limits of single fields, and this file adds the rules that involve
// several fields. One invalid update makes the request invalid, and the server then validates the updates one by one.
import * as checks from "@corvo/gen/corvo/field-checks.js";
import { FlowReader, SequenceReader } from "@corvo/gen/corvo/v1/flow_fast.js";
import { SequenceMode } from "@corvo/gen/corvo/v1/flow_pb.js";
import * as readers from "@corvo/gen/corvo/v1/step_fast.js";
import { StepKind, WriteStepsRequestSchema } from "@corvo/gen/corvo/v1/step_pb.js";
import { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { limits } from "../limits.js";
import { manyPartsRefusal } from "../message-guard.js";
import { quoted } from "../refusal.js";
import { textOf } from "../utf8.js";
import { listedJobViolation } from "./enqueue.js";
import { checker } from "./fields.js";
import { reportsViolation } from "./flow.js";
import { type Findings, hotValidator, type ValidationOptions, type Validator } from "./validate-request.js";
import { aboutField, conflict, missing, notCanonical, type Violation, within } from "./violation.js";

const update = new readers.StepUpdateReader();
const start = new readers.StepStartReader();
const finish = new readers.StepFinishReader();
const wait = new readers.StepWaitReader();
const suspension = new readers.SuspensionReader();
const job = new EnqueueRequestReader();
const flow = new FlowReader();
const sequence = new SequenceReader();

const validateUpdates = hotValidator(
  new readers.WriteStepsRequestReader(),
  WriteStepsRequestSchema,
  (r, options, findings) => {
    const found = checks.checkWriteStepsRequest(r, checker, options);
    if (found !== undefined) return found;
    let steps = 0;
    for (let i = 0; i < r.updatesCount; i++) {
      update.read(r.buf, r.updatesStart[i], r.updatesEnd[i]);
      steps += Math.max(update.startCount, update.finishCount);
      if (steps > limits.stepsMax)
        return aboutField("TOO_LARGE", "updates", `has more than ${limits.stepsMax} steps in total. Send fewer steps.`);
      const wrong = updateViolation(update, options, findings);
      if (wrong !== undefined) return within(`updates[${i}]`, wrong);
    }
    return undefined;
  },
);

/** Lists are nested three levels deep here, so their own limits would allow millions of entries. */
export const validateWriteSteps: Validator = (bytes, options) =>
  manyPartsRefusal(WriteStepsRequestSchema, bytes) ?? validateUpdates(bytes, options);

function updateViolation(r: readers.StepUpdateReader, options: ValidationOptions, findings: Findings) {
  const { buf } = r;
  const found = checks.checkStepUpdate(r, checker, options) ?? (r.fence === 0 ? missing("fence") : undefined);
  if (found !== undefined) return found;
  if (r.hasSuspend && r.parkEnd > r.parkStart) return conflict("park", "suspend");
  for (let i = 0; i < r.finishCount; i++) {
    finish.read(buf, r.finishStart[i], r.finishEnd[i]);
    const wrong = checks.checkStepFinish(finish, checker, options) ?? finishViolation(finish);
    if (wrong !== undefined)
      return within(`finish[${i}]`, ofStep(textOf(buf, finish.nameStart, finish.nameEnd), wrong));
  }
  for (let i = 0; i < r.startCount; i++) {
    start.read(buf, r.startStart[i], r.startEnd[i]);
    findings.addsJobs ||= start.hasChild || start.hasUndo;
    const wrong = checks.checkStepStart(start, checker, options) ?? startViolation(start, options);
    if (wrong !== undefined) return within(`start[${i}]`, ofStep(textOf(buf, start.nameStart, start.nameEnd), wrong));
  }
  const wrong = r.hasSuspend
    ? reportsViolation(suspension.read(buf, r.suspendStart, r.suspendEnd), options)
    : undefined;
  return wrong && within("suspend", wrong);
}

/** Names the step in a violation's message. All size limits of steps have the same reason. */
function ofStep(name: string, found: Violation): Violation {
  if (found === notCanonical) return found;
  const reason = found.reason === "PAYLOAD_TOO_LARGE" ? "TOO_LARGE" : found.reason;
  return { reason, field: found.field, describe: (path) => `Step ${quoted(name)}: ${found.describe(path)}` };
}

function finishViolation(r: readers.StepFinishReader): Violation | undefined {
  if (r.run === 0) return missing("run");
  if (r.discard && !r.hasError) return missing("error");
  if (r.discard && r.hasRetryAfterMs) return conflict("retry_after_ms", "discard");
  const hasNoResult = r.hasError || r.hasRetryAfterMs;
  if (!hasNoResult || r.resultJsonEnd === r.resultJsonStart) return undefined;
  return conflict(r.hasError ? "error" : "retry_after_ms", "result_json");
}

/** The optional fields of `StepStart` that each kind of step can have. */
const fieldsOfKind: Record<number, string[] | undefined> = {
  [StepKind.RUN]: ["max_attempts", "reserve_usd", "undo", "irreversible"],
  [StepKind.WAIT]: ["wait", "wait.signals", "wait.children", "wait.undo_steps", "wait.keep_steps", "wait.skipped_step"],
  [StepKind.QUESTION]: ["wait", "wait.question"],
  [StepKind.SLEEP]: ["wait"],
  [StepKind.CALL]: ["child", "detached", "attached"],
  [StepKind.START]: ["child", "detached", "attached"],
  [StepKind.GROUP]: ["concurrency"],
  [StepKind.PATCH]: [],
};

function startViolation(r: readers.StepStartReader, options: ValidationOptions): Violation | undefined {
  const { buf, kind } = r;
  const allowed = fieldsOfKind[kind];
  if (allowed === undefined) return missing("kind");
  if (!textOf(buf, r.nameStart, r.nameEnd).startsWith(textOf(buf, r.branchStart, r.branchEnd)))
    return aboutField("INVALID_VALUE", "name", 'must begin with "branch". Send the full name of the step.');
  wait.read(buf, r.waitStart, r.waitEnd);
  const hasQuestion = wait.questionEnd > wait.questionStart;
  const given = {
    max_attempts: r.maxAttempts > 0,
    reserve_usd: r.reserveUsd > 0,
    undo: r.hasUndo,
    irreversible: r.irreversible,
    wait: r.hasWait,
    "wait.signals": wait.signalsCount > 0,
    "wait.children": wait.childrenCount > 0,
    "wait.question": hasQuestion,
    "wait.undo_steps": wait.undoStepsCount > 0,
    "wait.keep_steps": wait.keepStepsCount > 0,
    "wait.skipped_step": wait.skippedStepEnd > wait.skippedStepStart,
    child: r.hasChild,
    detached: r.detached,
    attached: r.attached,
    concurrency: r.concurrency > 0,
  };
  const surplus = Object.entries(given).find(([field, isGiven]) => isGiven && !allowed.includes(field));
  if (surplus !== undefined)
    return aboutField("INVALID_VALUE", surplus[0], "does not apply to this kind of step. Remove it.");
  if (kind === StepKind.QUESTION && !hasQuestion) return missing("wait.question");
  if (wait.hasDeadline && wait.hasTimeoutMs) return conflict("wait.deadline", "timeout_ms");
  if (r.attached && r.detached) return conflict("attached", "detached");
  const decision = (["undo_steps", "keep_steps"] as const).find((field) => given[`wait.${field}`]);
  const other = (["signals", "children", "keep_steps", "skipped_step"] as const).find(
    (field) => field !== decision && given[`wait.${field}`],
  );
  if (decision && other) return conflict(`wait.${decision}`, other);
  if (r.hasUndo) return jobViolation("undo", job.read(buf, r.undoStart, r.undoEnd), options);
  if (r.hasChild) return jobViolation("child", job.read(buf, r.childStart, r.childEnd), options);
  return allowed.includes("child") ? missing("child") : undefined;
}

function jobViolation(field: string, r: EnqueueRequestReader, options: ValidationOptions): Violation | undefined {
  const found = childViolation(r) ?? listedJobViolation(r, 0, options);
  return found && within(field, found);
}

/** Rejects the options with which a child or an undo might not be a new job that belongs only to its step. */
function childViolation(r: EnqueueRequestReader): Violation | undefined {
  const hasSequence = r.hasFlow && flow.read(r.buf, r.flowStart, r.flowEnd).hasSequence;
  const mode = hasSequence && sequence.read(r.buf, flow.sequenceStart, flow.sequenceEnd).mode;
  const option = Object.entries({
    unique_key: r.uniqueKeyEnd > r.uniqueKeyStart,
    idempotency_key: r.idempotencyKeyEnd > r.idempotencyKeyStart,
    request_id: r.requestIdEnd > r.requestIdStart,
    depends_on: r.dependsOnCount > 0,
    chain: r.hasChain,
    chain_id: r.chainIdEnd > r.chainIdStart,
    chain_step: r.hasChainStep,
    chain_config_json: r.chainConfigJsonEnd > r.chainConfigJsonStart,
    batch_id: r.batchIdEnd > r.batchIdStart,
    parent_id: r.parentIdEnd > r.parentIdStart,
    "flow.sequence.mode": mode === SequenceMode.REPLACE || mode === SequenceMode.COLLECT,
  }).find(([, isSet]) => isSet);
  const rule =
    "is not allowed, because a child or an undo is always a new job that belongs only to its step. Remove the option.";
  return option && aboutField("INVALID_VALUE", option[0], rule);
}
