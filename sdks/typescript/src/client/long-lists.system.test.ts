import { afterAll, beforeAll, expect, test } from "vitest";
import { serveInRealTime, type TestServer } from "../../../../server/test/harness.js";
import { type CorvoError, connect } from "../index.js";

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

test("a list of more than 15 MiB is refused before anything is sent", async () => {
  expect(await refused(client.enqueueBatch(jobs("large", 170, "x".repeat(100_000))))).toMatchObject({
    reason: "TOO_LARGE",
    field: "jobs",
    outcomeUnknown: false,
  });
  expect(await queueNamed("large")).toBeUndefined();
});

test("a job that is too large is refused before anything is sent", async () => {
  const tooLarge = { code: "invalid_argument", reason: "PAYLOAD_TOO_LARGE", outcomeUnknown: false };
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

test("heartbeats of any number of jobs", async () => {
  const ids = Array.from({ length: 10_001 }, (_, i) => `job_${i.toString(16).padStart(26, "0")}`);
  expect([...(await client.heartbeat(new Map(ids.map((id) => [id, {}])))).keys()]).toEqual(ids);
});
