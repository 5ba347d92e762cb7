import { afterAll, beforeAll, expect, test } from "vitest";
import { serveInRealTime, type TestServer } from "../../../../server/test/harness.js";
import { scaled } from "../../../../tools/scale.js";
import { type CorvoError, connect } from "../index.js";
import { enqueueRequest } from "../jobs/requests.js";
import { jobMessages } from "../transport/message-size.js";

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

const jobs = (queue: string, count: number, payload: unknown) =>
  Array.from({ length: count }, () => ({ job: queue, payload }));
const refused = (call: Promise<unknown>): Promise<CorvoError> =>
  call.then(
    () => Promise.reject(new Error("was not refused")),
    (error) => error,
  );
const queueNamed = async (name: string) => (await client.queues()).find((queue) => queue.name === name);

test("a list of more than 16 MiB takes two requests", async () => {
  const count = scaled(170, 300);
  const added = await client.enqueueMany(jobs("large", count, "x".repeat(100_000)));
  expect(new Set(added.map(({ id }) => id)).size).toBe(count);
  expect(await queueNamed("large")).toMatchObject({ pending: count });
  expect(await client.jobs(added.map(({ id }) => id))).toHaveLength(count);
});

test("a job that is too large is refused before anything is sent", async () => {
  const tooLarge = { code: "invalid_argument", reason: "PAYLOAD_TOO_LARGE", outcomeUnknown: false };
  const list = [...jobs("refused", 200, "x".repeat(100_000)), { job: "refused", payload: "x".repeat(300_000) }];
  expect(await refused(client.enqueueMany(list))).toMatchObject({
    ...tooLarge,
    field: "jobs[200].payload_json",
    enqueued: [],
  });
  expect(await refused(client.enqueueMany(jobs("refused", 1, "x".repeat(20_000_000))))).toMatchObject(tooLarge);
  expect(await refused(client.enqueue("refused", "x".repeat(20_000_000)))).toMatchObject({
    ...tooLarge,
    field: "payload_json",
  });
  expect(await refused(client.enqueue("refused", 1, { tags: { text: "x".repeat(20_000_000) } }))).toMatchObject(
    tooLarge,
  );
  expect(await queueNamed("refused")).toBeUndefined();
});

test("any other message that is too large is refused before it is sent", async () => {
  expect(await refused(client.fail("job_00000000000000000000000000", "x".repeat(20_000_000)))).toMatchObject({
    reason: "TOO_LARGE",
    outcomeUnknown: false,
  });
});

test("a refusal in a later request says what was added, and the same call adds the rest", async () => {
  const list = jobs("parts", 10_002, 1);
  const wrong = [...list.slice(0, -1), { job: "parts", payload: 1, options: { uniqueKey: "k".repeat(256) } }];
  const error = await refused(client.enqueueMany(wrong, { requestId: "parts" }));
  expect(error).toMatchObject({
    field: "jobs[10001].unique_key",
    message: expect.stringMatching(/^The field "jobs\[10001\]\./),
  });
  expect(error.enqueued).toHaveLength(10_000);
  const added = await client.enqueueMany(list, { requestId: "parts" });
  expect(added.slice(0, 10_000)).toEqual(error.enqueued);
  expect(await queueNamed("parts")).toMatchObject({ pending: 10_002 });
  await expect(client.enqueueMany(list, { requestId: "r".repeat(128) })).rejects.toThrow(RangeError);
});

test("a batch of any length has its callback", async () => {
  const { batchId, jobs: added } = await client.enqueueBatch(jobs("members", 10_001, 1), { job: "all-done" });
  expect(added).toHaveLength(10_001);
  expect(await client.batches.get(batchId)).toMatchObject({
    state: "running",
    total: 10_001,
    callbackQueue: "all-done",
  });
});

test("heartbeats of any number of jobs", async () => {
  const ids = Array.from({ length: 10_001 }, (_, i) => `job_${i.toString(16).padStart(26, "0")}`);
  expect([...(await client.heartbeat(new Map(ids.map((id) => [id, {}])))).keys()]).toEqual(ids);
});

test("the server's own limit counts", async () => {
  const one = (bytes: number) => [enqueueRequest("q", "x".repeat(bytes), {})];
  expect(await jobMessages(one(1_000_000), async () => 0)).toHaveLength(1);
  expect(await jobMessages(one(1_000_000), async () => 2_000_000)).toHaveLength(1);
  await expect(jobMessages(one(1_000_000), async () => 500_000)).rejects.toMatchObject({ reason: "PAYLOAD_TOO_LARGE" });
  // Characters of three bytes each.
  await expect(jobMessages([enqueueRequest("q", "€".repeat(100_000), {})], async () => 262_144)).rejects.toMatchObject({
    reason: "PAYLOAD_TOO_LARGE",
  });
  expect(await jobMessages(one(1_000), () => Promise.reject(new Error("asked")))).toHaveLength(1);
});
