// Reads and edits encoded fetch requests, and chooses the queues of a fetch that uses a queue set. A fetch can be a
// request for one job, a request for a batch of jobs, or part of a `LifecycleStreamRequest`, which is called a frame.

import type { QueueSelection } from "@corvo/engine";
import { putBytes, putInt32, putRaw, putText, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import {
  encodeReleaseRequest,
  FetchBatchJobReader,
  FetchBatchRequestReader,
  FetchBatchRequestTag,
  FetchBatchResponseReader,
  FetchRequestReader,
  FetchRequestTag,
  FetchResponseReader,
  LifecycleStreamRequestReader,
  LifecycleStreamRequestTag,
  LifecycleStreamResponseReader,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { commandFlags, rangeIs, textOf, Verb } from "@corvo/protocol";
import type { Command, Reply } from "./commands.js";
import { internalCommand } from "./internal-commands.js";

const single = new FetchRequestReader();
const batch = new FetchBatchRequestReader();
const frame = new LifecycleStreamRequestReader();
const noDefaults = new Uint8Array(0);

/** Returns a key that is the same for a fetch and all its retries, or undefined if the fetch has no request ID. */
export function requestKeyOf({ verb, namespace, requestHash, body }: Command): string | undefined {
  if (requestHash === undefined) return undefined;
  const r = (verb === Verb.LIFECYCLE ? frame : verb === Verb.FETCH ? single : batch).read(body, 0, body.length);
  const id =
    "retryIdEnd" in r ? textOf(body, r.retryIdStart, r.retryIdEnd) : textOf(body, r.requestIdStart, r.requestIdEnd);
  return `${verb} ${namespace} ${id}`;
}

/** Returns how many jobs the fetching worker can start immediately. The result is at least 1. */
export function freeSlotsOf({ verb, body }: Command): number {
  if (verb === Verb.FETCH) return 1;
  const r = (verb === Verb.LIFECYCLE ? frame : batch).read(body, 0, body.length);
  const count = "fetchCount" in r ? r.fetchCount : r.count;
  return Math.max(1, r.hasFreeSlots ? Math.min(count, r.freeSlots) : count);
}

/** Returns the worker that has sent a fetch, or undefined if it has no free slot and only prefetches. */
export function readyWorkerOf({ verb, body }: Command) {
  const r = (verb === Verb.LIFECYCLE ? frame : verb === Verb.FETCH ? single : batch).read(body, 0, body.length);
  if ("freeSlots" in r && r.hasFreeSlots && r.freeSlots === 0) return undefined;
  const workerId = textOf(body, r.workerIdStart, r.workerIdEnd);
  return { workerId, hostname: textOf(body, r.hostnameStart, r.hostnameEnd), canDecode: r.canDecode };
}

/**
 * Returns a copy of a fetch that asks for `count` jobs. The field is simply appended, because the last value of a
 * protobuf field wins. The copy keeps the original request's hash, so a retry of that request still finds the stored
 * response.
 */
export function withCount(command: Command, count: number): Command {
  const { verb, body } = command;
  if (verb === Verb.FETCH) return command;
  const w = new Writer(body.length + 16);
  putRaw(w, body, 0, body.length);
  putInt32(w, verb === Verb.LIFECYCLE ? LifecycleStreamRequestTag.fetchCount : FetchBatchRequestTag.count, count);
  return { ...command, body: w.view() };
}

/** Returns a copy of a fetch with these queues and their defaults added. It keeps the original request's hash. */
export function withQueues(
  command: Command,
  queues: readonly string[],
  jobDefaults: readonly (Uint8Array | undefined)[] = [],
): Command {
  const { verb, body } = command;
  const tags =
    verb === Verb.LIFECYCLE ? LifecycleStreamRequestTag : verb === Verb.FETCH ? FetchRequestTag : FetchBatchRequestTag;
  const w = new Writer(body.length + 64 * (queues.length + 1));
  putRaw(w, body, 0, body.length);
  // The engine rejects a fetch without queues, so an empty list becomes the empty name, which matches no queue.
  for (const queue of queues.length > 0 ? queues : [""]) putText(w, tags.queues, queue);
  if (jobDefaults.some(Boolean)) for (const one of jobDefaults) putBytes(w, tags.jobDefaults, one ?? noDefaults);
  return { ...command, body: w.view() };
}

/**
 * A fetch whose queues have been chosen. Whoever submits it must wrap its reply with `reporting`, which tells the queue
 * selection how many jobs each queue delivered.
 */
export interface ChosenFetch {
  command: Command;
  queues: readonly string[];
  reporting(reply: Reply): Reply;
}

/**
 * Chooses the queues for a fetch that uses a queue set. `arriving` counts, by queue, the jobs that are not pending yet,
 * but will be when the fetch is applied.
 */
export function chooseQueues(
  command: Command,
  selection: QueueSelection,
  nowMs: number,
  arriving?: ReadonlyMap<string, number>,
): ChosenFetch {
  const { verb, body } = command;
  const r = verb === Verb.FETCH ? { count: 1 } : (verb === Verb.LIFECYCLE ? frame : batch).read(body, 0, body.length);
  const { queues, jobDefaults, finish } = selection.choose(
    Math.max(1, "fetchCount" in r ? r.fetchCount : r.count),
    nowMs,
    arriving,
  );
  return {
    command: withQueues(command, queues, jobDefaults),
    queues,
    reporting: (reply) => ({
      respond(bytes, ...more) {
        finish(countByQueue(verb, bytes));
        reply.respond(bytes, ...more);
      },
      reject(refusal) {
        finish(new Map());
        reply.reject(refusal);
      },
    }),
  };
}

const singleResponse = new FetchResponseReader();
const batchResponse = new FetchBatchResponseReader();
const frameResponse = new LifecycleStreamResponseReader();
const job = new FetchBatchJobReader();

/** Calls `visit` for each job in the response to a fetch. */
function forEachJob(
  verb: Verb,
  response: Uint8Array,
  visit: (job: FetchResponseReader | FetchBatchJobReader) => void,
): void {
  if (verb === Verb.FETCH) return visit(singleResponse.read(response, 0, response.length));
  const r = (verb === Verb.LIFECYCLE ? frameResponse : batchResponse).read(response, 0, response.length);
  for (let i = 0; i < r.jobsCount; i++) visit(job.read(response, r.jobsStart[i], r.jobsEnd[i]));
}

/** Returns the commands that put the jobs of a response back in their queues, in their old order and with their attempts. */
export function releasesOf(verb: Verb, response: Uint8Array): Command[] {
  const commands: Command[] = [];
  forEachJob(verb, response, ({ jobIdStart, jobIdEnd, fence }) => {
    const w = new Writer(128);
    const jobId = textOf(response, jobIdStart, jobIdEnd);
    encodeReleaseRequest(w, {
      jobId,
      fence,
      reason: "the worker disconnected before it received the job",
      unstarted: true,
    });
    commands.push({ ...internalCommand(Verb.RELEASE, w.view()), flags: commandFlags.allNamespaces });
  });
  return commands.reverse();
}

/** Counts the jobs in the response to a fetch, by queue. */
function countByQueue(verb: Verb, response: Uint8Array): Map<string, number> {
  const counts = new Map<string, number>();
  let name = "";
  forEachJob(verb, response, ({ queueStart, queueEnd }) => {
    if (!rangeIs(response, queueStart, queueEnd, name)) name = textOf(response, queueStart, queueEnd);
    counts.set(name, (counts.get(name) ?? 0) + 1);
  });
  return counts;
}
