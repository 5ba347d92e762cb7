import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeSealBatchRequest } from "@corvo/gen/corvo/v1/batch_fast.js";
import { isRefusal, type Refusal, refuse, Verb } from "@corvo/protocol";
import type { Command, Reply } from "@corvo/replica";
import type { ReplicaAccess } from "./interfaces.js";
import { batchIdField, stringField, withItems, withoutField, withText } from "./wire.js";

/** Field of EnqueueBatchRequest with the callback. Its fields have the same numbers in CreateBatchRequest. */
export const callbackField = 100;
const requestIdField = 110;

/**
 * Jobs for several shards that form a batch: creates it, adds the jobs, and seals it. A repeated request goes on where
 * the first one stopped.
 */
export async function addAsBatch(replica: ReplicaAccess, given: Command, reply: Reply): Promise<void> {
  const { body: callback, rest } = withoutField(given.body, callbackField);
  const refusal = await replica.dryRun({ ...given, body: rest });
  if (refusal !== undefined) return reply.refused(refusal);
  const requestId = stringField(rest, requestIdField);
  const created = await replica.call({
    ...given,
    verb: Verb.CREATE_BATCH,
    body: requestId === "" ? callback : withText(callback, requestIdField, requestId),
  });
  if (isRefusal(created)) return reply.refused(created);
  const batchId = stringField(created, 1);
  const added = await replica.call({
    ...given,
    body: withItems(rest, 1, (job) => withText(job, batchIdField, batchId)),
  });
  if (isRefusal(added)) return reply.refused(added);
  const w = new Writer(64);
  encodeSealBatchRequest(w, { batchId });
  const sealed = await replica.call({ ...given, verb: Verb.SEAL_BATCH, requestHash: undefined, body: w.copy() });
  if (isRefusal(sealed)) return reply.refused(onlySome(sealed)); // the jobs are there
  reply.answer(withText(added, callbackField, batchId), 0);
}

/** A part of a request was refused for this reason, and others were executed. */
export function onlySome({ message }: Refusal): Refusal {
  return refuse(
    "OUTCOME_UNKNOWN",
    `only some shards have executed their part of the request: ${message}; repeat it with the same request_id`,
  );
}
