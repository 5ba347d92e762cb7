import { WireError } from "@corvo/gen/corvo/fast/runtime.js";
import { AgentConfigReader, UsageReportReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { TimestampReader } from "@corvo/gen/google/protobuf/timestamp_fast.js";
import { durationMs, formatDuration } from "../duration.js";
import { jsonFaultText } from "../json.js";
import { isJsonObject } from "../json-members.js";
import { limits } from "../limits.js";
import { isUtf8Range, textOf } from "../utf8.js";
import { type CheckedJson, jsonFault } from "./checked-json.js";
import { type Violation, violation } from "./validate-request.js";

/** Throws if a string is not UTF-8, like protobuf-es. */
export function mustBeUtf8(buf: Uint8Array, start: number, end: number, field: string): void {
  if (!isUtf8Range(buf, start, end)) throw new WireError(start, `${field} is not UTF-8`);
}

/** Checks a string of up to `bytesMax` bytes. It can be empty. */
export function textViolation(
  buf: Uint8Array,
  start: number,
  end: number,
  bytesMax: number,
  field: string,
): Violation | undefined {
  if (end === start) return undefined;
  mustBeUtf8(buf, start, end, field);
  return end - start > bytesMax
    ? violation("TOO_LARGE", field, `${field} too long: ${end - start} bytes (max ${bytesMax})`)
    : undefined;
}

/** Checks a name of 1 to `bytesMax` bytes. `required`: error message for an empty one. */
export function nameViolation(
  buf: Uint8Array,
  start: number,
  end: number,
  field: string,
  required = `${field} is required`,
  bytesMax: number = limits.queueNameBytesMax,
): Violation | undefined {
  return end === start ? violation("REQUIRED", field, required) : textViolation(buf, start, end, bytesMax, field);
}

/** Checks a JSON text of up to `bytesMax` bytes (0: no limit). Empty: absent. */
export function jsonViolation(
  buf: Uint8Array,
  start: number,
  end: number,
  bytesMax: number,
  field: string,
  checked?: CheckedJson,
): Violation | undefined {
  if (end === start) return undefined;
  if (bytesMax > 0 && end - start > bytesMax)
    return violation("TOO_LARGE", field, `${field} too large: ${end - start} bytes (max ${bytesMax})`);
  const fault = jsonFault(buf, start, end, checked);
  return fault === undefined
    ? undefined
    : violation("INVALID_JSON", field, `invalid ${field}: ${jsonFaultText(fault)}`);
}

/** Same, but the value must be an object. */
export function jsonObjectViolation(
  buf: Uint8Array,
  start: number,
  end: number,
  bytesMax: number,
  field: string,
  checked?: CheckedJson,
): Violation | undefined {
  if (end === start) return undefined;
  const fault = jsonViolation(buf, start, end, bytesMax, field, checked);
  if (fault !== undefined || isJsonObject(buf, start, end)) return fault;
  return violation("INVALID_JSON", field, `invalid ${field}: expected an object`);
}

/** Checks a Go duration from 0 to limits.delayMsMax. Empty: the default. */
export function durationViolation(buf: Uint8Array, start: number, end: number, field: string): Violation | undefined {
  if (end === start) return undefined;
  const long = textViolation(buf, start, end, limits.durationBytesMax, field);
  if (long !== undefined) return long;
  const ms = durationMs(buf, start, end);
  if (ms >= 0 && ms <= limits.delayMsMax) return undefined;
  const text = textOf(buf, start, end);
  if (ms > limits.delayMsMax)
    return violation("TOO_LARGE", field, `${field} too long: ${text} (max ${formatDuration(limits.delayMsMax)})`);
  return violation(
    "INVALID_VALUE",
    field,
    `invalid ${field}: ${JSON.stringify(text)} is not a duration like 90s, 1.5h or 1m30s`,
  );
}

/** Checks that a number is not above `max`. Negative numbers have their own meaning. */
export function tooLarge(value: number, max: number, field: string): Violation | undefined {
  return value > max ? violation("TOO_LARGE", field, `${field} too large: ${value} (max ${max})`) : undefined;
}

/** Checks a delay in milliseconds, from 0 to limits.delayMsMax. */
export function delayViolation(ms: number, field: string): Violation | undefined {
  if (ms < 0) return violation("INVALID_VALUE", field, `${field} must be >= 0`);
  return tooLarge(ms, limits.delayMsMax, field);
}

/** The reader of the enclosing message. It has unknown fields if a nested message has. */
interface Parent {
  readonly buf: Uint8Array;
  hasUnknown: boolean;
}

const timestamp = new TimestampReader();
/** A time between the years 0001 and 9999, as google.protobuf.Timestamp requires. */
export function timestampViolation(parent: Parent, start: number, end: number, field: string): Violation | undefined {
  timestamp.read(parent.buf, start, end);
  if (timestamp.hasUnknown) parent.hasUnknown = true;
  const ok =
    timestamp.seconds >= -62_135_596_800 &&
    timestamp.seconds <= 253_402_300_799 &&
    timestamp.nanos >= 0 &&
    timestamp.nanos <= 999_999_999;
  return ok ? undefined : violation("INVALID_VALUE", field, `invalid ${field}: must be between the years 1 and 9999`);
}

const agent = new AgentConfigReader();
export function agentViolation(parent: Parent, start: number, end: number): Violation | undefined {
  const { buf } = parent;
  agent.read(buf, start, end);
  if (agent.hasUnknown) parent.hasUnknown = true;
  if (!Number.isFinite(agent.maxCostUsd))
    return violation("INVALID_VALUE", "agent.max_cost_usd", "invalid agent.max_cost_usd: must be a finite number");
  return durationViolation(buf, agent.iterationTimeoutStart, agent.iterationTimeoutEnd, "agent.iteration_timeout");
}

const usage = new UsageReportReader();
/** Checks a usage report. Negative numbers are valid and count as 0; only the cost must be a valid amount. */
export function usageViolation(parent: Parent, start: number, end: number): Violation | undefined {
  const { buf } = parent;
  usage.read(buf, start, end);
  if (usage.hasUnknown) parent.hasUnknown = true;
  mustBeUtf8(buf, usage.modelStart, usage.modelEnd, "usage.model");
  mustBeUtf8(buf, usage.providerStart, usage.providerEnd, "usage.provider");
  if (
    usage.modelEnd - usage.modelStart > usageNameBytesMax ||
    usage.providerEnd - usage.providerStart > usageNameBytesMax
  )
    parent.hasUnknown = true;
  if (usage.costUsd <= costUsdMax) return undefined;
  const reason = Number.isNaN(usage.costUsd) ? "INVALID_VALUE" : "TOO_LARGE";
  return violation(reason, "usage.cost_usd", `invalid usage.cost_usd: must be at most ${costUsdMax}`);
}
/** Maximum cost in one report. */
const costUsdMax = 1_000_000;
/** The iterations of an agent keep a report as it is logged. The engine shows only the beginning of its names. */
const usageNameBytesMax = 1024;

export function normalizeUsage(report: { model: string; provider: string } | undefined): void {
  if (report === undefined) return;
  report.model = cut(report.model, usageNameBytesMax);
  report.provider = cut(report.provider, usageNameBytesMax);
}

/** Truncates a text at the end of a character. */
export function cut(text: string, bytesMax: number): string {
  const bytes = new TextEncoder().encode(text);
  if (bytes.length <= bytesMax) return text;
  let end = bytesMax;
  while ((bytes[end] & 0xc0) === 0x80) end--;
  return textOf(bytes, 0, end);
}

const colon = 58;

/**
 * Start of a name without the namespace that the server adds, which does not count towards its length. A prefix that is
 * longer than any namespace is a part of the name.
 */
export function behindNamespace(buf: Uint8Array, start: number, end: number): number {
  for (let i = start; i + 1 < end && i - start <= limits.namespaceBytesMax; i++) {
    if (buf[i] === colon && buf[i + 1] === colon && i > start) return i + 2;
    const letter = (buf[i] >= 97 && buf[i] <= 122) || (buf[i] >= 48 && buf[i] <= 57) || buf[i] === 45;
    if (!letter) return start;
  }
  return start;
}
