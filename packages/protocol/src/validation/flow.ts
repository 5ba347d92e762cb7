// Validates flow control: a job's `flow` field, and the reports that workers send to limits. The generated checks cover
// single fields, but not enums or the entries of lists. Whether a limit exists is decided by the engine.
import { checkLimitReport, checkLimitUse } from "@corvo/gen/corvo/field-checks.js";
import { SequenceRules } from "@corvo/gen/corvo/field-rules.js";
import { FlowReader, LimitReportReader, LimitUseReader, SequenceReader } from "@corvo/gen/corvo/v1/flow_fast.js";
import { SequenceMode } from "@corvo/gen/corvo/v1/flow_pb.js";
import { type EnqueueRequestReader, JobOptionsReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { isEncoded } from "../encoded-values.js";
import { sequenceModeNames } from "../flow-json.js";
import { countJsonItems } from "../json-fields.js";
import { quoted } from "../refusal.js";
import { textOf } from "../utf8.js";
import { alternatives, checker } from "./fields.js";
import type { ValidationOptions } from "./validate-request.js";
import { aboutField, invalid, type Violation, within } from "./violation.js";

const flow = new FlowReader();
const sequence = new SequenceReader();
const use = new LimitUseReader();
const report = new LimitReportReader();
const jobOptions = new JobOptionsReader();

const modeField = "flow.sequence.mode";
const collectSizeMin = 2;

/** A message with a `flow` field, which is an `EnqueueRequest` or `JobOptions`. */
type WithFlow = Pick<EnqueueRequestReader, "buf" | "hasFlow" | "flowStart" | "flowEnd">;
/** A message with a list called `limits`, whose entries have a name. */
type WithLimits = Pick<FlowReader, "buf" | "limitsCount" | "limitsStart" | "limitsEnd">;

/** Returns the mode of a job's sequence, or 0 if the job has no sequence. It leaves `flow` and `sequence` read. */
function modeOf({ buf, hasFlow, flowStart, flowEnd }: WithFlow): SequenceMode {
  if (!hasFlow || !flow.read(buf, flowStart, flowEnd).hasSequence) return SequenceMode.UNSPECIFIED;
  return sequence.read(buf, flow.sequenceStart, flow.sequenceEnd).mode;
}

/** Checks the `flow` of a job that has passed the generated checks. */
export function jobFlowViolation(r: EnqueueRequestReader, options: ValidationOptions): Violation | undefined {
  const mode = modeOf(r);
  const found = flowViolation(mode, options);
  // An import never merges or cancels jobs, and it restores due times with `scheduled_at`.
  if (found !== undefined || mode <= SequenceMode.APPEND || options.imported) return found;
  if (mode === SequenceMode.CANCEL) return undefined;
  const other = unmergeableOption(r);
  if (other !== undefined) return modeConflict(mode, other);
  return mode === SequenceMode.COLLECT ? itemsViolation(r, sequence.size) : maxDelayViolation(r, sequence.maxDelayMs);
}

/** With a maximum below the delay, a second request would make the job run earlier instead of postponing it. */
function maxDelayViolation({ delayMs }: EnqueueRequestReader, maxDelayMs: number): Violation | undefined {
  if (maxDelayMs === 0 || maxDelayMs >= delayMs) return undefined;
  const rule = `is ${maxDelayMs} ms, which is shorter than the job's delay of ${delayMs} ms.`;
  return aboutField("INVALID_VALUE", "flow.sequence.max_delay_ms", `${rule} Raise the maximum, or shorten the delay.`);
}

/** Returns an option that needs a job of its own, and would be lost if the request were merged into another job. */
function unmergeableOption(r: EnqueueRequestReader): string | undefined {
  if (r.uniqueKeyEnd > r.uniqueKeyStart) return "unique_key";
  if (r.dependsOnCount > 0) return "depends_on";
  if (r.batchIdEnd > r.batchIdStart) return "batch_id";
  if (r.hasChain) return "chain";
  if (r.hasAgent) return "agent";
  if (r.hasScheduledAt) return "scheduled_at";
  if (r.expireAfterEnd > r.expireAfterStart) return "expire_after";
  if (r.expireAfterMs > 0) return "expire_after_ms";
  if (r.callbackUrlEnd > r.callbackUrlStart) return "callback_url";
  if (r.creatorEnd > r.creatorStart) return "creator";
  return undefined;
}

function modeConflict(mode: SequenceMode, other: string): Violation {
  const rule = `is "${sequenceModeNames[mode]}", which cannot be combined with "${other}".`;
  return aboutField("INVALID_VALUE", modeField, `${rule} Remove "${other}", or use the mode "append".`);
}

/** Rejects the modes that merge jobs for a job of a request that also creates a batch. */
export function batchMemberViolation(r: EnqueueRequestReader): Violation | undefined {
  const mode = modeOf(r);
  return isMerging(mode) ? modeConflict(mode, "batch") : undefined;
}

function isMerging(mode: SequenceMode): boolean {
  return mode === SequenceMode.REPLACE || mode === SequenceMode.COLLECT;
}

/** Checks the `flow` in the encoded `JobOptions` of a chain step or a batch callback, after the generated checks. */
export function followUpFlowViolation(
  buf: Uint8Array,
  start: number,
  end: number,
  options: ValidationOptions,
): Violation | undefined {
  if (!jobOptions.read(buf, start, end).hasFlow) return undefined;
  const mode = modeOf(jobOptions);
  if (!isMerging(mode)) return flowViolation(mode, options);
  const remedy = 'a chain step or a batch callback cannot be merged into another job. Use "append" or "cancel".';
  return invalid(modeField, quoted(sequenceModeNames[mode]), remedy);
}

/** Checks the `Flow` that `modeOf` has just read. */
function flowViolation(mode: SequenceMode, options: ValidationOptions): Violation | undefined {
  const found =
    limitsViolation(flow, use, checkLimitUse, options) ?? (flow.hasSequence ? sequenceViolation(mode) : undefined);
  return found && within("flow", found);
}

function sequenceViolation(mode: SequenceMode): Violation | undefined {
  if (sequenceModeNames[mode] === undefined)
    return invalid("sequence.mode", mode, `use ${alternatives(sequenceModeNames.slice(1))}.`);
  const onlyFor = (field: string, name: string) =>
    aboutField("INVALID_VALUE", field, `only applies to the mode "${name}". Remove it, or set that mode.`);
  if (sequence.maxDelayMs !== 0 && mode !== SequenceMode.REPLACE) return onlyFor("sequence.max_delay_ms", "replace");
  if (mode !== SequenceMode.COLLECT) return sequence.size === 0 ? undefined : onlyFor("sequence.size", "collect");
  if (sequence.size >= collectSizeMin) return undefined;
  const remedy = `the mode "collect" needs a size from ${collectSizeMin} to ${SequenceRules.size.max}.`;
  return invalid("sequence.size", sequence.size, remedy);
}

function itemsViolation(r: EnqueueRequestReader, size: number): Violation | undefined {
  if (isEncoded(r.buf, r.payloadJsonStart, r.payloadJsonEnd))
    return aboutField("INVALID_VALUE", "payload_json", 'cannot be encoded, because the mode "collect" must read it.');
  const count = countJsonItems(r.buf, r.payloadJsonStart, r.payloadJsonEnd);
  if (count >= 0 && count <= size) return undefined;
  const rule =
    count < 0
      ? 'must be a JSON array, because the mode of the sequence is "collect". Put a single item in brackets.'
      : `has ${count} items, but the size of the sequence is ${size}. Send fewer items, or raise the size.`;
  return aboutField("INVALID_VALUE", "payload_json", rule);
}

/** Checks the `limits` of an acknowledgement, a failure, a release or a commit, after the generated checks. */
export function reportsViolation(r: WithLimits, options: ValidationOptions): Violation | undefined {
  return r.limitsCount === 0 ? undefined : limitsViolation(r, report, checkLimitReport, options);
}

/** Checks each entry of a list of limits, and that no limit is named twice. */
function limitsViolation<R extends LimitUseReader | LimitReportReader>(
  { buf, limitsCount, limitsStart, limitsEnd }: WithLimits,
  entry: R,
  check: (entry: R, c: typeof checker, options: ValidationOptions) => Violation | undefined,
  options: ValidationOptions,
): Violation | undefined {
  const names: string[] = [];
  for (let i = 0; i < limitsCount; i++) {
    entry.read(buf, limitsStart[i], limitsEnd[i]);
    const found = check(entry, checker, options);
    if (found !== undefined) return within(`limits[${i}]`, found);
    if (limitsCount === 1) break;
    const name = textOf(buf, entry.nameStart, entry.nameEnd);
    if (names.includes(name))
      return invalid(
        `limits[${i}].name`,
        quoted(name),
        "this limit is already in the list. Name each limit only once.",
      );
    names.push(name);
  }
  return undefined;
}
