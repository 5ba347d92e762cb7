import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeMovedLease, type MovedJobReader, MovedLeaseReader } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import { assign } from "../state/lists.js";
import type { State } from "../state/state.js";
import { numberedNamespace, unknownNamespace } from "../state/tenant.js";
import type { Worker } from "../tables/workers.js";

/**
 * An active job takes its lease to another shard: fence, worker, and the time that is left. That time stands still on the way,
 * as in a pause of the server, because no shard can take a heartbeat.
 */

const w = new Writer(256);
const reader = new MovedLeaseReader();

/** The MovedLease of an active job. */
export function leaseOf(s: State, row: number): Uint8Array {
  const worker = s.workers.byNumber[s.jobs.worker(row)];
  w.reset();
  encodeMovedLease(w, {
    servingMs: s.servingMs,
    leaseMs: s.jobs.leaseMs(row),
    workerNamespace: worker && s.namespaceNames[worker.namespace],
    workerId: worker?.id,
    hostname: worker?.host,
    version: worker?.version,
    heardMs: worker?.heardMs,
  });
  return w.copy();
}

/** Gives an active job that arrives its lease. Its row is not in a list yet. Returns how far the serving time is ahead here. */
export function continueLease(s: State, row: number, m: MovedJobReader): number {
  const lease = reader.read(m.buf, m.leaseStart, m.leaseEnd);
  const aheadMs = s.servingMs - lease.servingMs;
  s.jobs.setDueMs(row, m.dueMs + aheadMs);
  s.jobs.setLeaseMs(row, lease.leaseMs);
  assign(s, row, workerOf(s, lease)?.number ?? 0);
  return aheadMs;
}

function workerOf(s: State, r: MovedLeaseReader): Worker | undefined {
  const { buf } = r;
  if (r.workerNamespaceEnd === r.workerNamespaceStart) return undefined;
  const namespace = numberedNamespace(s, buf, r.workerNamespaceStart, r.workerNamespaceEnd);
  if (namespace === unknownNamespace) return undefined;
  const name = [r.workerIdStart, r.workerIdEnd, r.hostnameStart, r.hostnameEnd] as const;
  const known = s.workers.find(namespace, buf, ...name);
  if (known !== undefined) {
    s.touchWorker(known);
    return known;
  }
  const worker = s.workers.add(namespace, buf, ...name, r.heardMs);
  worker.cutSerial = s.cut?.serial ?? 0;
  worker.heardMs = r.heardMs;
  worker.version = buf.slice(r.versionStart, r.versionEnd);
  return worker;
}
