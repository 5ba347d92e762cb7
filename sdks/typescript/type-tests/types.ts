// What the types allow and what they refuse; compiled by a test, never run.
import { agent, type CorvoClient, connect, defineJob, followUp, type JobName, outcome, Worker } from "@corvo/sdk";
import { z } from "zod";

const resize = defineJob<{ width: number }, { file: string }>("resize");
const beat = defineJob<void>("beat");
const tree = defineJob<Tree>("tree");
const anything = defineJob<unknown, unknown>("anything");
const invoice = defineJob("invoices", { schema: z.object({ due: z.coerce.date() }) });
interface Tree {
  name: string;
  children: Tree[];
}

const define = <T>(name: JobName<T>) => defineJob<T>(name, { maxAttempts: 5 });
const definePrefixed = <T>(name: JobName<T>) => defineJob<T>(`app.${name}` as JobName<T>);
define<Tree>("tree");
definePrefixed<Tree>("tree");
// @ts-expect-error A generic wrapper passes the check on to its caller.
define<{ due: Date }>("late");

// @ts-expect-error: JSON does not keep dates
defineJob<{ due: Date }>("late");
// @ts-expect-error: nor maps, however deep they are
defineJob<{ orders: { lines?: Map<string, number> }[] }>("late");

export async function producers(client: CorvoClient): Promise<void> {
  await client.enqueue(resize, { width: 64 }, { priority: "high", delayMs: 500 });
  await client.enqueue(resize, { width: 64 }, { priority: 5 });
  await client.enqueue("anything", { goes: true });
  await client.enqueue(anything, 1);
  await client.enqueue(beat, undefined);
  await client.enqueue(tree, { name: "a", children: [{ name: "b", children: [] }] });
  await client.enqueue(invoice, { due: new Date() });
  await client.enqueueMany([{ job: resize, payload: { width: 1 }, options: { requestId: "row-1" } }]);
  // @ts-expect-error: not its payload
  await client.enqueue(resize, {});
  // @ts-expect-error: not a number
  await client.enqueue(resize, { width: "64" });
  // @ts-expect-error: no such priority
  await client.enqueue(resize, { width: 64 }, { priority: "lowest" });
  // @ts-expect-error: not what its schema takes
  await client.enqueue(invoice, { due: 7 });
  // @ts-expect-error: a request id belongs to one call, not to a kind of job
  defineJob("resize", { requestId: "x" });
  const [job] = await client.fetch<{ width: number }>(["resize"]);
  job?.payload.width.toFixed();
  (await client.call(resize, { width: 64 })).file.toUpperCase();
  const { id } = await client.enqueue(resize, { width: 64 });
  (await client.finished(id)).result?.file.toUpperCase();
  // @ts-expect-error: a plain ID says nothing about the result
  (await client.finished("job_1")).result?.file;
  const publish = defineJob<{ site: string }>("publish");
  for (const callback of [followUp(publish, { site: "a" }), followUp(beat, undefined), { job: "anything" }])
    await client.enqueueBatch([], callback);
  // @ts-expect-error: not its payload
  followUp(publish, {});
  // @ts-expect-error: a definition needs followUp, which checks the payload
  await client.enqueueBatch([], { job: resize, payload: {} });
  await client.commit(id, {
    jobs: [
      { job: resize, payload: { width: 1 } },
      { job: "anything", payload: 1 },
    ],
  });
  // @ts-expect-error: not its payload
  await client.commit(id, { jobs: [{ job: resize, payload: {} }] });
  await client.schedules.put("nightly", "@daily", invoice, { due: new Date() });
}

const summarize = defineJob<{ org: string; tokens: number }>("summarize", {
  flow: ({ org, tokens }) => ({ group: org, limits: { tenant: { key: org }, tokens: { cost: tokens } } }),
});
const digest = defineJob<{ to: string }, number>("digest", { collect: { key: ({ to }) => to, size: 50 } });
const reminders = defineJob("reminders", {
  schema: z.object({ to: z.string(), due: z.coerce.date() }),
  flow: ({ to }) => ({ group: to }),
  collect: { key: ({ to }) => to, size: 50 },
});
defineJob("invoices", { schema: z.object({ id: z.string() }), flow: ({ id }) => ({ sequence: { key: id } }) });
// @ts-expect-error: a key is a string
defineJob<{ id: number }>("keyed", { flow: ({ id }) => ({ group: id }) });

export async function flowControl(client: CorvoClient, worker: Worker): Promise<void> {
  await client.limits.put("tenant", { queues: ["summarize"], concurrency: 5 });
  await client.enqueue(digest, { to: "ada" });
  await client.enqueue(reminders, { to: "ada", due: new Date() });
  await client.enqueue("q", 1, { timeLimitMs: 1, flow: { sequence: { key: "k", mode: "replace", maxDelayMs: 1 } } });
  // @ts-expect-error: it takes one item
  await client.enqueue(digest, [{ to: "ada" }]);
  // @ts-expect-error: collecting needs a size
  await client.enqueue("q", [1], { flow: { sequence: { key: "k", mode: "collect" } } });
  // @ts-expect-error: an option of another mode
  await client.enqueue("q", 1, { flow: { sequence: { key: "k", mode: "cancel", size: 2 } } });
  worker.handle(digest, (notes) => notes.filter(({ to }) => to !== "").length, { weight: 3 });
  worker.handle(reminders, (all) => all[0]?.due.getTime());
  worker.handle(summarize, ({ tokens }, { charge, flow }) =>
    flow?.group ? charge("tokens", tokens) : outcome.rateLimited({ limit: "tokens", pauseMs: 1 }),
  );
  // @ts-expect-error: it gets a list
  worker.handle(digest, ({ to }) => to.length);
}

export async function workers(): Promise<void> {
  await using client = connect();
  const worker = new Worker(client, { onError: () => outcome.discard() });
  worker.handle(resize, ({ width }, { payload, signal }) => ({ file: `${width} ${payload.width} ${signal.aborted}` }));
  worker.handle(resize, async ({ width }) => (width > 0 ? { file: `${width}` } : outcome.snooze({ delayMs: 1000 })));
  worker.handle(beat, () => {});
  worker.handle(resize, async (_, job) => {
    const { width, paid } = await job.all("prepare", {
      width: (job) => job.step("measure", () => job.payload.width),
      paid: (job) => job.waitFor<boolean>("paid", { timeoutMs: 1, default: false }),
    });
    const sizes: number[] = await job.map("sizes", [1, 2], (n, job) => job.step("scale", () => n * width));
    const file = paid ? sizes.join() : undefined;
    if (file === undefined) outcome.discard();
    return { file };
  });
  worker.handle(tree, ({ children }) => (children.length > 0 ? agent.continue() : undefined));
  worker.handle(invoice, ({ due }, job) => due.getTime() === job.payload.due.getTime());
  worker.handle("anything", (payload: unknown) => payload);
  worker.use((job, next) => (job.attempt > 1 ? next() : outcome.release()));
  // @ts-expect-error: not its result
  worker.handle(resize, () => ({ file: 1 }));
  // @ts-expect-error: no result
  worker.handle(resize, async () => {});
  // @ts-expect-error: not its payload
  worker.handle(resize, ({ height }) => ({ file: `${height}` }));
}

// @ts-expect-error The caller would get the result's Date as a string.
defineJob<string, { at: Date }>("dated");
