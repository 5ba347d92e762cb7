// Finds the queue that a request names. An SQS queue is the Corvo queue of that name in the caller's namespace, even if no
// SQS client has created it.

import type { SqsQueueRecord } from "@corvo/engine";
import { quoted } from "@corvo/protocol";
import { type Call, RpcError, SqsError } from "@corvo/transport";
import { fullName } from "../../auth/names.js";
import { principalOf } from "../../auth/principal.js";
import { readsOf } from "../../rpc/context.js";
import type { SqsCall } from "../call.js";
import { requiredText } from "./input.js";

/** Corvo has no AWS accounts, but clients expect one in URLs and ARNs. */
export const accountId = "000000000000";

/** A queue's document in the engine. It has only the attributes that a client has set. */
export interface QueueSettings {
  readonly attributes: Readonly<Record<string, string>>;
  readonly tags: Readonly<Record<string, string>>;
}

export interface SqsQueue extends SqsQueueRecord, QueueSettings {}

const noSettings: QueueSettings = { attributes: {}, tags: {} };

export function isFifo(name: string): boolean {
  return name.endsWith(".fifo");
}

/** Throws if the name is outside the caller's queue scope, whether or not the queue exists. */
export function findQueue({ deps }: SqsCall, call: Call, name: string): SqsQueue | undefined {
  fullName(principalOf(call), name);
  const record = readsOf(deps, call).sqsQueue(name);
  if (record === undefined) return undefined;
  return Object.assign(record, parseSettings(record.document));
}

/** The settings that were parsed last. Most requests are for the same queue, or for one with the same settings. */
let parsed = { document: "", settings: noSettings };

function parseSettings(document: string): QueueSettings {
  if (document !== parsed.document)
    parsed = { document, settings: document === "" ? noSettings : JSON.parse(document) };
  return parsed.settings;
}

export function queueNamed(sqs: SqsCall, call: Call, name: string): SqsQueue {
  const queue = findQueue(sqs, call, name);
  if (queue === undefined) throw queueDoesNotExist(name);
  return queue;
}

/** Only the last part of the URL is read, so a URL that an application has kept from Amazon SQS works too. */
export function nameInUrl({ input }: SqsCall): string {
  const url = requiredText(input, "QueueUrl");
  try {
    const name = url.slice(url.lastIndexOf("/", url.length - 2) + 1, url.endsWith("/") ? -1 : undefined);
    return name.includes("%") ? decodeURIComponent(name) : name;
  } catch {
    throw new SqsError("InvalidAddress", `${quoted(url)} is not the URL of a queue.`);
  }
}

export function queueOfUrl(sqs: SqsCall, call: Call): SqsQueue {
  return queueNamed(sqs, call, nameInUrl(sqs));
}

export function urlOf({ baseUrl }: SqsCall, name: string): string {
  return `${baseUrl}/${accountId}/${encodeURIComponent(name)}`;
}

export function arnOf({ region }: SqsCall, name: string): string {
  return `arn:aws:sqs:${region}:${accountId}:${name}`;
}

function queueDoesNotExist(name: string): SqsError {
  return new SqsError("QueueDoesNotExist", `The queue ${quoted(name)} does not exist.`);
}

/** Waits for a command on a queue, which may have been deleted while the command was on its way. */
export function onQueue<T>(name: string, command: Promise<T>): Promise<T> {
  return command.catch((error: unknown) => {
    throw error instanceof RpcError && error.reason === "NOT_FOUND" ? queueDoesNotExist(name) : error;
  });
}
