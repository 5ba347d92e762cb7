// The attributes that a queue can have, with their defaults and their valid values.

import { limits, quoted } from "@corvo/protocol";
import { SqsError } from "@corvo/transport";
import { type Input, isObject, textMap } from "./input.js";
import { isFifo, type QueueSettings } from "./queue.js";

export const delaySecondsMax = 900;
export const waitSecondsMax = 20;
export const visibilitySecondsMax = 43_200;
export const messageBytesMax = limits.sqsMessageBytesMax;

interface Attribute {
  readonly default?: string;
  readonly isOnlyForFifo?: boolean;
  /** Describes the valid values, after the word "use". */
  readonly rule: string;
  /** Returns the value in the form in which it is stored, or undefined if it is invalid. An empty value removes it. */
  read(text: string): string | undefined;
}

function integer(min: number, max: number, usual?: number): Attribute {
  return {
    default: usual?.toString(),
    rule: `a whole number from ${min} to ${max}`,
    read: (text) => (/^\d+$/.test(text) && Number(text) >= min && Number(text) <= max ? `${Number(text)}` : undefined),
  };
}

/** The first word is the default. */
function oneOf(...words: string[]): Attribute {
  return {
    default: words[0],
    rule: words.join(" or "),
    read: (text) => words.find((word) => word.toLowerCase() === text.toLowerCase()),
  };
}

const policyCharsMax = 20_480;

const policy: Attribute = {
  rule: `a JSON object of up to ${policyCharsMax} characters`,
  read: (text) => (text === "" || (text.length <= policyCharsMax && parseObject(text)) ? text : undefined),
};

const redrivePolicy: Attribute = {
  rule: "a JSON object with the ARN of a queue as deadLetterTargetArn, and a maxReceiveCount from 1 to 1000",
  read(text) {
    if (text === "") return text;
    const { deadLetterTargetArn: arn, maxReceiveCount = 10 } = parseObject(text) ?? {};
    const count = typeof maxReceiveCount === "object" ? undefined : integer(1, 1000).read(`${maxReceiveCount}`);
    if (count === undefined || typeof arn !== "string" || !arnPattern.test(arn)) return undefined;
    return JSON.stringify({ deadLetterTargetArn: arn, maxReceiveCount: Number(count) });
  },
};

const arnPattern = /^arn:[\w-]{1,32}:sqs:[\w-]{0,64}:\w{0,64}:(.{1,255})$/;

const attributes = new Map<string, Attribute>(
  Object.entries({
    DelaySeconds: integer(0, delaySecondsMax, 0),
    MaximumMessageSize: integer(1024, messageBytesMax, messageBytesMax),
    MessageRetentionPeriod: integer(60, 1_209_600, 345_600),
    ReceiveMessageWaitTimeSeconds: integer(0, waitSecondsMax, 0),
    VisibilityTimeout: integer(0, visibilitySecondsMax, 30),
    RedrivePolicy: redrivePolicy,
    FifoQueue: { ...oneOf("true", "false"), isOnlyForFifo: true },
    ContentBasedDeduplication: { ...oneOf("false", "true"), isOnlyForFifo: true },
    DeduplicationScope: { ...oneOf("queue", "messageGroup"), isOnlyForFifo: true },
    // The others have no effect. They are stored, so that a tool which manages queues reads back what it has set.
    FifoThroughputLimit: { ...oneOf("perQueue", "perMessageGroupId"), isOnlyForFifo: true },
    Policy: policy,
    RedriveAllowPolicy: policy,
    SqsManagedSseEnabled: oneOf("false", "true"),
    KmsMasterKeyId: { rule: "up to 2048 characters", read: (text: string) => (text.length <= 2048 ? text : undefined) },
    KmsDataKeyReusePeriodSeconds: integer(60, 86_400),
  }),
);

function parseObject(text: string): Input | undefined {
  try {
    const value: unknown = JSON.parse(text);
    return isObject(value) ? value : undefined;
  } catch {
    return undefined;
  }
}

export function isSettable(name: string): boolean {
  return attributes.has(name);
}

export function unknownAttribute(name: string): SqsError {
  return new SqsError("InvalidAttributeName", `Unknown attribute ${quoted(name)}.`);
}

export function invalidAttribute(name: string, rule: string): SqsError {
  return new SqsError("InvalidAttributeValue", `Invalid value for the attribute ${name}: ${rule}.`);
}

/** Reads the parameter `Attributes` for a queue. It leaves out `FifoQueue`, which must agree with the queue's name. */
export function readAttributes(input: Input, queue: string): Record<string, string> {
  const valid: Record<string, string> = {};
  for (const [name, text] of Object.entries(textMap(input, "Attributes"))) {
    const attribute = attributes.get(name);
    if (attribute === undefined) throw unknownAttribute(name);
    const value = attribute.read(text);
    if (value === undefined) throw invalidAttribute(name, `use ${attribute.rule}`);
    if (name === "FifoQueue") {
      if (value !== `${isFifo(queue)}`) throw invalidAttribute(name, "a FIFO queue is one whose name ends with .fifo");
    } else if (attribute.isOnlyForFifo && !isFifo(queue))
      throw new SqsError("InvalidAttributeName", `Only a FIFO queue can have the attribute ${name}.`);
    else valid[name] = value;
  }
  return valid;
}

/** Returns the attributes that are set or have a default. */
export function effectiveAttributes(queue: QueueSettings & { name: string }): Record<string, string> {
  const defaults: Record<string, string> = {};
  for (const [name, attribute] of attributes)
    if (attribute.default !== undefined && (!attribute.isOnlyForFifo || isFifo(queue.name)))
      defaults[name] = attribute.default;
  return { ...defaults, ...queue.attributes };
}

export function numberAttribute(
  queue: QueueSettings,
  name: "DelaySeconds" | "MaximumMessageSize" | "ReceiveMessageWaitTimeSeconds" | "VisibilityTimeout",
): number {
  return Number(queue.attributes[name] ?? attributes.get(name)!.default);
}

/** Returns what the engine needs of a valid `RedrivePolicy`. Only the last part of the ARN is read. */
export function redriveOf(text: string | undefined): { deadLetterQueue: string; maxReceiveCount: number } | undefined {
  if (!text) return undefined;
  const { deadLetterTargetArn, maxReceiveCount } = JSON.parse(text);
  return { deadLetterQueue: arnPattern.exec(deadLetterTargetArn)![1], maxReceiveCount };
}
