import { type CorvoClient, CorvoError, type FetchedJob } from "@corvo/sdk";
import type { History } from "./history.js";

/** Every namespace uses the same queue name and the same request IDs, so only the server keeps their jobs apart. */
export const queue = "kill.q";

interface Payload {
  n: number;
  requestId: string;
  namespace: string;
}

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
    loop(() => addOne(client, history)),
    loop(() => addOne(client, history)),
    loop(() => addMany(client, history, 1 + Math.floor(random() * (cluster?.jobsPerCallMax ?? 40)))),
    loop(() => workSome(client, history, random)),
    loop(() => workSome(client, history, random)),
  ]);
}

/** Workers abandon jobs here, and responses are lost. Jobs must neither die of that nor wait long. */
const patient = { maxAttempts: 1_000_000, backoff: "none" } as const;

/** Request IDs with this prefix belong to batches. */
const batchPrefix = "batch-";

async function add(
  client: CorvoClient,
  history: History,
  requestId: string,
  numbers: readonly number[],
): Promise<void> {
  const payload = (n: number): Payload => ({ n, requestId, namespace: history.namespace });
  if (requestId.startsWith(batchPrefix)) {
    const added = await client.enqueueMany(
      numbers.map((n) => ({ job: queue, payload: payload(n), options: patient })),
      { requestId },
    );
    for (const [i, n] of numbers.entries()) history.enqueued(requestId, n, added[i].id);
  } else {
    const { id } = await client.enqueue(queue, payload(numbers[0]), { requestId, ...patient });
    history.enqueued(requestId, numbers[0], id);
  }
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

/** Resolves with the number of jobs that it got. */
export async function workSome(client: CorvoClient, history: History, random: () => number): Promise<number> {
  const sentMs = performance.now();
  const count = 1 + Math.floor(random() * 20);
  const jobs = await client.fetch([queue], { count, leaseSeconds: 1, workerId: "w" });
  for (const job of jobs) {
    const payload = job.payload as Payload;
    history.shown(job.id, payload);
    history.fetched(job.id, payload.n, BigInt(job.fence), payload.requestId, sentMs);
  }
  const kept = jobs.filter(() => random() >= 0.2); // the others are abandoned until their leases end
  const acks = await Promise.allSettled(kept.map((job) => complete(client, history, job)));
  for (const ack of acks) if (ack.status === "rejected") throw ack.reason;
  return jobs.length;
}

async function complete(client: CorvoClient, history: History, { id, fence }: FetchedJob): Promise<void> {
  const seen = history.jobs.get(id);
  if (!seen) return;
  seen.ackUnknown = true;
  try {
    await client.ack(id, { result: { n: seen.n }, fence });
    history.acked(id, BigInt(fence));
    seen.ackUnknown = seen.acks === 0;
  } catch (thrown) {
    // The lease may have ended, or an earlier acknowledgement without a response was successful. It was refused, so it
    // changed nothing.
    const refused = thrown instanceof CorvoError && !thrown.outcomeUnknown;
    if (!refused) history.mayBeCompleted(id);
    if (!refused || (thrown.reason !== "STALE_FENCE" && thrown.reason !== "WRONG_STATE")) throw thrown;
  }
}

/** After a restart: resolves unknown outcomes by repeating requests with the same request ID, then checks every job. */
export async function examine(client: CorvoClient, history: History): Promise<void> {
  for (const [requestId, numbers] of [...history.unknown]) await add(client, history, requestId, numbers);
  const ids = [...history.jobs.keys()];
  const found = new Set<string>();
  for (let at = 0; at < ids.length; at += 1000) {
    for (const job of await client.jobs(ids.slice(at, at + 1000))) {
      found.add(job.id);
      const seen = history.jobs.get(job.id);
      if (!seen) continue;
      const payload = JSON.parse(job.payloadJson) as { n: number };
      if (payload.n !== seen.n) history.faults.push(`J2: the payload of ${job.id} was ${seen.n} and is ${payload.n}`);
      if (seen.acks > 0 && job.state !== "completed")
        history.faults.push(`J4: ${job.id} was acknowledged as completed and is in state ${job.state}`);
      if (seen.acks > 0 && job.resultJson !== JSON.stringify({ n: seen.n }))
        history.faults.push(`J1: the result of ${job.id} is ${job.resultJson}`);
      if (job.state === "completed" && seen.acks === 0 && !seen.ackUnknown)
        history.faults.push(`J2: ${job.id} is completed and nobody acknowledged it`);
    }
  }
  for (const id of ids) if (!found.has(id)) history.faults.push(`J1: ${id} (job ${history.jobs.get(id)?.n}) is lost`);
  const counted = (await client.queues()).filter(({ name }) => name === queue);
  const held = counted.reduce((sum, { enqueued }) => sum + Number(enqueued), 0);
  if (held !== ids.length) history.faults.push(`J2: the queues hold ${held} jobs, ${ids.length} were added`);
}

/** Checks that the client of one namespace can read none of the jobs that other namespaces have added. */
export async function examineIsolation(client: CorvoClient, history: History, all: readonly History[]): Promise<void> {
  const ids = all.flatMap((other) => (other === history ? [] : [...other.jobs.keys()]));
  for (let at = 0; at < ids.length; at += 1000)
    for (const job of await client.jobs(ids.slice(at, at + 1000))) history.shown(job.id, JSON.parse(job.payloadJson));
  for (const { name } of await client.queues())
    if (name !== queue) history.faults.push(`J6: the queue ${name} appeared in ${history.namespace}`);
}
