// The API calls that change limits and their keys.
import { LimitService } from "@corvo/gen/corvo/v1/limit_pb.js";
import { type Call, call } from "../../api/call.js";
import { corvo, flag } from "../../api/shell.js";

const { method } = LimitService;

/** The values of a capacity that the user has entered. */
export interface CapacityValues {
  concurrency?: number;
  rate?: number;
  periodMs?: bigint;
  burst?: number;
}

/** The options of a circuit breaker that the user has entered. */
export interface BreakerValues {
  breaker?: boolean;
  breakerFailures?: number;
  breakerGiveUpMs?: bigint;
}

const breakerFlags = ({ breaker, breakerFailures, breakerGiveUpMs }: BreakerValues) => [
  ...[...flag("breaker", breaker), ...flag("no-breaker", breaker === false)],
  ...flag("breaker-failures", breakerFailures),
  ...flag("breaker-give-up", breakerGiveUpMs === undefined ? "" : `${breakerGiveUpMs}ms`),
];

const capacityFlags = ({ concurrency, rate, periodMs, burst }: CapacityValues) => [
  ...[...flag("concurrency", concurrency), ...flag("rate", rate)],
  ...[...flag("period", periodMs === undefined ? "" : `${periodMs}ms`), ...flag("burst", burst)],
];

/** `flag` would leave out the empty key, and the command would then change the whole limit. */
const keyFlag = (key: string) => (key === "" ? [{ words: ["--key="] }] : flag("key", key));

export function putLimit(
  name: string,
  queues: string[],
  values: CapacityValues & BreakerValues,
  patterns: string[] = [],
) {
  // The command keeps the values that it is not given, so it names the empty values too.
  const { concurrency = 0, rate = 0 } = values;
  const all = { concurrency, rate, ...(rate > 0 && { periodMs: values.periodMs ?? 1000n, burst: values.burst ?? 0 }) };
  const command = corvo(
    "limit",
    "set",
    name || "NAME",
    ...flag("queues", queues.join(",")),
    ...flag("pattern", patterns.join(",")),
    ...capacityFlags(all),
    ...breakerFlags(values),
  );
  return call(
    method.putLimit,
    { name, queues, patterns, ...values },
    queues.some((queue) => queue.includes(",")) ? "" : command,
  );
}

export const deleteLimit = (name: string): Call => call(method.deleteLimit, { name }, corvo("limit", "delete", name));

export const setKey = (name: string, key: string, values: CapacityValues) =>
  call(
    method.setLimitKey,
    { name, key, ...values },
    corvo("limit", "set", name, ...keyFlag(key), ...flag("reset", true), ...capacityFlags(values)),
  );

/** Returns the call that pauses a key. With 0 minutes, the pause lasts until the key is resumed. */
export const pauseKey = (name: string, key: string, minutes: number) =>
  call(
    method.pauseLimitKey,
    { name, key, durationMs: BigInt(minutes * 60_000) },
    corvo("limit", "pause", name, ...keyFlag(key), ...flag("for", minutes > 0 && `${minutes}m`)),
  );

export const resumeKey = (name: string, key: string, pauseId: string) =>
  call(method.resumeLimitKey, { name, key, pauseId }, corvo("limit", "resume", name, ...keyFlag(key)));

export const probeKey = (name: string, key: string) =>
  call(method.probeLimitKey, { name, key }, corvo("limit", "probe", name, ...keyFlag(key)));

export const resetKey = (name: string, key: string) =>
  call(method.resetLimitKey, { name, key }, corvo("limit", "reset", name, ...keyFlag(key)));
