import { afterAll, beforeAll, expect, test } from "vitest";
import { serveInRealTime, type TestServer } from "../../../../server/test/harness.js";
import { type CorvoClient, connect } from "../index.js";

let server: TestServer;
let admin: CorvoClient;
let rootKey: string;
beforeAll(async () => {
  server = await serveInRealTime();
  const open = connect({ url: server.url });
  expect((await open.access.whoAmI()).open).toBe(true);
  const { key } = await open.access.createKey("root", { role: "admin" });
  open.close();
  rootKey = key;
  admin = connect({ url: server.url, apiKey: key });
});
afterAll(async () => {
  admin.close();
  await server.stop();
});

test("a caller can ask which methods it may call", async () => {
  const { key } = await admin.access.createKey("mailer", { role: "worker" });
  await using mailer = connect({ url: server.url, apiKey: key });
  const { may } = await mailer.access.whoAmI();
  expect([may("WorkerService/Enqueue"), may("JobService/CancelJob")]).toEqual([true, false]);
});

test("a namespace that does not exist is an error, and is not made by a slip", async () => {
  const nope = connect({ url: server.url, apiKey: rootKey, namespace: "nope" });
  const missing = {
    code: "not_found",
    message: expect.stringContaining('namespace "nope" not found'),
    field: "namespace",
  };
  await expect(nope.enqueue("work", {})).rejects.toMatchObject(missing);
  await expect(nope.queues()).rejects.toMatchObject(missing);
  await expect(admin.access.createKey("k", { namespace: "nope" })).rejects.toMatchObject(missing);
  expect(await admin.access.namespaces()).toMatchObject([{ name: "default", shard: undefined, leaderId: "" }]);
  await nope.access.createNamespace("nope");
  expect(await nope.queues()).toEqual([]);
  await nope.access.deleteNamespace("nope");
  nope.close();
});

test("namespaces do not see each other", async () => {
  await admin.access.createNamespace("acme");
  await admin.access.setRateLimits("acme", { writeRps: 500, writeBurst: 500 });
  expect(await admin.access.rateLimits("acme")).toEqual({ usingDefaults: false, writeRps: 500, writeBurst: 500 });
  await admin.access.setRateLimits("acme", {});
  expect(await admin.access.rateLimits("acme")).toEqual({ usingDefaults: true });
  const { key } = await admin.access.createKey("acme", { role: "operator", namespace: "acme" });
  const acme = connect({ url: server.url, apiKey: key });
  const { id } = await acme.enqueue("work", { n: 1 });
  expect((await acme.job(id))?.queue).toBe("work");
  expect((await admin.job(id))?.queue).toBe("acme::work");
  const inside = connect({ url: server.url, apiKey: rootKey, namespace: "acme" });
  expect((await inside.job(id))?.queue).toBe("work");
  inside.close();
  expect(await admin.access.namespaces()).toMatchObject([{ name: "acme" }, { name: "default" }]);
  expect(await acme.access.namespaces()).toMatchObject([{ name: "acme" }]);
  await admin.access.deleteNamespace("acme");
  acme.close();
});
