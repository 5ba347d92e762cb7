// Runs handlers as jobs on a real server, for the tests of steps and of the AI SDK's adapter.
import { afterAll, onTestFinished } from "vitest";
import { serveInRealTime } from "../../../../server/test/harness.js";
import { connect, type JobContext, type Middleware, type OutputEntry, Worker } from "../index.js";

export async function readAll<T>(stream: AsyncIterable<T>): Promise<T[]> {
  const items: T[] = [];
  for await (const item of stream) items.push(item);
  return items;
}

/** Starts a server for the calling file. */
export async function serveJobs() {
  const server = await serveInRealTime({ "read-view": "false" });
  const client = connect({ url: server.url });
  afterAll(() => {
    client.close();
    return server.stop();
  });
  let queues = 0;

  /** Starts a worker for a new queue, and returns the queue's name. */
  function work(handler: (job: JobContext) => unknown, middleware?: Middleware): string {
    const queue = `queue-${++queues}`;
    const worker = new Worker(client, { shutdownSignals: false, concurrency: 20, onEvent() {} });
    if (middleware) worker.use(middleware);
    const running = worker.handle(queue, (_, job) => handler(job)).run();
    onTestFinished(() => {
      worker.stop();
      return running;
    });
    return queue;
  }

  async function enqueue(queue: string, maxAttempts = 3) {
    const { id } = await client.enqueue(queue, "Help", { maxAttempts, backoff: "none" });
    let after = 0;
    /** Waits for the next entry of the output that matches. */
    async function next(matches: (entry: OutputEntry) => boolean): Promise<OutputEntry> {
      for await (const entry of client.output(id, { after })) {
        after = entry.seq;
        if (matches(entry)) return entry;
      }
      throw new Error(`The job has ended early: ${JSON.stringify((await client.job(id)).errors)}`);
    }
    const steps = async () => (await client.steps(id)).steps;
    const output = () => readAll(client.output(id));
    return {
      id,
      next,
      steps,
      output,
      names: async () => (await steps()).map(({ name }) => name),
      async question(): Promise<OutputEntry> {
        const question = await next(({ kind }) => kind === "question");
        while ((await client.job(id)).state !== "held") await server.idle();
        return question;
      },
      /** Waits until the job has finished or is parked. */
      async end() {
        while (!["completed", "dead", "cancelled", "parked"].includes((await client.job(id)).state))
          await server.idle();
        const job = await client.job(id);
        return { ...job, error: job.errors.at(-1)?.error };
      },
      /** Waits until the worker has handed the job back, and returns its reason. */
      async handedBack(): Promise<string | undefined> {
        for (; ; await server.idle()) {
          const { state, reasons } = await client.explain(id);
          if (reasons[0]?.code === "handed_back") return reasons[0].detail;
          if (["completed", "dead", "cancelled", "parked"].includes(state)) throw new Error(`The job is ${state}.`);
        }
      },
      /** The text that a browser shows when the job has finished. */
      async text(): Promise<string> {
        const texts = new Map<string, string>();
        for (const { kind, step, text, reset } of await output())
          if (kind === "text") texts.set(step, (reset ? "" : (texts.get(step) ?? "")) + text);
        return [...texts.values()].join("");
      },
    };
  }

  const start = (handler: (job: JobContext) => unknown, middleware?: Middleware) => enqueue(work(handler, middleware));
  return { server, client, work, enqueue, start };
}
