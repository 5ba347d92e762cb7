import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { shardOfQueue, systemClock } from "@corvo/protocol";
import { beforeAll, expect, test } from "vitest";
import { freePort } from "../../packages/bench/src/free-port.js";
import { proving } from "../../tools/scale.js";
import { restoreDirectory } from "../src/index.js";
import { Reader } from "./event-reader.js";
import { serve, serveInRealTime, type TestServer, temporaryDirectory } from "./harness.js";
import { Stream } from "./lifecycle-stream.js";
import { type OneAndFour, oneAndFour } from "./one-and-four.js";
import { runningClock } from "./running-clock.js";
import { keyRows } from "./shard-key-rows.js";
import { linkRows, relationRows } from "./shard-link-rows.js";
import { moreRows } from "./shard-more-rows.js";
import { everyRow, hour, queues } from "./shard-rows.js";

/** Only the proof searches, and compares the nodes with a single server in real time. */
const flags = {
  "idle-fetch-sleep": "20ms",
  "stream-max-fps": "0",
  "webhook-allow-private": "true",
  "read-view": String(proving),
};
const clock = proving ? systemClock : runningClock(2);

async function node(name: string, member?: TestServer): Promise<TestServer> {
  const bind = `127.0.0.1:${await freePort(4)}`;
  const own = { "raft-shards": "4", "node-id": name, "raft-bind": bind, ...(member && { join: member.url }) };
  return serve({ ...flags, ...own }, undefined, { clock });
}

/** How many shards each of these nodes leads. */
async function led(nodes: readonly TestServer[]): Promise<number[]> {
  const groups = await Promise.all(nodes.map(async ({ rest }) => (await rest.get("cluster/status")).json.groups));
  return groups.map((all) => all.filter(({ state }: { state: string }) => state === "Leader").length);
}

/** A queue for each shard, in their order. */
function inEachShard(prefix: string): string[] {
  const names = Array.from({ length: 10 }, (_, n) => `${prefix}-${n}`);
  return [0, 1, 2, 3].map((shard) => names.find((name) => shardOfQueue(Buffer.from(name), 4) === shard)!);
}

const shardsAt = async ({ rest }: TestServer): Promise<{ leader_id: string; events_per_second: number }[]> =>
  (await rest.get("cluster/status")).json.groups;
const leaders = async (): Promise<string[]> => (await shardsAt(nodes[0])).map(({ leader_id }) => leader_id);

let nodes: TestServer[];
let pair: OneAndFour;
const early: string[] = [];
beforeAll(async () => {
  const first = await node("a");
  for (const queue of queues) early.push(await first.rest.add(`early-${queue}`));
  nodes = [first, await node("b", first), await node("c", first)];
  if (proving) pair = await oneAndFour(flags, serveInRealTime, nodes[0]);
});

test("the nodes share the leadership, and each answers for all shards", async () => {
  // Nothing moves after this while the load is small. The node that answers calls leads only the first shard.
  await expect.poll(async () => (await led(nodes)).sort().join(), { timeout: 90_000 }).toBe("1,1,2");
  await expect.poll(async () => (await leaders()).lastIndexOf((await leaders())[0])).toBe(0);
  for (const [shard, leader] of (await leaders()).entries())
    for (const [i, name] of ["a", "b", "c"].entries())
      await expect
        .poll(async () => (await nodes[i].rest.get("metrics")).text)
        .toContain(`corvo_shard_is_leader{shard="${shard}"} ${Number(name === leader)}`);
  for (const [n, id] of early.entries()) expect((await nodes[n % 3].rest.job(id)).queue).toBe(`early-${queues[n]}`);
  for (const { rest } of nodes)
    for (const queue of queues.map((name) => `any-${name}`)) {
      const id = await rest.add(queue);
      expect((await rest.take(queue, hour)).job_id).toBe(id);
      expect((await rest.post(`ack/${id}`)).status).toBe(200);
      expect((await rest.job(id)).state).toBe("completed");
    }
});

if (proving) for (const rows of [everyRow, relationRows, moreRows, linkRows, keyRows]) rows(() => pair);

test.runIf(proving)("requests that are repeated after their jobs have moved get their first responses", async () => {
  await pair.same(async ({ rest, rpc }) => {
    const [from, between, to] = inEachShard("repeated");
    const ids = [await rest.add(from), await rest.add(from), await rest.add(from)];
    for (const queue of [between, to, between])
      for (const id of ids) await rest.post(`jobs/${id}/move`, { queue, request_id: `${id} to ${queue}` });
    for (const id of ids) expect((await rest.job(id)).queue).toBe(to);
    await rest.add(from);
    const [one, ofBatch, ofFrame, unmoved] = (await rpc.worker.fetchBatch({ queues: [to, from], count: 4 })).jobs;
    const stream = new Stream(rpc.worker);
    const complete = async () => [
      await rpc.worker.ack({ jobId: one.jobId, requestId: "moved" }),
      await rpc.worker.ackBatch({
        items: [{ jobId: ofBatch.jobId }, { jobId: unmoved.jobId }],
        requestId: "moved too",
      }),
      await stream.ask({ requestId: 1n, acks: [{ jobId: ofFrame.jobId }], retryId: "also moved" }),
    ];
    const first = await complete();
    expect(await complete()).toEqual(first);
    stream.end();
    return first;
  });
});

test.runIf(proving)(
  "a fetch that several shards wake at once takes one job, and costs the others no attempt",
  async () => {
    await pair.same(async ({ rest }) => {
      const names = inEachShard("at-once");
      const fetch = () => rest.post("fetch", { queues: names, timeout: hour });
      const waiting = fetch();
      await expect.poll(async () => (await rest.get("metrics")).text).toContain("corvo_fetch_waiters 1");
      await rest.post("enqueue/batch", { jobs: names.map((queue) => ({ queue })) });
      const got = [await waiting, await fetch(), await fetch(), await fetch()].map(({ json }) => json);
      expect(got.map(({ queue }) => queue).sort()).toEqual(names.toSorted());
      expect(got.map(({ attempt }) => attempt)).toEqual([1, 1, 1, 1]);
    });
  },
);

test("the leader of each shard runs its schedules", async () => {
  const { rest } = nodes[0];
  const names = inEachShard("timed");
  for (const name of names) await rest.post("schedules", { name, cron: "@every 1s", job: { queue: name } });
  for (const name of names) {
    await rest.post(`ack/${(await rest.take(name, hour)).job_id}`);
    expect((await rest.delete(`schedules/${name}`)).status).toBeLessThan(300);
  }
});

test.runIf(proving)("a budget of a queue stops that queue alone", async () => {
  await pair.same(async ({ rest }) => {
    const [, limited, free] = inEachShard("spending");
    await rest.post("budgets", { scope: "queue", target: limited, daily_usd: 1, on_exceed: "reject" });
    const seen: unknown[] = [];
    for (const queue of [free, limited]) {
      for (const _ of [1, 2]) await rest.add(queue);
      await rest.post(`ack/${(await rest.take(queue, hour)).job_id}`, { usage: { cost_usd: 1 } });
      seen.push((await rest.post("fetch", { queues: [queue], timeout: hour })).status);
    }
    await rest.delete(`budgets/queue/${limited}`);
    expect(seen).toEqual([200, 429]);
  });
});

test.runIf(proving)("a backup from a follower has all shards, and a chain goes on after its restore", async () => {
  const steps = inEachShard("saved").map((queue) => ({ queue }));
  await nodes[0].rest.add(steps[0].queue, { chain: { steps } });
  await nodes[0].rest.post(`ack/${(await nodes[0].rest.take(steps[0].queue, hour)).job_id}`);
  const dir = temporaryDirectory();
  const backup = await fetch(`${nodes[2].url}/api/v1/admin/backup?format=archive`);
  writeFileSync(join(dir, "backup"), Buffer.from(await backup.arrayBuffer()));
  await restoreDirectory(join(dir, "backup"), join(dir, "data"));
  const { rest, stop } = await serve({ "raft-shards": "4" }, join(dir, "data"));
  for (const id of early) expect((await rest.job(id)).state).toBe("pending");
  for (const { queue } of steps.slice(1)) await rest.post(`ack/${(await rest.take(queue, hour)).job_id}`);
  const counts: { name: string; enqueued: number }[] = (await rest.get("queues")).json;
  expect(counts.filter(({ name }) => name.startsWith("saved-")).map(({ enqueued }) => enqueued)).toEqual([1, 1, 1, 1]);
  await stop();
});

test.runIf(proving)("two busy shards of one node get different leaders, and no call fails meanwhile", async () => {
  const before = await leaders();
  const busy = [1, 2, 3].filter((shard) => before.filter((leader) => leader === before[shard]).length > 1);
  expect(busy).toHaveLength(2);
  const names = inEachShard("busy");
  let haveParted = false;
  // Without request IDs, so a call with an unknown outcome would fail.
  const work = async (shard: number): Promise<void> => {
    const { worker } = nodes[0].rpc;
    while (!haveParted) {
      await worker.enqueueBatch({ jobs: Array(100).fill({ queue: names[shard] }) });
      const { jobs } = await worker.fetchBatch({ queues: [names[shard]], count: 100, leaseDuration: hour });
      expect((await worker.ackBatch({ items: jobs.map(({ jobId }) => ({ jobId })) })).acked).toBe(100);
      const now = await leaders();
      haveParted ||= !now.includes("") && now[busy[0]] !== now[busy[1]];
    }
  };
  await Promise.all(busy.map(work));
  expect((await leaders())[0]).toBe(before[0]);
  for (const node of nodes) {
    const loads = (await shardsAt(node)).map(({ events_per_second }) => events_per_second);
    for (const shard of busy) expect(loads[shard]).toBeGreaterThan(loads[0]);
    expect((await node.rest.get("metrics")).text).toMatch(RegExp(`shard_events_per_second{shard="${busy[0]}"} [1-9]`));
  }
});

test("two nodes go on with all shards and with a reader of events when the third has stopped", async () => {
  const reader = await new Reader(`${nodes[0].url}/api/v1/events?from=now&types=enqueued`).open();
  // At once, so that the nodes can apply them in different orders.
  const watched = [1, 2, 3, 4].flatMap(() => inEachShard("resumed").map((queue) => nodes[0].rest.add(queue)));
  const unread = new Set(await Promise.all(watched));
  const read = (await reader.until((events) => events.length >= unread.size)).slice(0, 6);
  reader.close();
  for (const { data } of read) unread.delete(data.job_id);
  const ids = await Promise.all(queues.map((queue) => nodes[0].rest.add(`kept-${queue}`, { idempotency_key: queue })));
  await nodes[0].stop();
  const left = nodes.slice(1);
  await expect.poll(async () => (await led(left)).reduce((a, b) => a + b)).toBe(4);
  for (const [n, queue] of queues.entries())
    expect((await left[n % 2].rest.take(`kept-${queue}`, hour)).job_id).toBe(ids[n]);
  for (const [n, idempotency_key] of queues.entries())
    expect((await left[n % 2].rest.post("enqueue", { queue: "again", idempotency_key })).json.job_id).toBe(ids[n]);
  for (const { url, rest } of left) {
    const next = await new Reader(`${url}/api/v1/events?types=enqueued`, { "last-event-id": read[5].id }).open();
    const later = await rest.add("resumed");
    const events = await next.until((all) => all.some(({ data }) => data.job_id === later));
    next.close();
    expect(events.map(({ data }) => data.job_id)).toEqual(expect.arrayContaining([...unread]));
    expect(events.every(({ id }, i) => i === 0 || Number(id) > Number(events[i - 1].id))).toBe(true);
  }
  const removed = await left[0].rest.call("DELETE", "cluster/nodes/a");
  expect(removed.status).toBe(200);
  const names = async () => (await left[0].rest.get("cluster/status")).json.nodes.map(({ id }: { id: string }) => id);
  await expect.poll(names).toEqual(["b", "c"]);
  for (const queue of queues) expect(await left[1].rest.add(`after-${queue}`)).toMatch(/^job_/);
});

// The last test, because from the first key on, every call needs one.
test("namespaces, roles and keys hold in all shards and on all nodes at once", async () => {
  const [one, other] = nodes.slice(1).map(({ rest }) => rest);
  const admin = { "x-api-key": (await one.post("auth/keys", { name: "admin", role: "admin" })).json.api_key };
  const done = async (path: string, body: object) => {
    const { status, json, text } = await one.post(path, body, admin);
    expect(status, text).toBeLessThan(300);
    return json;
  };
  await done("namespaces", { name: "acme" });
  await done("auth/roles", { name: "adder", permissions: [{ resource: "*", actions: ["*"] }] });
  const key = await done("auth/keys", { name: "reader", role: "readonly", namespace: "acme" });
  const names = inEachShard("acme::keyed");
  const statuses = () =>
    Promise.all(
      names.map(async (queue) => (await other.post("enqueue", { queue }, { "x-api-key": key.api_key })).status),
    );
  expect(await statuses()).toEqual([403, 403, 403, 403]);
  await done(`auth/keys/${key.key_hash}/roles`, { role: "adder" });
  expect(await statuses()).toEqual([201, 201, 201, 201]);
  expect((await one.call("DELETE", "auth/keys", { key_hash: key.key_hash }, admin)).status).toBeLessThan(300);
  expect(await statuses()).toEqual([401, 401, 401, 401]);
});
