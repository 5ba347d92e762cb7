import { JobDocumentReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { formatJobId, limits, shortCopy } from "@corvo/protocol";
import { textOf } from "../state/command.js";
import { nameFor } from "../state/shown-names.js";
import type { State } from "../state/state.js";
import type { Tenant } from "../state/tenant.js";
import { JobState } from "../tables/job-table.js";
import type { JobRecord } from "./records.js";

/** What the response to a fetch does not say of an active job. */
export type LeaseRecord = Pick<
  JobRecord,
  "priority" | "callbackUrl" | "startedMs" | "failedMs" | "leaseExpiresMs" | "failuresTotal"
>;

/** What producers and workers need of a live job. Its texts can share their memory with others: do not keep it for long. */
export type JobBrief = LeaseRecord &
  Pick<
    JobRecord,
    | "id"
    | "queue"
    | "state"
    | "payload"
    | "tags"
    | "traceparent"
    | "attempt"
    | "maxRetries"
    | "workerId"
    | "fence"
    | "createdMs"
  >;

const request = new EnqueueRequestReader();
const document = new JobDocumentReader();
const emptyObject = new TextEncoder().encode("{}");
const nothing = new Uint8Array(0);

function requestOf({ jobs, arena }: State, row: number): EnqueueRequestReader {
  const address = jobs.request(row);
  const start = arena.start(address);
  return request.read(arena.memory(address), start, start + arena.length(address));
}

export function leaseRecord(s: State, row: number): LeaseRecord {
  const { jobs } = s;
  const r = jobs.hasCallback(row) ? requestOf(s, row) : undefined;
  return {
    priority: jobs.priority(row),
    callbackUrl: r === undefined ? "" : textOf(r.buf, r.callbackUrlStart, r.callbackUrlEnd),
    startedMs: jobs.startedMs(row),
    failedMs: jobs.failedMs(row),
    leaseExpiresMs: jobs.dueMs(row) + s.pausedMs,
    failuresTotal: failuresOf(s, row),
  };
}

export function jobBrief(s: State, tenant: Tenant, row: number): JobBrief {
  const { jobs } = s;
  const r = requestOf(s, row);
  const state = jobs.state(row);
  const isActive = state === JobState.active;
  return {
    id: formatJobId(jobs.createdMs(row), jobs.seq(row)),
    queue: nameFor(tenant, s.queues.of(jobs.queue(row))),
    state,
    payload: copyOf(r.buf, r.payloadJsonStart, r.payloadJsonEnd) ?? emptyObject,
    tags: copyOf(r.buf, r.tagsJsonStart, r.tagsJsonEnd) ?? nothing,
    priority: jobs.priority(row),
    callbackUrl: textOf(r.buf, r.callbackUrlStart, r.callbackUrlEnd),
    traceparent: textOf(r.buf, r.traceparentStart, r.traceparentEnd),
    attempt: jobs.attempt(row),
    maxRetries: r.hasMaxRetries ? r.maxRetries : limits.attemptsDefault,
    failuresTotal: failuresOf(s, row),
    workerId: workerOf(s, row),
    fence: isActive ? jobs.fence(row) : 0,
    createdMs: jobs.createdMs(row),
    startedMs: jobs.startedMs(row),
    failedMs: jobs.failedMs(row),
    leaseExpiresMs: isActive ? jobs.dueMs(row) + s.pausedMs : 0,
  };
}

/** Decoding takes longer than the rest of a record. */
const workerIds = new WeakMap<object, string>();

function workerOf({ jobs, workers }: State, row: number): string {
  const worker = jobs.worker(row) === 0 ? undefined : workers.byNumber[jobs.worker(row)]!;
  if (worker === undefined) return "";
  let id = workerIds.get(worker);
  if (id === undefined) workerIds.set(worker, (id = textOf(worker.name, 0, worker.idBytes)));
  return id;
}

function failuresOf({ jobs, arena }: State, row: number): number {
  return jobs.document(row) === 0 ? 0 : document.read(arena.view(jobs.document(row))).failuresTotal;
}

function copyOf(buf: Uint8Array, start: number, end: number): Uint8Array | undefined {
  return start === end ? undefined : shortCopy(buf.subarray(start, end));
}
