import { beforeEach, expect, test } from "vitest";
import { cleanUpFromHere } from "../../../server/test/clean-up.js";
import { documented, leaderOf, nodesOf, threeVoters, until } from "./nodes.js";

beforeEach(cleanUpFromHere);

const transfers = 6;

test("while leadership moves, each node answers every call, without request IDs", async () => {
  const nodes = await nodesOf(documented);
  await nodes[0].start();
  await Promise.all(nodes.slice(1).map((node) => node.start()));
  await until(async () => {
    const status = await nodes[0].status();
    return status?.nodes.length === 3 && status.nodes.every(({ voter }) => voter);
  });
  const answers: string[] = [];
  let isOver = false;
  const calls = [...nodes, ...nodes].map(async ({ rest }, lane) => {
    while (!isOver) {
      const made = await rest.post("enqueue", { queue: `q${lane}` });
      const read = await rest.get("queues");
      answers.push(`${made.status} ${made.json?.reason ?? ""} ${read.status}`);
    }
  });
  const leaders: string[] = [];
  for (let i = 0; i < transfers; i++) {
    const before = answers.length;
    await until(async () => answers.length > before + 30);
    const leader = await leaderOf(nodes);
    leaders.push(leader.command);
    expect((await leader.rest.post("cluster/transfer")).status).toBe(200);
  }
  isOver = true;
  await Promise.all(calls);
  expect(new Set(leaders).size).toBeGreaterThan(1);
  expect(answers.filter((answer) => answer !== "201  200")).toEqual([]);
}, 300_000);

test("a bulk operation goes on at a node that has led before, when the one that began it is lost", async () => {
  const [first, second] = await threeVoters();
  const leads = async (name: string) =>
    expect((await second.rest.post("cluster/transfer", { node_id: name })).json.leader_id).toBe(name);
  await leads("node-2");
  await leads("node-1");
  const job_ids = await Promise.all(Array.from({ length: 20 }, () => second.rest.add("cancelled")));
  const { json } = await first.rest.post("jobs/bulk", { action: "cancel", job_ids, spread_ms: 4000 });
  await leads("node-2");
  await first.kill();
  const task = async () => (await second.rest.get(`bulk/${json.bulk_operation_id}`)).json;
  await until(async () => (await task()).status === "completed");
  expect((await task()).affected).toBe(20);
}, 120_000);

test("the audit log has a transfer, although the node that served it does not lead afterwards", async () => {
  const leader = await leaderOf(await threeVoters());
  expect((await leader.rest.post("cluster/transfer")).status).toBe(200);
  await expect
    .poll(async () => JSON.stringify((await leader.rest.get("audit-logs")).json))
    .toContain("cluster/transfer");
  expect(leader.process.lines.filter((line) => line.includes("level=ERROR"))).toEqual([]);
});
