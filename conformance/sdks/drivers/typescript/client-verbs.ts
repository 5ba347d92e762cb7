import {
  type CallOptions,
  type CorvoClient,
  CorvoError,
  connect,
  defineJob,
  type EnqueueOptions,
  type FetchedJob,
  type FollowUp,
  followUp,
  type JobContext,
} from "@corvo/sdk";
import { codecsOf } from "./codecs.js";

// biome-ignore lint/suspicious/noExplicitAny: arguments are JSON
export type Args = Record<string, any>;

export class UnsupportedVerb extends Error {}

const clients = new Map<string, CorvoClient>();

export function clientOf({ client = "main" }: Args): CorvoClient {
  const found = clients.get(client);
  if (!found) throw new Error(`no client "${client}" is connected`);
  return found;
}

/** Options of a job: times are dates in this SDK. */
export function optionsOf(options: Args = {}): EnqueueOptions & { requestId?: string } {
  const { scheduledAt, ...others } = options;
  return { ...others, ...(scheduledAt && { scheduledAt: new Date(scheduledAt) }) };
}

/** The callback of a batch. */
function later(one: Args | undefined): FollowUp | undefined {
  if (!one?.defined) return one && { job: one.queue as string, payload: one.payload };
  return followUp(defineJob<unknown>(one.queue, optionsOf(one.defined)), one.payload);
}

export const newJob = ({ queue, payload, options }: Args) => ({ job: queue, payload, options: optionsOf(options) });
const lease = ({ fence, ...others }: Args) => ({ ...others, ...(fence && { fence: Number(fence) }) });

async function outcomeOf({ requestTimeoutMs, abortAfterMs }: Args, call: (options: CallOptions) => Promise<unknown>) {
  const signal = abortAfterMs === undefined ? undefined : AbortSignal.timeout(abortAfterMs);
  try {
    return await call({ requestTimeoutMs, signal });
  } catch (thrown) {
    const isAborted = signal?.aborted && (thrown as Error).cause === signal.reason;
    return { error: isAborted ? { reason: "ABORTED" } : described(thrown) };
  }
}

/** Makes one call for each job, all at once. */
async function each(jobs: Args[], call: (job: Args, options: CallOptions) => Promise<unknown>) {
  return { outcomes: await Promise.all(jobs.map((job) => outcomeOf(job, (options) => call(job, options)))) };
}

export function described(thrown: unknown): object {
  if (thrown instanceof CorvoError) {
    const { reason, code, field, retryAfterMs, outcomeUnknown, message } = thrown;
    return { reason, code, field, retryAfterMs, outcomeUnknown, message };
  }
  const { message, stack } = thrown as Error;
  if (thrown instanceof UnsupportedVerb) return { reason: "UNSUPPORTED", message };
  if (thrown instanceof RangeError || thrown instanceof TypeError) return { reason: "INVALID_ARGUMENT", message };
  return { reason: "CRASH", message: stack ?? String(thrown) };
}

/** Getters parse JSON when they are read, so JSON.stringify would leave them out. */
export function delivery(job: FetchedJob | JobContext): object {
  const { payload, lastCheckpoint: checkpoint, tags, enqueuedAt, dueAt } = job;
  return { ...job, payload, checkpoint, tags, enqueuedAt, dueAt };
}

type Verb = (client: CorvoClient, args: Args) => unknown;

/** Calls a generated method. If it has more than two arguments, the SDK takes all but the first as options. */
async function invoke(client: CorvoClient, { name, args, options }: Args) {
  const [group, method] = name.includes(".") ? name.split(".") : [undefined, name];
  const target: Args = group ? (client as Args)[group] : client;
  const positional: Args[] = args.length > 2 ? args.slice(0, 1) : args;
  const named = Object.fromEntries(args.slice(positional.length).map((one: Args) => [one.name, one.value]));
  const value = await target[method](...positional.map((one) => one.value), { ...named, ...withDates(options ?? {}) });
  if (!value?.[Symbol.asyncIterator]) return { value };
  const items: unknown[] = [];
  for await (const item of value) items.push(item);
  return { value: items };
}

const verbs: Record<string, Verb> = {
  invoke,
  enqueue: (c, { queue, payload, options, defined, collect }) =>
    c.enqueue(
      defined || collect ? defineJob<unknown>(queue, { ...optionsOf(defined), collect }) : queue,
      payload,
      optionsOf(options),
    ),
  enqueueEach: (c, { jobs }) =>
    each(jobs, ({ queue, payload, options }, own) => c.enqueue(queue, payload, { ...optionsOf(options), ...own })),
  validate: async (c, { queue, payload, options }) =>
    void (await c.validateOnly().enqueue(queue, payload, optionsOf(options))),
  enqueueMany: async (c, { jobs, requestId }) => ({ jobs: await c.enqueueMany(jobs.map(newJob), { requestId }) }),
  enqueueBatch: (c, args) => c.enqueueBatch(args.jobs.map(newJob), later(args.callback)),
  call: async (c, { queue, payload, options, timeoutMs }) => ({
    value: await c.call(queue, payload, { ...optionsOf(options), timeoutMs }),
  }),
  finished: (c, { id }) => c.finished(id),
  job: (c, { id }) => c.job(id),
  jobEach: (c, { jobs }) => each(jobs, ({ id, minIndex }, own) => (minIndex ? c.atLeast(minIndex) : c).job(id, own)),
  cancelEach: (c, { jobs }) => each(jobs, async ({ id }, own) => ({ status: await c.cancel(id, own) })),
  fetch: async (c, { queues, ...options }) => ({ jobs: (await c.fetch(queues, options)).map(delivery) }),
  ack: (c, { id, ...options }) => c.ack(id, lease(options)),
  fail: (c, { id, error, ...options }) => c.fail(id, error, lease(options)),
  release: (c, { id, ...options }) => c.release(id, lease(options)),
  commit: (c, { id, jobs, ...options }) => c.commit(id, { ...lease(options), jobs: jobs?.map(newJob) }),
  async heartbeat(c, { jobs }) {
    const said = await c.heartbeat(
      new Map(Object.entries(jobs as Record<string, Args>).map(([id, one]) => [id, lease(one)])),
    );
    return { jobs: Object.fromEntries([...said].map(([id, status]) => [id, { status }])) };
  },
  signalJob: (c, { id, name, value }) => c.signal(id, name, value),
  steps: (c, { id }) => c.steps(id),
  async output(c, { id, ...options }) {
    const entries: object[] = [];
    for await (const entry of c.output(id, options)) entries.push(entry);
    return { entries };
  },
  revise: (c, { id, ...revision }) => c.revise(id, revision),
  "batches.create": async (c, args) => ({ batchId: await c.batches.create(later(args.callback)) }),
  "schedules.put": (c, { name, cron, queue, payload, options, ...others }) =>
    c.schedules.put(name, cron, queue, payload, { ...others, job: optionsOf(options) }),
  async search(c, { filter }) {
    const ids: string[] = [];
    for await (const { id } of c.search.jobs(withDates(filter))) ids.push(id);
    return { ids };
  },
  bulk: (c, { action, filter, ids, moveToQueue, priority, expectedCount }) =>
    c.search.bulk(action, ids ?? filter, { moveToQueue, priority, expectedCount }),
  "budgets.set": (c, { queue, ...limits }) => c.budgets.set({ queue }, limits),
  "budgets.delete": (c, { queue }) => c.budgets.delete({ queue }),
  async subscribe(c, { count, ...filter }) {
    const events: object[] = [];
    for await (const event of c.subscribe(filter)) if (events.push(event) >= count) break;
    return { events };
  },
};

export const clientVerbs: Record<string, (args: Args) => unknown> = {
  connect({ client = "main", codec, ...options }) {
    clients.get(client)?.close();
    clients.set(client, connect({ ...options, codec: codec && codecsOf(codec) }));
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

/** Converts the times of a filter, which a case gives as text. */
function withDates(filter: object): object {
  const entries = Object.entries(filter);
  return Object.fromEntries(
    entries.map(([name, value]) => [name, /(After|Before|At)$/.test(name) ? new Date(value) : value]),
  );
}
