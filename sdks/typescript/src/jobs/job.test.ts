import { afterAll, beforeAll, expect, test } from "vitest";
import { z } from "zod";
import { serveInRealTime, type TestServer } from "../../../../server/test/harness.js";
import { connect, defineJob, followUp, outbox, outcome, Worker } from "../index.js";
import type { StandardSchema } from "./schema.js";

let server: TestServer;
let client: ReturnType<typeof connect>;
beforeAll(async () => {
  server = await serveInRealTime();
  client = connect({ url: server.url });
});
afterAll(async () => {
  client.close();
  await server.stop();
});

/** What Zod's `z.object({ due: z.coerce.date() })` does. */
export const withDate: StandardSchema<{ due: Date }> = {
  "~standard": {
    version: 1,
    vendor: "test",
    validate: (value) => {
      const due = new Date((value as { due: string }).due);
      return Number.isNaN(due.getTime()) ? { issues: [{ message: "is no date", path: ["due"] }] } : { value: { due } };
    },
  },
};

test("a payload that its schema does not take is not sent", async () => {
  const invoice = defineJob("job.schema", { schema: withDate });
  await expect(client.enqueue(invoice, { due: "soon" as never })).rejects.toMatchObject({
    ...{ reason: "INVALID_VALUE", field: "payload.due", message: "payload.due: is no date" },
  });
  expect((await client.queues()).map(({ name }) => name)).not.toContain("job.schema");
  await client.enqueue(invoice, { due: new Date(0) });
  expect((await client.fetch(["job.schema"]))[0].payloadJson).toBe('{"due":"1970-01-01T00:00:00.000Z"}');
});

const payment = z.object({ usd: z.number(), key: z.string().default(() => crypto.randomUUID()) });
const withSecret = { usd: 5, passwordHash: "x" };
const stored = { usd: 5, key: expect.any(String) };

test.each(["retry", "manual retry", "snooze", "replay"])(
  "a handler never gets another default in a %s",
  async (how) => {
    const job = defineJob(`job.default.${how.replace(" ", "-")}` as "job.default", { schema: payment });
    /** Delivers a job twice, each time to a new worker. */
    async function deliverTwice(payload: object) {
      const keys: string[] = [];
      const { id } = await client.enqueue(job.queue as string, payload, { maxAttempts: how === "retry" ? 2 : 1 });
      for (const isFirst of [true, false]) {
        const worker = new Worker(client, { shutdownSignals: false, onEvent() {} });
        worker.use((_, next) => next().finally(() => void worker.stop()));
        worker.handle(job, async ({ key }, context) => {
          keys.push(key);
          if (isFirst && how === "retry") outcome.retry({ afterMs: 1 });
          if (isFirst && how === "manual retry") outcome.discard();
          if (isFirst && how === "snooze") outcome.snooze({ delayMs: 1 });
          await context.step("first", () => void (isFirst && worker.stop()));
          await context.step("second", () => {});
        });
        await worker.run();
        if (isFirst && how === "manual retry") await client.retry(id);
      }
      return { keys, error: (await client.job(id)).errors.at(-1)?.error };
    }
    const error = expect.stringMatching(/payload\.key: .*producer send/);
    expect(await deliverTwice({ usd: 5 })).toEqual({ keys: [expect.any(String)], error });
    expect((await deliverTwice({ usd: 5, key: "sent" })).keys).toEqual(["sent", "sent"]);
  },
);

test("the schema's output is stored, however the job is enqueued", async () => {
  const job = defineJob("job.output", { schema: payment });
  const one = { job, payload: withSecret };
  await client.enqueue(job, withSecret);
  await client.enqueueMany([one]);
  await client.enqueueBatch([{ job: "job.parent", payload: 1 }], followUp(job, withSecret));
  const [{ id, fence }] = await client.fetch(["job.parent"]);
  await client.commit(id, { fence, jobs: [one] });
  const fetched = await client.fetch(["job.output"], { count: 9 });
  expect(fetched.map(({ payload }) => payload)).toEqual([stored, stored, stored, stored]);
  expect(JSON.parse(outbox.row(job, withSecret).job).payload).toEqual(stored);

  const slow = defineJob("job.items", { schema: payment.refine(async () => true), collect: { key: "k", size: 2 } });
  expect((await client.job((await client.enqueue(slow, withSecret)).id)).payload).toEqual([stored]);
});

test.each([
  [z.number().transform((usd) => usd * 100), /^payload\.usd: .*changes/],
  [z.number().transform(String), /^payload\.usd: .*own output/],
  [z.number().transform(BigInt), /"usd" is a bigint/],
])("a payload is rejected unless its schema accepts its own output unchanged (%#)", async (usd, message) => {
  await expect(client.enqueue(defineJob("job.twice", { schema: z.object({ usd }) }), { usd: 5 })).rejects.toThrow(
    message,
  );
});

test("a schedule stores the schema's output, unless all its jobs would share a random default", async () => {
  const job = defineJob("job.scheduled", { schema: payment });
  await expect(client.schedules.put("pay", "@yearly", job, withSecret)).rejects.toThrow(/^payload\.key: .*schedule/);
  await client.schedules.put("pay", "@yearly", job, { ...withSecret, key: "k" });
  const { jobId } = await client.schedules.run("pay");
  expect((await client.job(jobId)).payload).toEqual({ usd: 5, key: "k" });
});

test("a job of a list with its own request id is added once, whatever list it is in", async () => {
  const row = (n: number) => ({ job: "job.outbox", payload: { n }, options: { requestId: `row-${n}` } });
  const first = await client.enqueueMany([row(1), row(2)]);
  const again = await client.enqueueMany([row(2), row(3)]);
  expect(again[0].id).toBe(first[1].id);
  expect((await client.queues()).find(({ name }) => name === "job.outbox")?.pending).toBe(3);
});
