// Runs an action for one message, or for a batch of up to 10. Either is one command in the log.

import type { Call } from "@corvo/transport";
import { SqsError } from "@corvo/transport";
import type { Action, SqsCall } from "../call.js";
import { type Input, invalidParameter, isObject } from "./input.js";
import { queueOfUrl, type SqsQueue } from "./queue.js";

const entriesMax = 10;

export interface MessageAction<Entry> {
  /** Checks the caller's permission and rate limit. */
  authorize(sqs: SqsCall, entries: readonly Input[]): Call;
  /** Throws an `SqsError` if the entry is invalid. */
  read(entry: Input, queue: SqsQueue): Entry;
  /** Returns each entry's own result or error. It throws if the whole command fails, which clients know how to retry. */
  run(sqs: SqsCall, call: Call, queue: SqsQueue, entries: Entry[]): Promise<(object | SqsError)[]>;
}

export function forOneMessage<Entry>(action: MessageAction<Entry>): Action {
  return async (sqs) => {
    const call = action.authorize(sqs, [sqs.input]);
    const queue = queueOfUrl(sqs, call);
    const [result] = await action.run(sqs, call, queue, [action.read(sqs.input, queue)]);
    if (result instanceof SqsError) throw result;
    return result;
  };
}

export function forBatch<Entry>(action: MessageAction<Entry>): Action {
  return async (sqs) => {
    const entries = entriesOf(sqs.input);
    const call = action.authorize(sqs, entries);
    const queue = queueOfUrl(sqs, call);
    const response = { Successful: [] as object[], Failed: [] as object[] };
    const report = (Id: unknown, result: object | SqsError): void => {
      if (!(result instanceof SqsError)) response.Successful.push(Object.assign(result, { Id }));
      else
        response.Failed.push({
          Id,
          SenderFault: result.isSenderFault,
          Code: result.queryCode,
          Message: result.message,
        });
    };

    const ids: unknown[] = [];
    const valid: Entry[] = [];
    for (const entry of entries) {
      try {
        valid.push(action.read(entry, queue));
        ids.push(entry.Id);
      } catch (error) {
        if (!(error instanceof SqsError)) throw error;
        report(entry.Id, error);
      }
    }
    const results = valid.length === 0 ? [] : await action.run(sqs, call, queue, valid);
    for (const [i, result] of results.entries()) report(ids[i], result);
    return response;
  };
}

function entriesOf(input: Input): Input[] {
  const entries = input.Entries ?? [];
  if (!Array.isArray(entries) || !entries.every(isObject)) throw invalidParameter("Entries", "use a list of objects");
  if (entries.length === 0) throw new SqsError("EmptyBatchRequest", "The batch must have at least one entry.");
  if (entries.length > entriesMax) {
    const message = `The batch has ${entries.length} entries, but the limit is ${entriesMax}.`;
    throw new SqsError("TooManyEntriesInBatchRequest", message);
  }
  if (entries.some(({ Id }) => typeof Id !== "string" || !/^[\w-]{1,80}$/.test(Id)))
    throw new SqsError("InvalidBatchEntryId", "The Id of an entry must have 1 to 80 letters, digits, - or _.");
  if (new Set(entries.map(({ Id }) => Id)).size < entries.length)
    throw new SqsError("BatchEntryIdsNotDistinct", "Two entries of the batch have the same Id.");
  return entries;
}
