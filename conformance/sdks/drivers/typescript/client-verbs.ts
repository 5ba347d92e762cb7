import { type CorvoClient, CorvoError, connect, type EnqueueOptions, type FetchedJob, type JobInfo } from "@corvo/sdk";

// biome-ignore lint/suspicious/noExplicitAny: arguments are JSON
export type Args = Record<string, any>;

export class UnsupportedVerb extends Error {}

const clients = new Map<string, CorvoClient>();

export function clientOf({ client = "main" }: Args): CorvoClient {
  const found = clients.get(client);
  if (!found) throw new Error(`no client "${client}" is connected`);
  return found;
}

/** Options of a job: times are dates in this SDK, and steps of chains name a job. */
function optionsOf(options: Args = {}): EnqueueOptions & { requestId?: string } {
  const { scheduledAt, chain, ...others } = options;
  const step = (one: Args | undefined) => one && { job: one.queue, payload: one.payload };
  return {
    ...others,
    ...(scheduledAt && { scheduledAt: new Date(scheduledAt) }),
    ...(chain && {
      // biome-ignore lint/suspicious/noThenProperty: the SDK's name for the steps of a chain; it is never awaited
      chain: { then: chain.then.map(step), onFailure: step(chain.onFailure), onExit: step(chain.onExit) },
    }),
  };
}

export const newJob = ({ queue, payload, options }: Args) => ({ job: queue, payload, options: optionsOf(options) });
const callback = (one: Args | undefined) => one && { queue: one.queue, payload: one.payload };
const lease = ({ fence, ...others }: Args) => ({ ...others, ...(fence && { fence: BigInt(fence) }) });

/** Getters parse JSON when they are read, so JSON.stringify would leave them out. */
export function delivery(job: FetchedJob) {
  const { payload, checkpoint, tags } = job;
  return { ...job, payload, checkpoint, tags };
}

function jobOf(job: JobInfo) {
  const { payload, result, progress, checkpoint, tags } = job;
  return { ...job, payload, result, progress, checkpoint, tags };
}

type Verb = (client: CorvoClient, args: Args) => unknown;

const verbs: Record<string, Verb> = {
  enqueue: (c, { queue, payload, options }) => c.enqueue(queue, payload, optionsOf(options)),
  validate: async (c, { queue, payload, options }) =>
    void (await c.validateOnly().enqueue(queue, payload, optionsOf(options))),
  enqueueMany: async (c, { jobs, requestId }) => ({ jobs: await c.enqueueMany(jobs.map(newJob), { requestId }) }),
  enqueueBatch: (c, args) => c.enqueueBatch(args.jobs.map(newJob), callback(args.callback)),
  call: async (c, { queue, payload, options, timeoutMs }) => ({
    value: await c.call(queue, payload, { ...optionsOf(options), timeoutMs }),
  }),
  finished: async (c, { id }) => jobOf(await c.finished(id)),
  job: async (c, { id }) => jobOf(await c.job(id)),
  explain: (c, { id }) => c.explain(id),
  fetch: async (c, { queues, ...options }) => ({ jobs: (await c.fetch(queues, options)).map(delivery) }),
  ack: (c, { id, ...options }) => c.ack(id, lease(options)),
  fail: (c, { id, error, ...options }) => c.fail(id, error, lease(options)),
  release: (c, { id, ...options }) => c.release(id, lease(options)),
  step: (c, { id, jobs, ...options }) => c.step(id, { ...lease(options), jobs: jobs?.map(newJob) }),
  async heartbeat(c, { jobs }) {
    const said = await c.heartbeat(
      new Map(Object.entries(jobs as Record<string, Args>).map(([id, one]) => [id, lease(one)])),
    );
    return { jobs: Object.fromEntries([...said].map(([id, status]) => [id, { status }])) };
  },
  retry: (c, { id }) => c.retry(id),
  hold: (c, { id }) => c.hold(id),
  approve: (c, { id }) => c.approve(id),
  delete: (c, { id }) => c.delete(id),
  cancel: async (c, { id }) => ({ status: await c.cancel(id) }),
  reject: (c, { id, note }) => c.reject(id, { note }),
  revise: (c, { id, ...revision }) => c.revise(id, revision),
  move: (c, { id, queue }) => c.move(id, queue),
  async queue(c, { queue }) {
    const found = (await c.queues()).find(({ name }) => name === queue);
    if (!found) throw new CorvoError(`no queue "${queue}"`, { code: "not_found", reason: "NOT_FOUND" });
    return found;
  },
  pauseQueue: (c, { queue }) => c.pauseQueue(queue),
  resumeQueue: (c, { queue }) => c.resumeQueue(queue),
  clearQueue: (c, { queue }) => c.clearQueue(queue),
  destroyQueue: (c, { queue }) => c.destroyQueue(queue),
  setConcurrency: (c, { queue, max }) => c.setConcurrency(queue, max),
  setDepthLimit: (c, { queue, max }) => c.setDepthLimit(queue, max),
  setThrottle: (c, { queue, rate, windowMs }) => c.setThrottle(queue, rate && { rate, windowMs }),
  "batches.create": async (c, args) => ({ batchId: await c.batches.create(callback(args.callback)) }),
  "batches.seal": async (c, { batchId }) => void (await c.batches.seal(batchId)),
  "batches.get": (c, { batchId }) => c.batches.get(batchId),
  "schedules.put": (c, { name, cron, queue, payload, options, ...others }) =>
    c.schedules.put(name, cron, queue, payload, { ...others, job: optionsOf(options) }),
  "schedules.get": (c, { name }) => c.schedules.get(name),
  "schedules.delete": (c, { name }) => c.schedules.delete(name),
  "schedules.pause": (c, { name }) => c.schedules.pause(name),
  "schedules.resume": (c, { name }) => c.schedules.resume(name),
  "schedules.run": (c, { name }) => c.schedules.run(name),
  async search(c, { filter }) {
    const ids: string[] = [];
    for await (const { id } of c.search.jobs(filter)) ids.push(id);
    return { ids };
  },
  bulk: (c, { action, filter, ids, moveToQueue, priority }) =>
    c.search.bulk(action, ids ?? filter, { moveToQueue, priority }),
  "agents.iterations": async (c, { id }) => ({ iterations: await c.agents.iterations(id) }),
  "agents.addPolicy": (c, { name, ...conditions }) => c.agents.addPolicy(name, conditions),
  "agents.deletePolicy": (c, { id }) => c.agents.deletePolicy(id),
  "budgets.set": (c, { queue, ...limits }) => c.budgets.set({ queue }, limits),
  "budgets.delete": (c, { queue }) => c.budgets.delete({ queue }),
  async events(c, { count, ...filter }) {
    const events: object[] = [];
    for await (const event of c.subscribe(filter)) if (events.push(event) >= count) break;
    return { events };
  },
};

export const clientVerbs: Record<string, (args: Args) => unknown> = {
  connect({ client = "main", ...options }) {
    clients.get(client)?.close();
    clients.set(client, connect(options));
  },
  close: (args) => clientOf(args).close(),
  ...Object.fromEntries(
    Object.entries(verbs).map(([name, verb]) => [
      name,
      (args: Args) => {
        const { client: _, ...others } = args;
        return verb(clientOf(args), others);
      },
    ]),
  ),
};
