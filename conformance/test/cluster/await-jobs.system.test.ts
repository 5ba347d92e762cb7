// Callers wait for results while the nodes of a real cluster fail.
import { connect, Worker } from "@corvo/sdk";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { type ClusterNode, documentedWithoutSearch, leaderOf, threeVoters, until, voting } from "./nodes.js";

let nodes: ClusterNode[];
beforeAll(async () => {
  nodes = await threeVoters(undefined, documentedWithoutSearch);
});

const whenAwaited = (node: ClusterNode, count: number) =>
  until(async () => (await (await fetch(`${node.url}/metrics`)).text()).includes(`\ncorvo_awaited_jobs ${count}\n`));

const post = (node: ClusterNode, path: string, body: object) =>
  fetch(`${node.url}/api/v1/${path}`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(body),
  });

async function addJob(node: ClusterNode): Promise<string> {
  return ((await (await post(node, "enqueue", { queue: "idle" })).json()) as { job_id: string }).job_id;
}

test("10,000 callers get their results although the leader is killed while they wait", async () => {
  const leader = await leaderOf(nodes);
  const followers = nodes.filter((node) => node !== leader);
  // Half of the callers reach the leader through a follower.
  const clients = [
    connect({ url: [leader, ...followers].map(({ url }) => url) }),
    connect({ url: followers[0].url, followLeader: false }),
  ];
  onTestFinished(() => {
    for (const client of clients) client.close();
  });
  const numbers = Array.from({ length: 10_000 }, (_, n) => n);
  const results = Promise.all(numbers.map((n) => clients[n % 2].call("double", n)));
  await whenAwaited(leader, numbers.length);

  let killed: Promise<unknown> | undefined;
  const worker = new Worker(clients[1], { shutdownSignals: false, concurrency: 500 });
  worker.handle<number, number>("double", (n) => {
    if (n >= 3_000) killed ??= leader.kill();
    return 2 * n;
  });
  const running = worker.run();
  expect(await results).toEqual(numbers.map((n) => 2 * n));
  worker.stop();
  await Promise.all([running, killed]);
  await leader.start();
  await voting(nodes);
});

test("a follower that stops sends its waiting callers away, and a leader that steps down does too", async () => {
  const leader = await leaderOf(nodes);
  const [follower, last] = nodes.filter((node) => node !== leader);
  const request = { job_ids: [await addJob(leader)], timeout_ms: 60_000 };
  const [forwarded, direct] = [follower, leader].map((node) => post(node, "jobs/await", request));
  await whenAwaited(leader, 2);
  await follower.process.signal("SIGTERM");
  expect(await (await forwarded).json()).toMatchObject({ reason: "SHUTTING_DOWN" });

  await last.kill();
  expect(await (await direct).json()).toEqual({ jobs: [], errors: [] });

  // A node without a leader still serves ordinary reads, but it cannot know that a job does not exist.
  const unknown = "job_18a2b3c4d5e6f7080000000001";
  const waiting = post(leader, "jobs/await", { job_ids: [unknown] });
  expect((await fetch(`${leader.url}/api/v1/jobs/${unknown}`)).headers.get("corvo-stale")).toBe("true");
  await last.start();
  expect((await waiting).headers.get("corvo-stale")).toBeNull();
});
