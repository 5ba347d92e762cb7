import { putRaw, putText, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { EnqueueRequestReader, EnqueueRequestTag } from "@corvo/gen/corvo/v1/worker_fast.js";
import { isRefusal, overflowPrefix } from "@corvo/protocol";
import { shareOf } from "../state/namespace-quotas.js";
import { createQueue, findQueue } from "../state/resolve.js";
import type { State } from "../state/state.js";

/** Queues that a namespace can get above its limit. Each takes about 5 KB that no limit of memory counts. */
const queuesBeyondMax = 1000;

const overflowQueue = `${overflowPrefix}0`;
const redirected = new EnqueueRequestReader();

/**
 * Creates the queue of a job that the engine adds by itself, such as the next step of a chain. A refusal would have no caller, so
 * the namespace may exceed its limit of queues. Far above it, the job goes to an overflow queue instead, where an operator finds
 * it. Returns the request to add. Undefined: the tenant cannot have such a queue.
 */
export function withQueue(s: State, given: EnqueueRequestReader): EnqueueRequestReader | undefined {
  if (findQueue(s, given.buf, given.queueStart, given.queueEnd) !== undefined) return given;
  const { namespace } = s.tenant;
  const max = (namespace === 0 ? s.queuesMax : shareOf(s.queuesMax)) + queuesBeyondMax;
  const r = s.queues.countOf(namespace) < max ? given : toOverflow(given);
  return isRefusal(createQueue(s, r.buf, r.queueStart, r.queueEnd, true)) ? undefined : r;
}

/** The last value of a field counts. */
function toOverflow(r: EnqueueRequestReader): EnqueueRequestReader {
  const w = new Writer(r.end - r.start + 64);
  putRaw(w, r.buf, r.start, r.end);
  putText(w, EnqueueRequestTag.queue, overflowQueue);
  return redirected.read(w.buf, 0, w.pos);
}
