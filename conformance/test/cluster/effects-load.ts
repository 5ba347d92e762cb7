import { shardOfQueue } from "@corvo/protocol";
import type { Caller } from "./caller.js";
import type { Cause, Effects, QueueCounts } from "./effects.js";

export const shardCount = 4;
/** Workers serve the first two kinds. Jobs wait in the third until they are moved. */
const [working, chained, parked] = ["effects", "chained", "parked"].map(inEachShard);
/** Leases end during faults. Jobs must neither die of that nor wait long. */
const patient = { max_retries: 1_000_000, retry_backoff: "none" };
/** Later steps of chains and callbacks have only three attempts, so their leases outlast the faults. A fetch waits as long as its lease. */
export const workers = [
  ...working.map((_, i) => ({
    queues: [...working.slice(i), ...working.slice(0, i)],
    timeout: 2,
    acksTogether: i % 2 === 0,
  })),
  ...chained.map((queue, i) => ({ queues: [queue], timeout: 60, acksTogether: i % 2 === 0 })),
];
/** Refusals for a worker whose lease has ended. */
const late = ["STALE_FENCE", "WRONG_STATE"];

interface Payload {
  label: string;
  /** The worker adds these jobs in the step that completes its own. */
  adds?: Job[];
}

interface Job {
  queue: string;
  payload: Payload;
}

interface Fetched extends Job {
  job_id: string;
  fence: number;
}

function inEachShard(prefix: string): string[] {
  const names = Array.from({ length: 10 }, (_, n) => `${prefix}-${n}`);
  const nameIn = (_: unknown, shard: number) =>
    names.find((name) => shardOfQueue(Buffer.from(name), shardCount) === shard);
  return Array.from({ length: shardCount }, nameIn) as string[];
}

/** Random requests whose jobs act on other shards. */
export class Workflow {
  private readonly n: number;
  private jobs = 0;
  private shard: number;

  constructor(
    private readonly caller: Caller,
    private readonly effects: Effects,
    private readonly random: () => number,
  ) {
    this.n = effects.next++;
    this.shard = Math.floor(random() * shardCount);
  }

  /** Resolves when all requests have a response. Workers do the rest. */
  run(): Promise<void> {
    const kinds = [this.chain, this.wholeBatch, this.openBatch, this.dependency, this.move, this.step, this.key];
    return kinds[this.n % kinds.length].call(this);
  }

  private async chain(): Promise<void> {
    await this.addChain({});
  }

  private async wholeBatch(): Promise<void> {
    const members = this.some(() => this.job("added"));
    const { queue, payload } = this.job("callback", members);
    await this.addAll(members, { batch: { callback_queue: queue, callback_payload: payload } });
  }

  /** One member is a chain, for whose last step the batch must wait. */
  private async openBatch(): Promise<void> {
    const after: string[] = [];
    const { queue, payload } = this.job("callback");
    this.effects.expect({ label: payload.label, cause: "callback", queues: [queue], after });
    const { batch_id } = (await this.caller.post("batch", { callback_queue: queue, callback_payload: payload })).json;
    const members = this.some(() => this.job("added"));
    after.push(...labelsOf(members));
    await Promise.all(members.map((job) => this.add(job, { batch_id })));
    after.push(...labelsOf(await this.addChain({ batch_id })));
    await this.caller.post(`batch/${batch_id}/seal`);
  }

  /** The last job waits for others, of which one is not in the shard that its ID names. */
  private async dependency(): Promise<void> {
    const others = this.some(() => this.job("added"));
    const queue = this.nextOf(parked);
    const moved = this.job("move");
    const id = await this.add({ ...moved, queue });
    await this.caller.post(`jobs/${id}/move`, { queue: parked[working.indexOf(moved.queue)] });
    await this.add(this.job("dependency", [moved, ...others]), { depends_on: [id, ...(await this.addAll(others))] });
    await this.caller.post(`jobs/${id}/move`, { queue: moved.queue });
  }

  private async move(): Promise<void> {
    const [first, ...way] = this.some(() => this.nextOf(parked));
    const job = this.job("move");
    const id = await this.add({ ...job, queue: first });
    for (const queue of [...way, job.queue]) await this.caller.post(`jobs/${id}/move`, { queue });
  }

  private async step(): Promise<void> {
    const parent = this.job("added");
    parent.payload.adds = this.some(() => ({ ...this.job("step", [parent]), ...patient }));
    await this.add(parent);
  }

  /** Requests for several shards at once, and one afterwards. Without request IDs, only the key keeps repeated ones apart. */
  private async key(): Promise<void> {
    const { payload } = this.job("key");
    this.effects.expect({ label: payload.label, cause: "key", queues: working });
    const send = async (): Promise<void> => {
      const job = { queue: this.nextOf(working), payload, idempotency_key: payload.label, ...patient };
      this.effects.named(payload.label, (await this.caller.call("POST", "enqueue", job)).json.job_id);
    };
    await Promise.all(this.some(send));
    await send();
  }

  private async addChain(more: object): Promise<Job[]> {
    const steps = [this.job("added")];
    this.some(() => steps.push(this.job("chain", steps.slice(-1))));
    await this.add(steps[0], { chain: { steps }, ...more });
    return steps;
  }

  private async add(job: Job, more: object = {}): Promise<string> {
    const { job_id } = (await this.caller.post("enqueue", { ...job, ...patient, ...more })).json;
    this.effects.named(job.payload.label, job_id);
    return job_id;
  }

  private async addAll(jobs: readonly Job[], more: object = {}): Promise<string[]> {
    const { json } = await this.caller.post("enqueue/batch", {
      jobs: jobs.map((job) => ({ ...job, ...patient })),
      ...more,
    });
    for (const [i, label] of labelsOf(jobs).entries()) this.effects.named(label, json.job_ids[i]);
    return json.job_ids;
  }

  /** A new job that must run once. */
  private job(cause: Cause, after: readonly Job[] = []): Job {
    const hasFewAttempts = cause === "chain" || cause === "callback";
    const [label, queue] = [`${this.n}/${++this.jobs}`, this.nextOf(hasFewAttempts ? chained : working)];
    this.effects.expect({ label, cause, queues: [queue], after: labelsOf(after) });
    return { queue, payload: { label } };
  }

  /** A queue in another shard than the last one. */
  private nextOf(queues: readonly string[]): string {
    this.shard = (this.shard + 1 + Math.floor(this.random() * (shardCount - 1))) % shardCount;
    return queues[this.shard];
  }

  /** Two or three. */
  private some<T>(make: () => T): T[] {
    return Array.from({ length: 2 + Math.floor(this.random() * 2) }, make);
  }
}

const labelsOf = (jobs: readonly Job[]): string[] => jobs.map(({ payload }) => payload.label);

/** One of `workers` fetches some jobs and completes them. */
export async function workOnce(caller: Caller, effects: Effects, worker: number): Promise<void> {
  const { acksTogether, ...fetch } = workers[worker];
  const { json } = await caller.post("fetch/batch", { ...fetch, worker_id: `w${worker}`, hostname: "h", count: 10 });
  const jobs: Fetched[] = json?.jobs ?? [];
  for (const { payload, job_id, queue } of jobs) effects.delivered(payload.label, job_id, queue);
  const together = jobs.filter(({ payload }) => acksTogether && payload.adds === undefined);
  const alone = jobs.filter((job) => !together.includes(job));
  const done = await Promise.all([completeAll(caller, together), ...alone.map((job) => complete(caller, job))]);
  for (const label of labelsOf(done.flat())) effects.completed(label);
}

/** Resolves with the job, unless its lease had ended. */
async function complete(caller: Caller, job: Fetched): Promise<Fetched[]> {
  const { job_id, fence, payload } = job;
  const path = payload.adds === undefined ? `ack/${job_id}` : `jobs/${job_id}/step`;
  return (await caller.post(path, { fence, jobs: payload.adds }, late)).status < 300 ? [job] : [];
}

/** The same in one request. Only RPC has the outcome of each job. */
async function completeAll(caller: Caller, jobs: readonly Fetched[]): Promise<Fetched[]> {
  if (jobs.length === 0) return [];
  const items = jobs.map(({ job_id, fence }) => ({ job_id, fence }));
  const { outcomes } = (await caller.post("/corvo.v1.WorkerService/AckBatch", { items })).json;
  return jobs.filter((_, i) => outcomes[i] === "ACK_OUTCOME_ACKED");
}

export async function queueCounts(caller: Caller): Promise<QueueCounts[]> {
  const queues: (Record<string, number> & { name: string })[] = (await caller.call("GET", "queues")).json;
  return queues.map(({ name, pending, active, held, scheduled, retrying, completed, dead }) => ({
    name,
    live: pending + active + held + scheduled + retrying,
    completed,
    dead,
  }));
}
