import { afterAll, beforeAll, expect, test } from "vitest";
import { serveInRealTime, type TestServer } from "../../../../server/test/harness.js";
import { connect, Worker } from "../index.js";
import { during } from "../testing/events.js";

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

test("a report of usage says whether the job is over its budget, and is summed up", async () => {
  const queue = "money.sdk";
  await client.budgets.set({ queue }, { perJobUsd: 1, onExceed: "reject" });
  const { id } = await client.enqueue(queue, 1);
  await client.fetch([queue]);
  expect(await client.reportUsage(id, { costUsd: 0.5 })).toEqual({ over: false, status: "ok" });
  expect(await client.reportUsage(id, { costUsd: 1.5 })).toEqual({ over: true, status: "cancel" });
  expect((await client.budgets.usage({ groupBy: "queue" })).groups).toMatchObject([{ key: queue, costUsd: 2 }]);
  await client.budgets.delete({ queue });
});

test("a budget of a tag or of all namespaces is deleted by what setting it has returned", async () => {
  await client.budgets.delete(await client.budgets.set({ tag: "team:a" }, { dailyUsd: 1 }));
  const shared = await client.budgets.set("global", { dailyUsd: 9, allNamespaces: true });
  expect(shared.namespace).toBeFalsy();
  await client.budgets.delete(shared);
  expect(await client.budgets.list()).toEqual([]);
});

test("a policy's tags include the tag that a REST client set separately", async () => {
  const body = { name: "mixed", enabled: false, tag_key: "a", tag_value: "1", tags: { b: "2" } };
  await server.rest.post("approval-policies", body);
  const [policy] = await client.agents.policies();
  expect(policy.tags).toEqual({ a: "1", b: "2" });
  await client.agents.deletePolicy(policy.id);
});

test("a deeply nested job records more paid steps at once than one update may have", async () => {
  const worker = new Worker(client, { shutdownSignals: false });
  worker.handle<number, unknown>("nested", async (depth, { call, map }) => {
    if (depth < 10) return await call("child", "nested", depth + 1);
    const paid = await map("paid", Array(120).fill(0), (_, { step }) =>
      step("ask", ({ usage }) => usage({ costUsd: 0.01 })),
    );
    return paid.length;
  });
  await during(worker, async () => expect(await client.call("nested", 0)).toBe(120));
});
