import { formatJobId } from "@corvo/protocol";
import { textOf } from "../state/command.js";
import { reaches } from "../state/resolve.js";
import { writtenNameFor } from "../state/shown-names.js";
import type { State } from "../state/state.js";
import type { Tenant } from "../state/tenant.js";
import { List } from "../tables/queues.js";
import type { Worker } from "../tables/workers.js";

export interface WorkerRecord {
  id: string;
  namespace: string;
  hostname: string;
  queues: readonly string[];
  lastHeartbeatMs: number;
  startedMs: number;
  /** Number of jobs that it holds. */
  active: number;
  /** IDs of these jobs, up to 100. Empty unless they are requested. */
  jobIds: readonly string[];
}

const jobIdsMax = 100;
/** Active jobs that are checked for their worker. */
const activeSearched = 20_000;

/** IDs of active jobs by the number of their worker. */
function jobsByWorker({ queues, jobs }: State, tenant: Tenant): Map<number, string[]> {
  const found = new Map<number, string[]>();
  let left = activeSearched;
  for (const queue of queues.bySerial.values()) {
    if (!reaches(tenant, queue)) continue;
    for (let row = queue.head[List.active]; row !== -1 && left > 0; row = jobs.next(row), left--) {
      const number = jobs.worker(row);
      if (number === 0) continue;
      const ids = found.get(number);
      if (ids === undefined) found.set(number, [formatJobId(jobs.createdMs(row), jobs.seq(row))]);
      else if (ids.length < jobIdsMax) ids.push(formatJobId(jobs.createdMs(row), jobs.seq(row)));
    }
  }
  return found;
}

function shownQueues(s: State, tenant: Tenant, { queues, namespace }: Worker): string[] {
  return queues.map((name) => writtenNameFor(s, tenant, namespace, name));
}

/**
 * Workers by ID and namespace, in any order, with host and queues of the last fetch under that ID. Fetches without a
 * worker ID do not count.
 */
export function* workerRecords(s: State, tenant: Tenant, withJobs: boolean): Generator<WorkerRecord> {
  const jobs = withJobs ? jobsByWorker(s, tenant) : new Map<number, string[]>();
  const byId = new Map<string, Worker[]>();
  for (let worker = s.workers.oldest; worker !== undefined; worker = worker.newer) {
    if (worker.idBytes === 0 || (!tenant.allNamespaces && worker.namespace !== tenant.namespace)) continue;
    const key = `${textOf(worker.name, 0, worker.idBytes)}/${worker.namespace}`;
    const others = byId.get(key);
    if (others === undefined) byId.set(key, [worker]);
    else others.push(worker);
  }
  for (const hosts of byId.values()) {
    const last = hosts.reduce((one, other) => (other.fetchedFence > one.fetchedFence ? other : one));
    yield {
      id: textOf(last.name, 0, last.idBytes),
      namespace: s.namespaceNames[last.namespace],
      hostname: textOf(last.name, last.idBytes, last.name.length),
      queues: shownQueues(s, tenant, last),
      lastHeartbeatMs: Math.max(...hosts.map(({ heardMs }) => heardMs)),
      startedMs: Math.min(...hosts.map(({ startedMs }) => startedMs)),
      active: hosts.reduce((sum, worker) => sum + worker.jobs, 0),
      jobIds: hosts.flatMap(({ number }) => jobs.get(number) ?? []).slice(0, jobIdsMax),
    };
  }
}

export function sortedWorkers(workers: Iterable<WorkerRecord>): WorkerRecord[] {
  const order = ({ id, namespace }: WorkerRecord): string => `${id}\0${namespace === "default" ? "" : namespace}`;
  const keyed = Array.from(workers, (worker) => ({ worker, key: order(worker) }));
  return keyed.sort((a, b) => (a.key < b.key ? -1 : 1)).map(({ worker }) => worker);
}
