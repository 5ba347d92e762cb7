import {
  BatchCallbackReader,
  ChainReader,
  ChainStepReader,
  type EnqueueRequestReader,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import type { Chain, ChainStep, EnqueueRequest, LifecycleEnqueueItem } from "@corvo/gen/corvo/v1/worker_pb.js";
import { isJobIdText } from "../ids.js";
import { checkJson } from "../json.js";
import { eachJsonItem, eachJsonMember, isBlank, isNamed, jsonMember } from "../json-members.js";
import { limits } from "../limits.js";
import { textOf } from "../utf8.js";
import { behindNamespace, jsonObjectViolation, jsonViolation, nameViolation, textViolation } from "./fields.js";
import { jobOptionsFromJson, jobOptionsViolation } from "./job-options.js";
import { type ValidationOptions, type Violation, violation } from "./validate-request.js";

const chain = new ChainReader();
const step = new ChainStepReader();
const callback = new BatchCallbackReader();
/** Of the field `raw`. It does not count, so that every chain can be given again in raw form. */
const rawMarkBytes = 2;
const found = { start: 0, end: 0 };

/** Checks the relations of a job to others: chain, dependencies, batch. */
export function relationsViolation(r: EnqueueRequestReader, options: ValidationOptions): Violation | undefined {
  const { buf } = r;
  return (
    (r.hasChain ? chainViolation(r, options) : undefined) ??
    textViolation(
      buf,
      behindNamespace(buf, r.chainIdStart, r.chainIdEnd),
      r.chainIdEnd,
      limits.entityIdBytesMax,
      "chain_id",
    ) ??
    (r.chainConfigJsonEnd > r.chainConfigJsonStart ? configViolation(r, options) : undefined) ??
    (r.dependsOnCount > 0 ? dependenciesViolation(r) : undefined) ??
    textViolation(buf, r.batchIdStart, r.batchIdEnd, limits.entityIdBytesMax, "batch_id")
  );
}

function chainViolation(r: EnqueueRequestReader, options: ValidationOptions): Violation | undefined {
  const { buf } = r;
  const bytes = r.chainEnd - r.chainStart;
  const excess = bytes - limits.chainBytesMax;
  if (excess > rawMarkBytes || (excess > 0 && !chain.read(buf, r.chainStart, r.chainEnd).raw))
    return violation("TOO_LARGE", "chain", `chain too large: ${bytes} bytes (max ${limits.chainBytesMax})`);
  chain.read(buf, r.chainStart, r.chainEnd);
  if (chain.hasUnknown) r.hasUnknown = true;
  // If a chain is given, the raw form is ignored and must not be logged.
  if (!chain.raw && (r.chainIdEnd > r.chainIdStart || r.hasChainStep || r.chainConfigJsonEnd > r.chainConfigJsonStart))
    r.hasUnknown = true;
  const { raw, stepsCount, hasOnFailure, hasOnExit, onFailureStart, onFailureEnd, onExitStart, onExitEnd } = chain;
  if (stepsCount > limits.chainStepsMax)
    return violation(
      "TOO_LARGE",
      "chain.steps",
      `too many chain steps: ${raw ? "at least " : ""}${stepsCount} (max ${limits.chainStepsMax})`,
    );
  for (let i = 0; i < stepsCount; i++) {
    const fault = stepViolation(
      r,
      chain.stepsStart[i],
      chain.stepsEnd[i],
      `chain.steps[${i}]`,
      "chain step has empty queue",
      options,
    );
    if (fault !== undefined) return fault;
    if (i === 0 && step.hasOptions) return firstStepOptions;
    if (i > 0 || raw) continue;
    const same = textOf(buf, step.queueStart, step.queueEnd) === textOf(buf, r.queueStart, r.queueEnd);
    if (!same)
      return violation(
        "INVALID_VALUE",
        "chain.steps[0].queue",
        "the queue of the first chain step must be the queue of the job",
      );
  }
  if (stepsCount < (raw ? 1 : 2))
    return violation("INVALID_VALUE", "chain.steps", "a chain must have at least 2 steps");
  return (
    (hasOnFailure
      ? stepViolation(r, onFailureStart, onFailureEnd, "chain.on_failure", "chain on_failure has empty queue", options)
      : undefined) ??
    (hasOnExit
      ? stepViolation(r, onExitStart, onExitEnd, "chain.on_exit", "chain on_exit has empty queue", options)
      : undefined)
  );
}

const firstStepOptions = violation(
  "INVALID_VALUE",
  "chain.steps[0].options",
  "the first step of a chain is the job itself; give its options in the request",
);

function stepViolation(
  r: EnqueueRequestReader,
  start: number,
  end: number,
  field: string,
  required: string,
  options: ValidationOptions,
): Violation | undefined {
  const { buf } = r;
  step.read(buf, start, end);
  if (step.hasUnknown) r.hasUnknown = true;
  const name = nameViolation(buf, step.queueStart, step.queueEnd, `${field}.queue`, required);
  return (
    name ??
    payloadViolation(r, step.payloadJsonStart, step.payloadJsonEnd, `${field}.payload_json`, options) ??
    (step.hasOptions ? jobOptionsViolation(r, step.optionsStart, step.optionsEnd, `${field}.options`) : undefined)
  );
}

function payloadViolation(
  r: { buf: Uint8Array; hasUnknown: boolean },
  start: number,
  end: number,
  field: string,
  options: ValidationOptions,
): Violation | undefined {
  const max = options.payloadBytesMax;
  if (max > 0 && end - start > max)
    return violation("PAYLOAD_TOO_LARGE", field, `payload too large: ${end - start} bytes (max ${max})`);
  const fault = jsonViolation(r.buf, start, end, 0, field, options.checkedJson);
  if (fault !== undefined && isBlank(r.buf, start, end)) r.hasUnknown = true;
  return fault;
}

/** Checks the options of a batch's callback. */
export function callbackOptionsViolation(
  r: { buf: Uint8Array; hasUnknown: boolean },
  start: number,
  end: number,
  field: string,
): Violation | undefined {
  if (!callback.read(r.buf, start, end).hasCallbackOptions) return undefined;
  if (callback.callbackQueueEnd === callback.callbackQueueStart)
    return violation("REQUIRED", `${field}callback_queue`, "callback_options needs a callback_queue");
  return jobOptionsViolation(r, callback.callbackOptionsStart, callback.callbackOptionsEnd, `${field}callback_options`);
}

/** Checks the queue and payload of a batch's callback. */
export function callbackViolation(
  r: { buf: Uint8Array; hasUnknown: boolean },
  start: number,
  end: number,
  field: string,
  options: ValidationOptions,
): Violation | undefined {
  callback.read(r.buf, start, end);
  if (callback.hasUnknown) r.hasUnknown = true;
  return (
    textViolation(
      r.buf,
      callback.callbackQueueStart,
      callback.callbackQueueEnd,
      limits.queueNameBytesMax,
      `${field}callback_queue`,
    ) ??
    payloadViolation(
      r,
      callback.callbackPayloadJsonStart,
      callback.callbackPayloadJsonEnd,
      `${field}callback_payload_json`,
      options,
    )
  );
}

/** Checks a chain or dependencies in raw form. `normalizeRelations` converts them to fields. */
function configViolation(r: EnqueueRequestReader, { checkedJson }: ValidationOptions): Violation | undefined {
  const { buf, chainConfigJsonStart: start, chainConfigJsonEnd: end } = r;
  const fault = jsonObjectViolation(buf, start, end, limits.chainBytesMax, "chain_config_json", checkedJson);
  if (fault !== undefined) {
    if (isBlank(buf, start, end)) r.hasUnknown = true;
    return fault;
  }
  const invalid = Buffer.from(buf.buffer, buf.byteOffset + start, end - start).includes('"options"')
    ? chainOfConfig(buf.subarray(start, end))
    : undefined;
  if (typeof invalid === "string")
    return violation("INVALID_VALUE", "chain_config_json", `chain_config: the options of a step ${invalid}`);
  found.start = -1;
  eachJsonMember(buf, start, end, (keyStart, keyEnd, valueStart, valueEnd) => {
    if (isNamed(buf, keyStart, keyEnd, "steps")) r.hasUnknown = true;
    if (!isNamed(buf, keyStart, keyEnd, "depends_on")) return;
    found.start = valueStart;
    found.end = valueEnd;
  });
  if (found.start < 0) return undefined;
  const wrong = idsViolation(buf, found.start, found.end);
  if (wrong === undefined) r.hasUnknown = true;
  return wrong;
}

/**
 * Checks that `depends_on` in raw form is a list of strings or null. Any other value stays unchanged and is rejected.
 */
function idsViolation(buf: Uint8Array, start: number, end: number): Violation | undefined {
  const wrong = (what: string) => violation("INVALID_VALUE", "chain_config_json", `chain_config: depends_on ${what}`);
  if (buf[start] === 0x6e) return undefined;
  if (buf[start] !== 0x5b) return wrong("must be a list of job IDs");
  let fault: Violation | undefined;
  let at = 0;
  eachJsonItem(buf, start, end, (itemStart) => {
    if (buf[itemStart] !== 0x22) fault ??= wrong(`[${at}] is not a job ID`);
    at++;
  });
  return fault;
}

function dependenciesViolation(r: EnqueueRequestReader): Violation | undefined {
  const { buf, dependsOnCount: count } = r;
  const excess =
    count > limits.dependsOnMax
      ? violation("TOO_LARGE", "depends_on", `too many dependencies: ${count} (max ${limits.dependsOnMax})`)
      : undefined;
  if (count > limits.itemsMax) return excess; // also if all are the same: reading them takes long
  const seen = new Set<string>();
  for (let i = 0; i < count; i++) {
    const start = behindNamespace(buf, r.dependsOnStart[i], r.dependsOnEnd[i]);
    const fault = textViolation(buf, start, r.dependsOnEnd[i], limits.entityIdBytesMax, `depends_on[${i}]`);
    if (fault !== undefined) return fault;
    const id = textOf(buf, r.dependsOnStart[i], r.dependsOnEnd[i]);
    const trimmed = id.trim();
    if (trimmed !== "" && !isJobIdText(textOf(buf, start, r.dependsOnEnd[i])))
      return violation("INVALID_VALUE", `depends_on[${i}]`, `depends_on[${i}] is not a job ID`);
    if (id === "" || id !== trimmed || seen.has(id)) r.hasUnknown = true;
    seen.add(id);
  }
  return r.hasUnknown ? undefined : excess;
}

/**
 * Converts the relations of a job to the form that is logged. An invalid chain_config stays unchanged and is rejected.
 */
export function normalizeRelations(message: EnqueueRequest | LifecycleEnqueueItem): void {
  const given = message.chain;
  if (given !== undefined && !given.raw) {
    message.chainId = "";
    message.chainStep = undefined;
    message.chainConfigJson = "";
  } else if (message.chainConfigJson !== "") {
    message.chain = undefined;
    readConfig(message);
    message.chain = given ?? message.chain;
  }
  if (message.chain !== undefined)
    for (const one of stepsOf(message.chain)) one.payloadJson = unlessBlankText(one.payloadJson);
  if (message.dependsOn.length > limits.itemsMax) return; // refused, also if all are the same
  message.dependsOn = [...new Set(message.dependsOn.map((id) => id.trim()).filter((id) => id !== ""))];
}

function stepsOf({ steps, onFailure, onExit }: Chain): ChainStep[] {
  return [...steps, ...(onFailure ? [onFailure] : []), ...(onExit ? [onExit] : [])];
}

/**
 * Reads `chain_config` in the form that the API returns: `{"steps": [{"queue", "payload", "options"}], "on_failure": {…},
 * "on_exit": {…}, "depends_on": [ids]}`.
 */
function readConfig(message: EnqueueRequest | LifecycleEnqueueItem): void {
  const buf = new TextEncoder().encode(message.chainConfigJson);
  if (isBlank(buf, 0, buf.length)) {
    message.chainConfigJson = "";
    return;
  }
  if (buf.length > limits.chainBytesMax || checkJson(buf, 0, buf.length) !== undefined) return;
  const range = { start: 0, end: 0 };
  const given = chainOfConfig(buf);
  if (typeof given === "string") return;
  message.chain = given;
  const depends =
    jsonMember(buf, 0, buf.length, "depends_on", range) && idsViolation(buf, range.start, range.end) === undefined;
  if (depends) {
    eachJsonItem(buf, range.start, range.end, (start, end) => {
      if (message.dependsOn.length <= limits.itemsMax) message.dependsOn.push(JSON.parse(textOf(buf, start, end)));
    });
  }
  if (message.chain !== undefined || depends) message.chainConfigJson = withoutRelations(buf, depends);
}

/** Returns undefined if the `chain_config` has no steps, and a message if the options of a step cannot be read. */
function chainOfConfig(buf: Uint8Array): Chain | string | undefined {
  const range = { start: 0, end: 0 };
  if (!jsonMember(buf, 0, buf.length, "steps", range)) return undefined;
  let fault: string | undefined;
  const read = (start: number, end: number): ChainStep => {
    const one = stepOf(buf, start, end);
    const at = { start: 0, end: 0 };
    if (fault !== undefined || !jsonMember(buf, start, end, "options", at) || buf[at.start] === 0x6e) return one;
    const options = jobOptionsFromJson(buf.subarray(at.start, at.end));
    if (typeof options !== "string") return { ...one, options };
    fault = options;
    return one;
  };
  const steps: ChainStep[] = [];
  // Two bytes make a step, so none is made after the first that the validation refuses.
  eachJsonItem(buf, range.start, range.end, (start, end) => {
    if (steps.length <= limits.chainStepsMax && steps.at(-1)?.queue !== "") steps.push(read(start, end));
  });
  const handler = (name: string) =>
    jsonMember(buf, 0, buf.length, name, range) ? read(range.start, range.end) : undefined;
  const [onFailure, onExit] = [handler("on_failure"), handler("on_exit")];
  return fault ?? { $typeName: "corvo.v1.Chain", steps, onFailure, onExit, raw: true };
}

function withoutRelations(buf: Uint8Array, depends: boolean): string {
  const taken = depends ? ["steps", "on_failure", "on_exit", "depends_on"] : ["steps", "on_failure", "on_exit"];
  const rest: string[] = [];
  eachJsonMember(buf, 0, buf.length, (keyStart, keyEnd, valueStart, valueEnd) => {
    const name = JSON.parse(`"${textOf(buf, keyStart, keyEnd)}"`) as string;
    if (!taken.includes(name)) rest.push(`${JSON.stringify(name)}:${textOf(buf, valueStart, valueEnd)}`);
  });
  return rest.length === 0 ? "" : `{${rest.join(",")}}`;
}

/** A value that is not a step has no queue, and is rejected for that reason. */
function stepOf(buf: Uint8Array, start: number, end: number): ChainStep {
  const range = { start: 0, end: 0 };
  const hasQueue = jsonMember(buf, start, end, "queue", range) && buf[range.start] === 0x22;
  const queue = hasQueue ? (JSON.parse(textOf(buf, range.start, range.end)) as string) : "";
  const payloadJson = jsonMember(buf, start, end, "payload", range) ? textOf(buf, range.start, range.end) : "";
  return { $typeName: "corvo.v1.ChainStep", queue, payloadJson };
}

function unlessBlankText(text: string): string {
  return /^[ \t\r\n]*$/.test(text) ? "" : text;
}
