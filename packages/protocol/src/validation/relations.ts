// Validates how a job relates to other jobs through its chain and its dependencies. Both can also be given as JSON in
// `chain_config_json`, which `normalizeRelations` converts to the ordinary fields before the request is logged.
import { checkChainStep } from "@corvo/gen/corvo/field-checks.js";
import { ChainRules } from "@corvo/gen/corvo/field-rules.js";
import { ChainReader, ChainStepReader, type EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import type { Chain, ChainStep, EnqueueRequest } from "@corvo/gen/corvo/v1/worker_pb.js";
import { isJobIdText } from "../ids.js";
import { jobOptionsFromJson } from "../job-options-json.js";
import { checkJson } from "../json.js";
import { eachJsonField, eachJsonItem, findJsonField, isBlank } from "../json-fields.js";
import { limits } from "../limits.js";
import { quoted } from "../refusal.js";
import { textOf } from "../utf8.js";
import { checker, mustBeUtf8, skipNamespace } from "./fields.js";
import { followUpFlowViolation } from "./flow.js";
import type { ValidationOptions } from "./validate-request.js";
import { invalid, notCanonical, tooLarge, type Violation, within, withMessage } from "./violation.js";

const chain = new ChainReader();
const step = new ChainStepReader();
/** The size of the `raw` field. It does not count towards the limit, so that every chain can be resent as JSON. */
const rawMarkBytes = 2;

/** Makes the checks that must precede the generated ones, because the limits of fields apply to the canonical form. */
export function relationsFormViolation(r: EnqueueRequestReader): Violation | undefined {
  if (r.hasChain) {
    const bytes = r.chainEnd - r.chainStart;
    const excess = bytes - limits.chainBytesMax;
    if (excess > rawMarkBytes || (!chain.read(r.buf, r.chainStart, r.chainEnd).raw && excess > 0))
      return tooLarge("chain", bytes, "bytes", limits.chainBytesMax);
    // These fields are ignored next to a chain, so they must not be logged.
    const hasIgnored = r.chainIdEnd > r.chainIdStart || r.hasChainStep || r.chainConfigJsonEnd > r.chainConfigJsonStart;
    if (hasIgnored && !chain.raw) return notCanonical;
  }
  // A very long list is left to the generated check, which rejects it without reading it.
  return r.dependsOnCount > 0 && r.dependsOnCount <= limits.itemsMax ? dependenciesViolation(r) : undefined;
}

function dependenciesViolation(r: EnqueueRequestReader): Violation | undefined {
  const { buf } = r;
  const seen = new Set<string>();
  for (let i = 0; i < r.dependsOnCount; i++) {
    const end = r.dependsOnEnd[i];
    const start = skipNamespace(buf, r.dependsOnStart[i], end);
    mustBeUtf8(buf, start, end, "depends_on");
    if (end - start > limits.entityIdBytesMax)
      return tooLarge(`depends_on[${i}]`, end - start, "bytes", limits.entityIdBytesMax);
    const id = textOf(buf, r.dependsOnStart[i], end);
    if (id.trim() !== "" && !isJobIdText(textOf(buf, start, end)))
      return invalid(
        `depends_on[${i}]`,
        quoted(id),
        'use a job ID, which is "job_" followed by 26 hexadecimal digits.',
      );
    if (id !== "" && id === id.trim()) seen.add(id);
  }
  return seen.size < r.dependsOnCount ? notCanonical : undefined;
}

/** Makes the checks that follow the generated ones. */
export function relationsViolation(r: EnqueueRequestReader, options: ValidationOptions): Violation | undefined {
  return (
    (r.hasChain ? chainViolation(r, options) : undefined) ??
    (r.chainConfigJsonEnd > r.chainConfigJsonStart
      ? configViolation(r.buf.subarray(r.chainConfigJsonStart, r.chainConfigJsonEnd))
      : undefined)
  );
}

function chainViolation(r: EnqueueRequestReader, options: ValidationOptions): Violation | undefined {
  const { buf } = r;
  const { raw, stepsCount, stepsStart, stepsEnd } = chain.read(buf, r.chainStart, r.chainEnd);
  for (let i = 0; i < stepsCount; i++) {
    let found = checkChainStep(step.read(buf, stepsStart[i], stepsEnd[i]), checker, options);
    if (found?.reason === "REQUIRED" && found.field === "queue")
      found = withMessage(found, "chain step has empty queue");
    found ??= stepFlowViolation(buf, stepsStart[i], stepsEnd[i], options);
    if (found !== undefined) return within(`chain.steps[${i}]`, found);
    if (i > 0) continue;
    if (step.hasOptions)
      return invalid(
        "chain.steps[0].options",
        "",
        "the first step of a chain is the job itself. Set these options on the job.",
      );
    const first = textOf(buf, step.queueStart, step.queueEnd);
    const own = textOf(buf, r.queueStart, r.queueEnd);
    if (!raw && first !== own)
      return invalid(
        "chain.steps[0].queue",
        quoted(first),
        `the first step of a chain is the job itself, so use the queue ${quoted(own)}.`,
      );
  }
  const onFailure = stepFlowViolation(buf, chain.onFailureStart, chain.onFailureEnd, options);
  if (onFailure !== undefined) return within("chain.on_failure", onFailure);
  const onExit = stepFlowViolation(buf, chain.onExitStart, chain.onExitEnd, options);
  if (onExit !== undefined) return within("chain.on_exit", onExit);
  const { minItems } = ChainRules.steps;
  return stepsCount < (raw ? 1 : minItems)
    ? invalid("chain.steps", "", `a chain needs at least ${minItems} steps.`)
    : undefined;
}

function stepFlowViolation(buf: Uint8Array, start: number, end: number, options: ValidationOptions) {
  const { optionsStart, optionsEnd } = step.read(buf, start, end);
  const found = followUpFlowViolation(buf, optionsStart, optionsEnd, options);
  return found && within("options", found);
}

/** Checks a `chain_config_json` that is a valid JSON object. It is not canonical while it has steps or dependencies. */
function configViolation(buf: Uint8Array): Violation | undefined {
  const hasOptions = Buffer.from(buf.buffer, buf.byteOffset, buf.length).includes('"options"');
  const problem = hasOptions ? chainOfConfig(buf) : undefined;
  if (typeof problem === "string") return invalid("chain_config_json", "", `a step has invalid options (${problem}).`);
  const range = { start: 0, end: 0 };
  if (findJsonField(buf, 0, buf.length, "steps", range)) return notCanonical;
  if (!findJsonField(buf, 0, buf.length, "depends_on", range)) return undefined;
  if (isListOfStrings(buf, range.start, range.end)) return notCanonical;
  return invalid("chain_config_json", "", '"depends_on" must be a list of job IDs.');
}

/** Reports whether a JSON value is null or an array of strings. */
function isListOfStrings(buf: Uint8Array, start: number, end: number): boolean {
  let isValid = buf[start] === 0x6e || buf[start] === 0x5b;
  eachJsonItem(buf, start, end, (itemStart) => {
    isValid &&= buf[itemStart] === 0x22;
  });
  return isValid;
}

/**
 * Converts the relations of a job to the form that is logged. An invalid chain_config stays unchanged and is rejected.
 */
export function normalizeRelations(message: EnqueueRequest): void {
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
  if (message.dependsOn.length > limits.itemsMax) return; // refused, also if all are the same
  message.dependsOn = [...new Set(message.dependsOn.map((id) => id.trim()).filter((id) => id !== ""))];
}

/**
 * Reads `chain_config` in the form that the API returns: `{"steps": [{"queue", "payload", "options"}], "on_failure": {…},
 * "on_exit": {…}, "depends_on": [ids]}`.
 */
function readConfig(message: EnqueueRequest): void {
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
    findJsonField(buf, 0, buf.length, "depends_on", range) && isListOfStrings(buf, range.start, range.end);
  if (depends) {
    eachJsonItem(buf, range.start, range.end, (start, end) => {
      if (message.dependsOn.length <= limits.itemsMax) message.dependsOn.push(JSON.parse(textOf(buf, start, end)));
    });
  }
  if (message.chain !== undefined || depends) message.chainConfigJson = withoutRelations(buf, depends);
}

/**
 * Reads the chain in a `chain_config`. Returns undefined if it has no steps, and a message if a step has invalid
 * options.
 */
function chainOfConfig(buf: Uint8Array): Chain | string | undefined {
  const range = { start: 0, end: 0 };
  if (!findJsonField(buf, 0, buf.length, "steps", range)) return undefined;
  let fault: string | undefined;
  const read = (start: number, end: number): ChainStep => {
    const one = stepOf(buf, start, end);
    const at = { start: 0, end: 0 };
    if (fault !== undefined || !findJsonField(buf, start, end, "options", at) || buf[at.start] === 0x6e) return one;
    const options = jobOptionsFromJson(buf.subarray(at.start, at.end));
    if (typeof options !== "string") return { ...one, options };
    fault = options;
    return one;
  };
  const steps: ChainStep[] = [];
  // A step can be as short as two bytes, so reading stops after the first step that validation will reject.
  eachJsonItem(buf, range.start, range.end, (start, end) => {
    if (steps.length <= limits.chainStepsMax && steps.at(-1)?.queue !== "") steps.push(read(start, end));
  });
  const handler = (name: string) =>
    findJsonField(buf, 0, buf.length, name, range) ? read(range.start, range.end) : undefined;
  const [onFailure, onExit] = [handler("on_failure"), handler("on_exit")];
  return fault ?? { $typeName: "corvo.v1.Chain", steps, onFailure, onExit, raw: true };
}

function withoutRelations(buf: Uint8Array, depends: boolean): string {
  const taken = depends ? ["steps", "on_failure", "on_exit", "depends_on"] : ["steps", "on_failure", "on_exit"];
  const rest: string[] = [];
  eachJsonField(buf, 0, buf.length, (keyStart, keyEnd, valueStart, valueEnd) => {
    const name = JSON.parse(`"${textOf(buf, keyStart, keyEnd)}"`) as string;
    if (!taken.includes(name)) rest.push(`${JSON.stringify(name)}:${textOf(buf, valueStart, valueEnd)}`);
  });
  return rest.length === 0 ? "" : `{${rest.join(",")}}`;
}

/** Reads one step. Any other JSON value yields a step without a queue, which validation rejects. */
function stepOf(buf: Uint8Array, start: number, end: number): ChainStep {
  const range = { start: 0, end: 0 };
  const hasQueue = findJsonField(buf, start, end, "queue", range) && buf[range.start] === 0x22;
  const queue = hasQueue ? (JSON.parse(textOf(buf, range.start, range.end)) as string) : "";
  const payloadJson = findJsonField(buf, start, end, "payload", range) ? textOf(buf, range.start, range.end) : "";
  return { $typeName: "corvo.v1.ChainStep", queue, payloadJson };
}
