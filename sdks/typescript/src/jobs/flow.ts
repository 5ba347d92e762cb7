// The job option `flow`, which names a job's limits, group and sequence. This file checks the option, combines the flow of
// a call with that of the job's definition, and converts it to and from the API's message.
import { type Flow, type LimitUse, type Sequence, SequenceMode } from "@corvo/gen/corvo/v1/flow_pb.js";
import { checkedChoice, checkOptions } from "../core/option-names.js";
import { checkedDelayMs, checkedLimit, checkedText, defined } from "../gen/conversions.js";

/**
 * Controls when a job may start, based on keys that you choose, such as a customer's ID. While a job waits for a limit
 * or for its sequence, it is `pending` and uses neither an attempt nor a worker. Keys and groups can be up to 255 bytes.
 */
export interface FlowOptions {
  /**
   * The job's group, such as a customer's ID. The groups of a queue share its workers fairly, so one group's backlog
   * does not delay the other groups.
   */
  group?: string;
  /**
   * Up to 4 limits by their names, such as `{ tenant: { key: "acme" } }`. The job starts when all of them have room.
   * Create each limit with `client.limits.put` first, or the call rejects with `NOT_FOUND`.
   */
  limits?: Readonly<Record<string, LimitUseOptions | undefined>>;
  /** Runs the jobs of a queue that have the same sequence key one at a time, in the order in which they were enqueued. */
  sequence?: SequenceOptions;
}

/** Says which key of a limit a job counts against, and how much. */
export interface LimitUseOptions {
  /** Every key has the limit's whole capacity. Omit the key for a limit that all jobs share. */
  key?: string;
  /** How many units of the limit the job uses, from 1 to 1,000,000,000. Default: 1. */
  cost?: number;
}

/** A job's sequence. A mode takes effect only if the sequence's latest job was enqueued with the same mode. */
export type SequenceOptions = {
  /** Identifies the sequence within its queue, such as an invoice's ID. */
  key: string;
  /**
   * Holds the job when it has failed for good, so that later jobs wait until you approve, reject, cancel or delete it.
   * By default, the job becomes dead and the sequence continues.
   */
  holdOnFailure?: boolean;
} & (
  | {
      /** With `append`, the default, the job runs after the earlier jobs. With `cancel`, it cancels the latest job. */
      mode?: "append" | "cancel";
    }
  | {
      /**
       * With `replace`, the latest job gets the new payload if it has not started yet. With `delayMs`, that job is also
       * postponed, which debounces the calls.
       */
      mode: "replace";
      /** The longest time for which newer calls can postpone a job, in ms from its creation. Default: no maximum. */
      maxDelayMs?: number;
    }
  | {
      /**
       * With `collect`, the payload must be an array. Its items are appended to the latest job's payload if that job
       * has not started yet. The option `collect` of `defineJob` does this with typed items.
       */
      mode: "collect";
      /** The most items that one job collects, from 2 to 1,000. A job that is full does not wait for its delay. */
      size: number;
    }
);

const limitsMax = 4;
export const costMax = 1_000_000_000;
const limitName = /^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/;
const modes = {
  append: SequenceMode.APPEND,
  replace: SequenceMode.REPLACE,
  collect: SequenceMode.COLLECT,
  cancel: SequenceMode.CANCEL,
};
type Mode = keyof typeof modes;
const modeNames = Object.keys(modes) as Mode[];

const flowNames = { group: true, limits: true, sequence: true } as const;
const limitUseNames = { key: true, cost: true } as const;
const sequenceNames = { key: true, mode: true, maxDelayMs: true, size: true, holdOnFailure: true } as const;

/** Combines two flows. A group or a sequence in `given` replaces that of `defaults`, and limits are combined by name. */
export function mergedFlow(defaults: FlowOptions | undefined, given: FlowOptions | undefined): FlowOptions | undefined {
  if (!defaults || !given) return given ?? defaults;
  checkShape(defaults);
  checkShape(given);
  return {
    group: given.group ?? defaults.group,
    limits: { ...defaults.limits, ...defined(given.limits ?? {}) },
    sequence: given.sequence ?? defaults.sequence,
  };
}

/** Checks a flow and converts it for a request. Returns undefined if it has no group, limit or sequence. */
export function encodeFlow(flow: FlowOptions): Flow | undefined {
  checkShape(flow);
  const group = checkedKey("flow.group", flow.group ?? "");
  const limits: LimitUse[] = [];
  for (const [name, use] of Object.entries(flow.limits ?? {}))
    if (use !== undefined && use !== null) limits.push(encodeLimitUse(name, use));
  if (limits.length > limitsMax)
    throw new RangeError(`Invalid flow.limits: the job has ${limits.length} limits. Use at most ${limitsMax}.`);
  const sequence = flow.sequence === undefined || flow.sequence === null ? undefined : encodeSequence(flow.sequence);
  if (group === "" && limits.length === 0 && !sequence) return undefined;
  return { $typeName: "corvo.v1.Flow", group, limits, sequence };
}

/** Converts a request's flow back into the option. This is the reverse of `encodeFlow`. */
export function decodeFlowOptions({ group, limits, sequence }: Flow): FlowOptions {
  const uses = limits.map(({ name, key, cost }) => [name, defined({ key: key || undefined, cost })]);
  return defined({
    group: group || undefined,
    limits: uses.length > 0 ? Object.fromEntries(uses) : undefined,
    sequence:
      sequence &&
      (defined({
        key: sequence.key,
        mode: modeNames.find((name) => name !== "append" && modes[name] === sequence.mode),
        maxDelayMs: Number(sequence.maxDelayMs) || undefined,
        size: sequence.size || undefined,
        holdOnFailure: sequence.holdOnFailure || undefined,
      }) as SequenceOptions),
  });
}

function checkShape(flow: FlowOptions): void {
  if (typeof flow === "function")
    throw new TypeError("Invalid flow: only defineJob accepts a function. Pass the flow as an object here.");
  checkOptions("flow", flow, flowNames);
  if (Array.isArray(flow.limits) || typeof (flow.limits ?? {}) !== "object")
    throw new TypeError(
      `Invalid flow.limits: use an object with the limits' names, such as { tenant: { key: "acme" } }.`,
    );
}

function encodeLimitUse(name: string, use: LimitUseOptions): LimitUse {
  if (!limitName.test(name))
    throw new RangeError(
      `Invalid limit name "${name.slice(0, 70)}" in flow.limits: use 1 to 64 letters, digits, dots, dashes or underscores, starting with a letter or a digit.`,
    );
  const path = `flow.limits.${name}`;
  if (typeof use !== "object")
    throw new TypeError(`Invalid ${path}: use an object such as { key: "acme" }, or {} for a limit without keys.`);
  checkOptions(path, use, limitUseNames);
  const cost = use.cost ?? undefined;
  if (cost !== undefined && !(typeof cost === "number" && cost > 0 && cost <= costMax))
    throw new RangeError(`Invalid ${path}.cost ${cost}: use a number from 1 to ${costMax}.`);
  const key = checkedKey(`${path}.key`, use.key ?? "");
  return { $typeName: "corvo.v1.LimitUse", name, key, cost: cost && Math.ceil(cost) };
}

function encodeSequence(sequence: SequenceOptions & { maxDelayMs?: number; size?: number }): Sequence {
  // The general check would suggest `maxDelayMs`, and the job would then run without any delay.
  if ((sequence as { delayMs?: number }).delayMs !== undefined)
    throw new TypeError('The option "delayMs" belongs to the job and not to flow.sequence. Set it next to "flow".');
  checkOptions("flow.sequence", sequence, sequenceNames);
  const { maxDelayMs, size } = sequence;
  const key = checkedKey("flow.sequence.key", sequence.key ?? "");
  if (key === "") throw new RangeError("A sequence needs a key, such as an invoice's ID. Set flow.sequence.key.");
  const mode = checkedChoice("flow.sequence.mode", sequence.mode ?? "append", modeNames);
  if (maxDelayMs !== undefined && mode !== "replace") throw onlyForMode("maxDelayMs", "replace");
  if (size !== undefined && mode !== "collect") throw onlyForMode("size", "collect");
  return {
    $typeName: "corvo.v1.Sequence",
    key,
    mode: modes[mode],
    maxDelayMs: BigInt(checkedDelayMs("flow.sequence.maxDelayMs", maxDelayMs ?? 0)),
    size: mode === "collect" ? checkedSize("flow.sequence.size", size as number) : 0,
    holdOnFailure: Boolean(sequence.holdOnFailure),
  };
}

/** Checks how many items one job may collect. */
export function checkedSize(name: string, size: number): number {
  return checkedLimit(name, size, 1_000, 2);
}

function onlyForMode(name: string, mode: Mode): RangeError {
  return new RangeError(`flow.sequence.${name} applies only to the mode "${mode}". Set that mode, or remove ${name}.`);
}

function checkedKey(name: string, key: string): string {
  if (checkedText(key, name).length <= 85) return key; // a UTF-16 unit takes at most 3 bytes
  const bytes = new TextEncoder().encode(key).length;
  if (bytes <= 255) return key;
  throw new RangeError(`Invalid ${name}: it has ${bytes} bytes, and the limit is 255. Use an ID or a hash instead.`);
}
