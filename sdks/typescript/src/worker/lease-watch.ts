// Lets a worker notice a cancelled job at once, and not only with its next heartbeat. That matters for limits, because a
// cancelled job's units are free while its handler still runs. While a handler is slow, the worker keeps a long poll open
// that returns when the server takes a job away. Short jobs cause no request.

import { toCorvoError } from "../core/errors.js";
import { jitteredMs, pause } from "../core/retry.js";
import { Frame } from "../transport/frames.js";
import type { WorkerParts } from "./deliveries.js";

/** Jobs are watched once the worker has held them this long. It is also the shortest time between two polls. */
const slowMs = 250;
/** With these codes, a retry would be rejected too. */
const finalCodes = new Set(["invalid_argument", "permission_denied", "unimplemented"]);

/** Watches until the signal is aborted. Never rejects, because regular heartbeats also report every lost lease. */
export async function watchLeases({ client, keeper, options, handlings }: WorkerParts, signal: AbortSignal) {
  const { workerId, waitMs } = options;
  if (workerId === "") return;
  let revision = 0n;
  let frame: Frame | undefined;
  signal.addEventListener("abort", () => frame?.cancel());
  for (let failures = 0; ;) {
    await pause(slowMs + (failures > 0 ? jitteredMs(failures, client.backoff) : 0), signal);
    if (signal.aborted) return;
    if (!keeper.holdsJobSince(performance.now() - slowMs)) continue;
    try {
      frame = new Frame({ workerId, queues: [...handlings.listed], waitMs: Math.ceil(waitMs), watchLeases: revision });
      frame.request.retryId = undefined; // it changes nothing, so the server need not remember it
      const { leaseRevision = revision } = await frame.send(client.routes);
      if (leaseRevision !== revision) await keeper.renewNow(signal);
      revision = leaseRevision;
      failures = 0;
    } catch (thrown) {
      if (finalCodes.has(toCorvoError(thrown).code)) return;
      failures++;
    } finally {
      frame = undefined;
    }
  }
}
