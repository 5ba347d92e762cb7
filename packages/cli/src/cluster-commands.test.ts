import { expect, test } from "vitest";
import { fakeCli } from "./testing/fake-cli.js";

const { server, corvo } = fakeCli();

test("cluster status says which node leads which shard, and which shard has no leader", async () => {
  const nodes = ["a", "b"].map((id) => ({ id, address: `${id}:9000`, voter: true }));
  const groups = ["a", "b", "a", ""].map((leader_id, shard) => ({ shard, leader_id }));
  server.on("GET /api/v1/cluster/status", 200, { state: "Leader", leader_id: "a", nodes, groups });
  const { out } = await corvo("cluster status");
  expect(out).toContain("shard 3 has no leader\n");
  expect(out).toMatch(/^a +- +yes +yes +0, 2 /m);
  expect(out).toMatch(/^b +- +yes +yes +1 /m);
  server.on("GET /api/v1/cluster/status", 200, { state: "Leader", leader_id: "a", nodes });
  expect((await corvo("cluster status")).out).not.toContain("SHARDS");
});
