// A worker that shuts down closes its long poll, but the server may be leasing jobs to that poll at the same moment. So the
// worker then cancels the fetch by its retry ID. The log puts the fetch and the cancellation in one order, and either order
// leaves the jobs in their queues with all their attempts.
import type { LifecycleStreamRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { Verb } from "@corvo/protocol";
import type { State } from "../state/state.js";
import { EventType } from "../tables/events.js";
import { sameBytes } from "../tables/hash-index.js";
import { sendBack } from "./release.js";
import { emptyFetch, RememberedFetch } from "./remembered-fetch.js";
import { findOrReserve } from "./request-ids.js";

/** Releases the jobs of the fetch that a frame cancels. If that fetch has leased nothing yet, it will be rejected. */
export function cancelFetch(s: State, r: LifecycleStreamRequestReader): void {
  const { buf, cancelFetchStart: start, cancelFetchEnd: end } = r;
  if (sameBytes(buf, start, end, buf, r.retryIdStart, r.retryIdEnd)) return; // an ID can be remembered only once
  const entry = findOrReserve(s, Verb.LIFECYCLE, buf.subarray(start, end), emptyFetch);
  if (entry === -1) return;
  const { rows } = new RememberedFetch(s.remembered.answer(entry)).stillLeased(s);
  // Each job becomes the first in its queue, so the last one goes first.
  for (const row of rows.reverse()) {
    const queue = sendBack(s, row, undefined, { delayMs: 0, countAttempt: false });
    s.events.add(EventType.released, s.jobs.seq(row), s.jobs.createdMs(row), queue, s.logTimeMs);
  }
}
