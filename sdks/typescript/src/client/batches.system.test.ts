import { afterAll, beforeAll, expect, test } from "vitest";
import { serveInRealTime, type TestServer } from "../../../../server/test/harness.js";
import { connect } from "../index.js";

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

/** Fetches the next job of a queue, which must be there. */
async function take(queue: string) {
  const [job] = await client.fetch([queue], { waitMs: 5_000 });
  if (job === undefined) throw new Error(`no job in ${queue}`);
  return job;
}

async function idsOf(items: AsyncIterable<{ id: string }>): Promise<string[]> {
  const ids = [];
  for await (const { id } of items) ids.push(id);
  return ids;
}

test("batches are listed newest first, page by page", async () => {
  const ids = [];
  for (let i = 0; i < 3; i++) ids.push(await client.batches.create());
  const open = await idsOf(client.batches.list({ state: "open", pageSize: 2 }));
  expect(open.slice(0, 3)).toEqual(ids.reverse());
  const { items, cursor } = await client.batches.listPage({ state: "open", pageSize: 2 });
  expect(items.map(({ id }) => id)).toEqual(open.slice(0, 2));
  expect(await idsOf(client.batches.list({ state: "open", cursor }))).toEqual(open.slice(2));
  expect((await client.batches.listPage({ state: "open", cursor })).cursor).toBe("");
  await expect(client.batches.list({ state: "bogus" as never }).next()).rejects.toMatchObject({ field: "state" });
});

test("a commit can end a chain that a client of Corvo 0.3 has created", async () => {
  await client.rpc.worker.enqueue({
    queue: "sdk.exits",
    chain: { steps: [{ queue: "sdk.exits" }, { queue: "sdk.never" }] },
  });
  const { id } = await take("sdk.exits");
  await client.commit(id, { exitChain: true });
  expect(await client.batches.chain((await client.job(id)).chainId)).toMatchObject({
    state: "exited",
    step: 0,
    steps: [
      { queue: "sdk.exits", jobId: id },
      { queue: "sdk.never", jobId: "" },
    ],
  });
});

test("validateOnly looks at batches and changes nothing", async () => {
  const before = await idsOf(client.batches.list());
  await client.validateOnly().enqueueBatch([{ job: "sdk.looked", payload: 1 }], { job: "sdk.all" });
  await client.validateOnly().batches.create();
  expect(await idsOf(client.batches.list())).toEqual(before);
  await expect(client.validateOnly().enqueue("q", 1, { batchId: "nope" })).rejects.toMatchObject({
    reason: "NOT_FOUND",
  });
});
