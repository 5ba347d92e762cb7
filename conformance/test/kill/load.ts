// The clients of the fault tests. They mix small and large payloads, checkpoints and results, and jobs that stay, expire or
// are deleted, so that every archive segment holds both garbage and data that must survive its compaction.
import { type CorvoClient, CorvoError, type FetchedJob, type JobInfo } from "@corvo/sdk";
import type { History } from "./history.js";
import { differenceOf, textOf } from "./texts.js";

/** Every namespace uses the same queue names and the same request IDs, so only the server keeps their jobs apart. */
export const queues = {
  /** Its jobs are completed, and stay. */
  kept: "kill.kept",
  /** Its jobs expire as soon as they are completed. */
  expiring: "kill.expiring",
  /** Workers delete its jobs, half of them after completing them. */
  deleted: "kill.deleted",
  /** Its jobs are scheduled for a distant day, and always have a large payload. */
  longLived: "kill.long-lived",
};
const workedQueues = [queues.kept, queues.expiring, queues.deleted];

/** With these flags, a server takes snapshots and reclaims space all the time. */
export const busyStorage = {
  "snapshot-threshold": "20",
  "snapshot-log-min": "0",
  "log-segment-size": "64KiB",
  "erase-within": "1s",
};

function queueOf(n: number): string {
  if (n % 23 === 2) return queues.longLived;
  return [queues.expiring, queues.kept, queues.deleted, queues.kept, queues.expiring][n % 5];
}

interface Payload {
  n: number;
  requestId: string;
  namespace: string;
  text: string;
}

/** The payload of each long-lived job contains this, so that a test can find it in the files. */
export const longLivedMark = "long-lived ✓";

export function payloadOf(namespace: string, requestId: string, n: number): Payload {
  const label = `payload ${namespace} ${n}`;
  const text = queueOf(n) === queues.longLived ? longLivedMark + textOf(label, 3000) : textOf(label);
  return { n, requestId, namespace, text };
}

/** The checkpoint that a worker saves under this fence. Fence 0 stands for the checkpoint that a job is enqueued with. */
const checkpointOf = ({ namespace }: History, n: number, fence: number) => ({
  fence,
  text: textOf(`checkpoint ${namespace} ${n} ${fence}`),
});
const startsWithCheckpoint = (n: number): boolean => n % 3 === 0;

const resultOf = ({ namespace }: History, n: number) => ({ n, text: textOf(`result ${namespace} ${n}`) });

/**
 * Clients that enqueue, fetch and acknowledge until their server has exited or `until` resolves. Everything they
 * observe is recorded in the history. With `cluster`, a call without an answer does not mean that the server has exited:
 * it is one of several. Clients then pause between their calls as it says.
 */
export async function load(
  client: CorvoClient,
  history: History,
  random: () => number,
  until: Promise<unknown>,
  cluster?: { jobsPerCallMax: number; pause(wasIdle: boolean): Promise<void> },
): Promise<void> {
  let over = false;
  void until.then(() => {
    over = true;
    history.wake();
  });
  const loop = async (work: () => Promise<unknown>): Promise<void> => {
    while (!over) {
      try {
        const done = await work();
        await cluster?.pause(done === 0);
      } catch (thrown) {
        if (thrown instanceof CorvoError && !thrown.outcomeUnknown && !thrown.retryable)
          history.faults.push(`${thrown.reason}: ${thrown.message}`);
        else if (!(thrown instanceof CorvoError)) history.faults.push(String(thrown));
        if (cluster === undefined || history.faults.length > 0) return; // the server has exited
      }
    }
  };
  await Promise.all([
    loop(() => (history.hasRetention ? addOne(client, history) : setRetention(client, history))),
    loop(() => addOne(client, history)),
    loop(() => addMany(client, history, 1 + Math.floor(random() * (cluster?.jobsPerCallMax ?? 40)))),
    loop(() => workSome(client, history, random)),
    loop(() => workSome(client, history, random)),
  ]);
}

async function setRetention(client: CorvoClient, history: History): Promise<void> {
  await client.setRetention(queues.expiring, { completedMs: 0 });
  history.hasRetention = true;
}

/** Workers abandon jobs here, and responses are lost. Jobs must neither die of that nor wait long. */
const patient = { maxAttempts: 1_000_000, backoff: "none" } as const;
const distantDay = new Date(Date.now() + 300 * 86_400_000);

/** Request IDs with this prefix belong to batches. */
const batchPrefix = "batch-";

async function add(
  client: CorvoClient,
  history: History,
  requestId: string,
  numbers: readonly number[],
): Promise<void> {
  const jobs = numbers.map((n) => ({
    job: queueOf(n),
    payload: payloadOf(history.namespace, requestId, n),
    options: {
      ...patient,
      checkpoint: startsWithCheckpoint(n) ? checkpointOf(history, n, 0) : undefined,
      scheduledAt: queueOf(n) === queues.longLived ? distantDay : undefined,
    },
  }));
  const added = requestId.startsWith(batchPrefix)
    ? await client.enqueueMany(jobs, { requestId })
    : [await client.enqueue(jobs[0].job, jobs[0].payload, { requestId, ...jobs[0].options })];
  for (const [i, n] of numbers.entries()) history.enqueued(requestId, n, added[i].id, queueOf(n) !== queues.longLived);
  history.answered(requestId);
}

/** No more jobs are added than workers can process. */
const openMax = 120;

async function room(history: History): Promise<boolean> {
  if (history.open.size < openMax) return true;
  await history.lessOpen();
  return false;
}

async function addOne(client: CorvoClient, history: History): Promise<void> {
  if (!(await room(history))) return;
  const n = history.next++;
  history.unknown.set(`one-${n}`, [n]);
  await add(client, history, `one-${n}`, [n]);
}

async function addMany(client: CorvoClient, history: History, count: number): Promise<void> {
  if (!(await room(history))) return;
  const numbers = Array.from({ length: count }, () => history.next++);
  const requestId = `${batchPrefix}${numbers[0]}`;
  history.unknown.set(requestId, numbers);
  await add(client, history, requestId, numbers);
}

/** Abandoned jobs must return soon. */
const leaseSeconds = 1;

/**
 * Abandoned jobs are suspected of crashing their worker, and one worker gets only one of those at a time. Fetches therefore
 * take turns with many worker IDs.
 */
const workerIds = 100;
let fetches = 0;

/** Resolves with the number of jobs that it got. */
export async function workSome(
  client: CorvoClient,
  history: History,
  random: () => number,
  countMax = 20,
): Promise<number> {
  const sentMs = performance.now();
  const count = 1 + Math.floor(random() * countMax);
  const first = Math.floor(random() * workedQueues.length);
  const order = [...workedQueues.slice(first), ...workedQueues.slice(0, first)];
  const jobs = await client.fetch(order, { count, leaseSeconds, workerId: `w-${fetches++ % workerIds}` });
  for (const job of jobs) {
    const payload = job.payload as Payload;
    history.shown(job.id, payload);
    history.fetched(job.id, payload.n, BigInt(job.fence), payload.requestId, sentMs);
    checkValues(history, job, sentMs);
  }
  await saveCheckpoints(
    client,
    history,
    jobs.filter(() => random() < 0.3),
  );
  const kept = jobs.filter(() => random() >= 0.2); // the others are abandoned until their leases end
  const acks = await Promise.allSettled(kept.map((job) => finish(client, history, job)));
  for (const ack of acks) if (ack.status === "rejected") throw ack.reason;
  return jobs.length;
}

async function saveCheckpoints(client: CorvoClient, history: History, jobs: readonly FetchedJob[]): Promise<void> {
  if (jobs.length === 0) return;
  const beats = jobs.map(({ id, fence, payload }) => {
    const checkpoint = checkpointOf(history, (payload as Payload).n, fence);
    return [id, { fence, checkpoint, leaseSeconds }] as const;
  });
  const statuses = await client.heartbeat(new Map(beats));
  for (const { id, fence } of jobs)
    if (statuses.get(id) === "ok") history.jobs.get(id)?.checkpoints.push({ fence, atMs: performance.now() });
}

async function finish(client: CorvoClient, history: History, { id, fence, queue }: FetchedJob): Promise<void> {
  const seen = history.jobs.get(id);
  if (!seen) return;
  const deletes = queue === queues.deleted;
  if (queue !== queues.kept) seen.mayBeGone = true;
  try {
    if (!deletes || seen.n % 2 === 0) {
      seen.ackUnknown = true;
      await client.ack(id, { result: resultOf(history, seen.n), fence });
      history.acked(id, BigInt(fence));
      seen.ackUnknown = seen.acks === 0;
    }
    if (!deletes) return;
    await client.delete(id);
    history.gone(id);
  } catch (thrown) {
    // The lease may have ended, or an earlier call without a response was successful. This call was rejected, so it
    // changed nothing.
    const reason = thrown instanceof CorvoError && !thrown.outcomeUnknown ? thrown.reason : undefined;
    if (reason === undefined) history.mayBeCompleted(id);
    if (reason === "NOT_FOUND" && seen.mayBeGone) history.gone(id);
    else if (reason !== "STALE_FENCE" && reason !== "WRONG_STATE") throw thrown;
  }
}

/** Checks every byte of a job's payload and checkpoint, which a call that was sent at `sentMs` has returned. */
function checkValues(
  history: History,
  { id, payloadJson, checkpointJson }: Pick<JobInfo, "id" | "payloadJson" | "checkpointJson">,
  sentMs: number,
): void {
  const seen = history.jobs.get(id);
  if (!seen) return;
  checkBytes(history, `the payload of ${id}`, payloadJson, payloadOf(history.namespace, seen.requestId, seen.n));
  const saved = seen.checkpoints.filter(({ atMs }) => atMs < sentMs).map(({ fence }) => fence);
  const fenceMin = Math.max(startsWithCheckpoint(seen.n) ? 0 : -1, ...saved);
  const fence = checkpointJson === "" ? -1 : Number(/^\{"fence":(\d+)/.exec(checkpointJson)?.[1] ?? 0);
  if (fence < fenceMin) history.faults.push(`durability: the checkpoint of ${id} with fence ${fenceMin} is lost`);
  if (fence >= 0) checkBytes(history, `the checkpoint of ${id}`, checkpointJson, checkpointOf(history, seen.n, fence));
}

function checkBytes(history: History, what: string, json: string, expected: object): void {
  const difference = differenceOf(json, JSON.stringify(expected));
  if (difference !== undefined) history.faults.push(`integrity: ${what} ${difference}`);
}

/** The number of jobs that one call reads. */
const jobsPerRead = 250;

/** After a restart: resolves unknown outcomes by repeating requests with the same request ID, then checks every job. */
export async function examine(client: CorvoClient, history: History): Promise<void> {
  for (const [requestId, numbers] of [...history.unknown]) await add(client, history, requestId, numbers);
  const ids = [...history.jobs.keys()];
  const found = new Map<string, string>();
  for (let at = 0; at < ids.length; at += jobsPerRead) {
    for (const job of await client.jobs(ids.slice(at, at + jobsPerRead))) {
      found.set(job.id, job.queue);
      const seen = history.jobs.get(job.id);
      if (!seen) continue;
      checkValues(history, job, performance.now());
      if (seen.goneAtMs !== undefined) history.faults.push(`deletion: ${job.id} was gone and is in state ${job.state}`);
      if (seen.acks > 0 && job.state !== "completed")
        history.faults.push(`finality: ${job.id} was acknowledged as completed and is in state ${job.state}`);
      if (job.state !== "completed") continue;
      checkBytes(history, `the result of ${job.id}`, job.resultJson, resultOf(history, seen.n));
      if (seen.acks === 0 && !seen.ackUnknown)
        history.faults.push(`integrity: ${job.id} is completed and nobody acknowledged it`);
    }
  }
  for (const [id, { n, mayBeGone }] of history.jobs) {
    if (found.has(id)) continue;
    if (mayBeGone) history.gone(id);
    else history.faults.push(`durability: ${id} (job ${n}) is lost`);
  }
  for (const { name, enqueued } of await client.queues()) {
    const expected = [...found.values()].filter((queue) => queue === name).length;
    // Jobs may have expired since they were read.
    if (name === queues.expiring ? enqueued > expected : enqueued !== expected)
      history.faults.push(`integrity: the queue ${name} counts ${enqueued} jobs, but ${expected} were found`);
  }
}

/** Checks that the client of one namespace can read none of the jobs that other namespaces have added. */
export async function examineIsolation(client: CorvoClient, history: History, all: readonly History[]): Promise<void> {
  const ids = all.flatMap((other) => (other === history ? [] : [...other.jobs.keys()]));
  for (let at = 0; at < ids.length; at += 1000)
    for (const job of await client.jobs(ids.slice(at, at + 1000))) history.shown(job.id, JSON.parse(job.payloadJson));
  for (const { name } of await client.queues())
    if (!Object.values(queues).includes(name))
      history.faults.push(`isolation: the queue ${name} appeared in ${history.namespace}`);
}
