// Lists workers. It combines the engine's record of who has fetched jobs with what workers report in their heartbeats.

import type { MessageInitShape } from "@bufbuild/protobuf";
import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import type { QueueSelection, WorkerRecord } from "@corvo/engine";
import type { WorkerSchema } from "@corvo/gen/corvo/v1/cluster_pb.js";
import { overlapsScope } from "@corvo/protocol";
import type { Call } from "@corvo/transport";
import { mayKnowQueue, ownName } from "../../auth/names.js";
import { defaultNamespace, type Principal, principalOf } from "../../auth/principal.js";
import { type ReportedWorker, selectionsOf, workerKey } from "../../features/workers/worker-registry.js";
import { readsOf } from "../../rpc/context.js";
import type { LongRead } from "../../rpc/read-turns.js";
import type { WorkerServiceDeps } from "./deps.js";

export interface WorkerRow extends WorkerRecord {
  /**
   * The details that the worker has sent in its heartbeats, such as its SDK version. It is undefined if the worker has
   * sent no details within the last hour.
   */
  registered: ReportedWorker | undefined;
  /** The command that an operator has given the worker, such as "stop", or an empty string if there is none. */
  order: string;
  pauseId?: string;
  pausedBy?: string;
  pausedMs?: number;
  patterns: readonly string[];
  offline: boolean;
}

type RowWithoutCommand = Omit<WorkerRow, "order" | "patterns" | "offline">;

/** A worker that has made no request for this long is offline. Workers send a sign of life more often. */
const silentMsMax = 60_000;

/**
 * Returns the workers that the caller may see, most recently seen first. An API key that is restricted to certain
 * queues sees only the workers of those queues. The function pauses regularly to let other requests run, because a
 * namespace can have 10,000 workers with 100 queues each.
 */
export async function workerRows(
  deps: WorkerServiceDeps,
  call: Call,
  read: LongRead,
  withJobs = true,
): Promise<WorkerRow[]> {
  const who = principalOf(call);
  const reported = deps.workers.all();
  const onlineSinceMs = deps.clock.nowMs() - silentMsMax;
  const rows: WorkerRow[] = [];
  const described = new Map<QueueSelection, Pick<WorkerRow, "queues" | "patterns">>();
  const add = (row: RowWithoutCommand): void => {
    const inScope = who?.identity.inScope;
    let queues = inScope === undefined ? row.queues : row.queues.filter(inScope);
    let patterns: readonly string[] = [];
    for (const selection of selectionsOf(row.registered)) {
      const set = described.get(selection) ?? describe(selection, row.registered!, who);
      described.set(selection, set);
      queues = [...new Set([...set.queues, ...queues])];
      patterns = [...new Set([...set.patterns, ...patterns])];
    }
    if (queues.length + patterns.length === 0) return;
    const order = deps.replica.engine.workerOrder(row.namespace, row.id);
    const pause = order === "" ? undefined : deps.replica.engine.workerPause(row.namespace, row.id);
    rows.push({ ...row, queues, patterns, order, ...pause, offline: row.lastHeartbeatMs < onlineSinceMs });
  };
  for (const w of readsOf(deps, call).eachWorker(withJobs)) {
    const key = workerKey(w.namespace === defaultNamespace ? "" : w.namespace, w.id, w.hostname);
    const registered = reported.get(key);
    reported.delete(key);
    add({ ...w, registered, lastHeartbeatMs: Math.max(w.lastHeartbeatMs, registered?.lastSeenMs ?? 0) });
    await read.end();
  }
  for (const registered of reported.values()) {
    add(idleRow(registered, who));
    await read.end();
  }
  return rows.sort((a, b) => b.lastHeartbeatMs - a.lastHeartbeatMs);
}

/** Returns the queue names and patterns that a worker fetches from, leaving out any that the caller may not see. */
function describe(selection: QueueSelection, { namespace }: ReportedWorker, who: Principal | undefined) {
  const queues = selection.names().filter((name) => mayKnowQueue(who, name));
  const seesWorker = who === undefined || who.seesAll || who.namespace === (namespace || defaultNamespace);
  return {
    queues: queues.map((name) => ownName(who, name)),
    patterns: selection.patterns.filter((one) => seesWorker && overlapsScope(one, who?.identity.queueScope ?? "")),
  };
}

/**
 * Builds the worker list entry for a worker that has sent heartbeats but has not fetched any jobs. The entry includes
 * only the queues that the caller may see.
 */
function idleRow(registered: ReportedWorker, who: Principal | undefined): RowWithoutCommand {
  const { workerId: id, hostname } = registered.facts;
  const prefix = registered.namespace === "" ? "" : `${registered.namespace}::`;
  const full = registered.facts.queues.map((name) => (name.startsWith(prefix) ? name : prefix + name));
  const queues = full.filter((name) => mayKnowQueue(who, name)).map((name) => ownName(who, name));
  const { namespace, lastSeenMs: lastHeartbeatMs, startedMs } = registered;
  return { id, namespace, hostname, queues, registered, lastHeartbeatMs, startedMs, active: 0, jobIds: [] };
}

export function workerMessage({ registered, ...w }: WorkerRow): MessageInitShape<typeof WorkerSchema> {
  return {
    id: w.id,
    hostname: w.hostname,
    queues: JSON.stringify(w.queues),
    lastHeartbeat: new Date(w.lastHeartbeatMs).toISOString(),
    startedAt: new Date(w.startedMs).toISOString(),
    active: BigInt(w.active),
    sdk: registered?.facts.sdk,
    sdkVersion: registered?.facts.sdkVersion,
    slots: registered?.facts.slots,
    order: w.order,
    pauseId: w.pauseId,
    pausedBy: w.pausedBy,
    pausedAt: w.pausedMs === undefined ? undefined : timestampFromMs(w.pausedMs),
    capabilities: registered?.facts.capabilities,
    version: registered?.facts.version,
    jobIds: [...w.jobIds],
    patterns: [...w.patterns],
    offline: w.offline,
  };
}

/** Returns the number of workers for each queue, without those that are offline. */
export async function workersByQueue(
  deps: WorkerServiceDeps,
  call: Call,
  read: LongRead,
): Promise<ReadonlyMap<string, number>> {
  const counts = new Map<string, number>();
  for (const { queues, offline } of await workerRows(deps, call, read, false)) {
    if (offline) break;
    for (const queue of new Set(queues)) counts.set(queue, (counts.get(queue) ?? 0) + 1);
    await read.end();
  }
  return counts;
}
