// Handles `Enqueue` and `EnqueueBatch` directly on the encoded protobuf bytes, without creating message objects. It
// also adds the job objects that some REST clients expect in the response.

import { beginMessage, endMessage, putRange, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import {
  EnqueueBatchResponseReader,
  EnqueueBatchResponseTag,
  EnqueuedJobTag,
  EnqueueRequestReader,
  EnqueueResponseReader,
  EnqueueResponseTag,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { commandRule, shortCopy, Verb } from "@corvo/protocol";
import type { Call, UnaryHandler } from "@corvo/transport";
import { commandHandler } from "../../rpc/commands.js";
import type { NativeDeps } from "./deps.js";

const asked = new EnqueueRequestReader();
const responseReader = new EnqueueResponseReader();
const w = new Writer(1024);

/**
 * Returns the handler of `Enqueue`. If the request came through the REST route `POST /enqueue`, the response also
 * includes a job object, because clients of that route expect it.
 */
export function enqueueHandler(deps: NativeDeps): UnaryHandler {
  return commandHandler(deps, commandRule(Verb.ENQUEUE), (response, call, request) =>
    isNewerRoute(call) ? withJob(response, request) : shortCopy(response),
  );
}

/** Reports whether the call was sent to `POST /enqueue`. */
function isNewerRoute({ rest }: Call): boolean {
  return rest !== undefined && (rest.url.endsWith("/enqueue") || rest.url.includes("/enqueue?"));
}

function withJob(response: Uint8Array, request: Uint8Array): Uint8Array {
  const a = responseReader.read(response, 0, response.length);
  w.reset().ensure(response.length);
  w.buf.set(response, 0);
  w.pos = response.length;
  if (a.uniqueExisting) putRange(w, EnqueueResponseTag.uniqueJobId, response, a.jobIdStart, a.jobIdEnd);
  else if (!a.merged) {
    const { queueStart, queueEnd } = asked.read(request, 0, request.length);
    const job = beginMessage(w, EnqueueResponseTag.job, a.jobIdEnd - a.jobIdStart + queueEnd - queueStart + 32);
    putRange(w, EnqueuedJobTag.id, response, a.jobIdStart, a.jobIdEnd);
    putRange(w, EnqueuedJobTag.queue, request, queueStart, queueEnd);
    putRange(w, EnqueuedJobTag.state, response, a.statusStart, a.statusEnd);
    endMessage(w, job);
  }
  return shortCopy(w.view());
}

const reader = new EnqueueBatchResponseReader();

/**
 * Returns the handler of `EnqueueBatch`. If the request came through the REST route `POST /enqueue`, the response also
 * includes an object for each job, because clients of that route expect them.
 */
export function enqueueBatchHandler(deps: NativeDeps): UnaryHandler {
  return commandHandler(deps, commandRule(Verb.ENQUEUE_BATCH), (response, call) =>
    isNewerRoute(call) ? withJobs(response) : shortCopy(response),
  );
}

function withJobs(response: Uint8Array): Uint8Array {
  const w = new Writer(response.length * 2 + 16);
  const r = reader.read(response, 0, response.length);
  w.ensure(response.length);
  w.buf.set(response, 0);
  w.pos = response.length;
  for (let i = 0; i < r.jobIdsCount; i++) {
    const at = beginMessage(w, EnqueueBatchResponseTag.jobs, 40);
    putRange(w, EnqueuedJobTag.id, response, r.jobIdsStart[i], r.jobIdsEnd[i]);
    endMessage(w, at);
  }
  return w.copy();
}
