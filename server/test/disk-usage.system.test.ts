// What the cluster status and the metrics say about the data directory.
import { expect, test } from "vitest";
import { AuthServer, as } from "./auth-server.js";
import { serve } from "./harness.js";
import { allocatedBytes } from "./process.js";

const payload = "x".repeat(100_000);
const near = (bytes: number) => expect.toSatisfy((found: number) => found >= bytes && found < 1.1 * bytes);

test.each(["1", "2"])("the disk usage follows the jobs, and adds up to what du reports (%s shards)", async (shards) => {
  const server = await serve({ "raft-shards": shards });
  const { rest } = server;
  const usage = async (): Promise<Record<string, number>> => (await rest.get("cluster/status")).json.disk_usage;
  const ids: string[] = [];
  for (let i = 0; i < 20; i++) ids.push(await rest.add("mail", { payload }));
  for (let i = 0; i < 5; i++) await rest.post(`ack/${(await rest.take("mail")).job_id}`, {});
  await rest.delete(`jobs/${ids[19]}`);
  expect(await usage()).toMatchObject({
    unfinished_bytes: near(1_400_000),
    finished_bytes: near(500_000),
    reclaimable_bytes: near(100_000),
  });
  const metrics = (await rest.get("metrics")).text;
  expect(metrics).toMatch(/^corvo_disk_usage_bytes\{use="unfinished"\} 14\d{5}$/m);
  expect(metrics).toMatch(/^corvo_queue_disk_bytes\{queue="mail",jobs="finished"\} 50\d{4}$/m);

  await expect
    .poll(async () => {
      await server.advance(10_000);
      const total = Object.values(await usage()).reduce((sum, bytes) => sum + bytes);
      return Math.abs(total / allocatedBytes(server.dir) - 1);
    })
    .toBeLessThan(0.05);
  const { log_bytes, search_index_bytes, reserved_bytes } = await usage();
  expect(Math.min(log_bytes, search_index_bytes, reserved_bytes)).toBeGreaterThan(0);
});

const auth = new AuthServer({ "read-view": "false" });

test("a tenant does not learn how much space the other tenants use", async () => {
  const status = async (key: string) => (await auth.call("GET", "/cluster/status", undefined, as(key))).json;
  expect(await status(await auth.newKey({ name: "ops", role: "admin" }))).toHaveProperty("disk_usage");
  const ofTenant = await status(await auth.newKey({ name: "acme", role: "admin", namespace: "acme" }));
  expect(ofTenant).toHaveProperty("node_id");
  expect(ofTenant).not.toHaveProperty("disk_usage");
});
