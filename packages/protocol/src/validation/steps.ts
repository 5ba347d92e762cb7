// Validates `WriteSteps`. The generated checks cover the limits of single fields, and this file adds the rules that involve
// several fields. One invalid update makes the request invalid, and the server then validates the updates one by one.
import * as checks from "@corvo/gen/corvo/field-checks.js";
import { FlowReader, SequenceReader } from "@corvo/gen/corvo/v1/flow_fast.js";
import { SequenceMode } from "@corvo/gen/corvo/v1/flow_pb.js";
import * as readers from "@corvo/gen/corvo/v1/step_fast.js";
import { WriteStepsRequestSchema } from "@corvo/gen/corvo/v1/step_pb.js";
import { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { limits } from "../limits.js";
import { manyPartsRefusal } from "../message-guard.js";
import { quoted } from "../refusal.js";
import { undoSuffix } from "../step-names.js";
import { textOf } from "../utf8.js";
import { listedJobViolation } from "./enqueue.js";
import { checker } from "./fields.js";
import { reportsViolation } from "./flow.js";
import { type Findings, hotValidator, type ValidationOptions, type Validator } from "./validate-request.js";
import { aboutField, conflict, missing, notCanonical, type Violation, within } from "./violation.js";

const update = new readers.StepUpdateReader();
const write = new readers.StepWriteReader();
const outcome = new readers.StepOutcomeReader();
const wait = new readers.StepWaitReader();
const call = new readers.StepCallReader();
const suspension = new readers.SuspensionReader();
const child = new EnqueueRequestReader();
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
      steps += update.read(r.buf, r.updatesStart[i], r.updatesEnd[i]).stepsCount;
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
  for (let i = 0; i < r.stepsCount; i++) {
    write.read(buf, r.stepsStart[i], r.stepsEnd[i]);
    findings.addsJobs ||= write.hasCall;
    const wrong = checks.checkStepWrite(write, checker, options) ?? writeViolation(write, options);
    if (wrong !== undefined) return within(`steps[${i}]`, ofStep(textOf(buf, write.nameStart, write.nameEnd), wrong));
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

function writeViolation(r: readers.StepWriteReader, options: ValidationOptions): Violation | undefined {
  const { buf } = r;
  const verbs = +r.begin + +r.handled + +r.cancel + Math.sign(r.skipSignalEnd - r.skipSignalStart);
  const count = +r.hasRun + +r.hasWait + +r.hasCall + +r.hasSettle + verbs + Math.sign(r.reserveUsd);
  if (r.undoKeyEnd > r.undoKeyStart) {
    const wrong = undoViolation(r, count);
    if (wrong !== undefined || count === 0) return wrong;
  }
  if (count !== 1)
    return aboutField(
      "INVALID_VALUE",
      "",
      'must have exactly one of "begin", "run", "wait", "call", "reserve_usd", "settle", "handled", "cancel" and "skip_signal".',
    );
  if (r.hasRun) {
    const o = outcome.read(buf, r.runStart, r.runEnd);
    if (o.errorEnd === o.errorStart)
      return o.retryable || o.errorReasonEnd > o.errorReasonStart ? missing("run.error") : undefined;
    return o.resultJsonEnd > o.resultJsonStart ? conflict("run.error", "result_json") : undefined;
  }
  if (r.hasWait && r.uncancellable) return conflict("uncancellable", "wait");
  if (r.hasWait) return waitViolation(wait.read(buf, r.waitStart, r.waitEnd));
  if (!r.hasCall) return undefined;
  if (!call.read(buf, r.callStart, r.callEnd).hasJob) return missing("call.job");
  const found = childViolation(child.read(buf, call.jobStart, call.jobEnd)) ?? listedJobViolation(child, 0, options);
  return found && within("call.job", found);
}

/** `count` is the number of changes that the write has besides its undo. */
function undoViolation(r: readers.StepWriteReader, count: number): Violation | undefined {
  const nameBytesMax = 255 - undoSuffix.length;
  if (r.nameEnd - r.nameStart > nameBytesMax)
    return aboutField(
      "TOO_LARGE",
      "name",
      `can have at most ${nameBytesMax} bytes if the step has an undo. Shorten it.`,
    );
  if (textOf(r.buf, r.nameStart, r.nameEnd).endsWith(undoSuffix))
    return aboutField("INVALID_VALUE", "undo_key", "is not allowed, because an undo cannot have an undo. Remove it.");
  if (r.hasCall && call.read(r.buf, r.callStart, r.callEnd).detached)
    return aboutField(
      "INVALID_VALUE",
      "call.detached",
      "is not allowed with an undo, because the child could act after it. Remove one of the two options.",
    );
  if (count === 0 || r.begin || r.hasCall || r.reserveUsd > 0) return undefined;
  return aboutField("INVALID_VALUE", "undo_key", 'must be sent with "begin", "reserve_usd" or "call", or by itself.');
}

function waitViolation(r: readers.StepWaitReader): Violation | undefined {
  if (r.hasDeadline && r.hasTimeoutMs) return conflict("wait.deadline", "timeout_ms");
  if (r.questionEnd === r.questionStart || r.signalsCount + r.stepsCount === 0) return undefined;
  return conflict("wait.question", r.signalsCount > 0 ? "signals" : "steps");
}

/** Rejects the options with which a child might not be a new job that belongs only to its step. */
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
  const rule = "is not allowed, because a child is always a new job that belongs only to its step. Remove the option.";
  return option && aboutField("INVALID_VALUE", option[0], rule);
}
