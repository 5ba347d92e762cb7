// What operators do with a cluster of three real nodes. Starting nodes is expensive, so the tests share one cluster.
// Each test finds it with three healthy voters, and the last one takes it apart.
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { rmSync } from "node:fs";
import { type ClientHttp2Session, connect } from "node:http2";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { beforeAll, beforeEach, expect, test } from "vitest";
import { scaled } from "../../../tools/scale.js";
import { corvo } from "../kill/aimed.js";
import { dataDirOf } from "./faults.js";
import {
  type ClusterNode,
  documentedWithoutSearch,
  freePort,
  leaderOf,
  settled,
  threeVoters,
  until,
  voting,
} from "./nodes.js";

let nodes: ClusterNode[];

beforeAll(async () => {
  const key = randomBytes(32).toString("hex");
  nodes = await threeVoters(
    undefined,
    documentedWithoutSearch.map((command) => `${command} --cluster-key ${key}`),
  );
});

beforeEach(async () => {
  await Promise.all(nodes.filter((node) => node.process.gone).map((node) => node.start()));
  await voting(nodes);
});

/** The tests share their nodes, whose logs therefore also report the faults that other tests have given their peers. */
const isOwnError = (line: string): boolean =>
  line.includes("level=ERROR") && !/condition=node_(unreachable|damaged) /.test(line);

test("forming the cluster has logged no warning", () => {
  // On an overloaded machine, nodes and disks really do stall, and the log is right to say so.
  const ofStalls =
    /is unreachable|cannot reach a leader|lagging behind|disk is not responding|node is unhealthy|cannot join/;
  const warnings = nodes.flatMap(({ process }) => process.lines).filter((line) => /level=(WARN|ERROR)/.test(line));
  expect(warnings.filter((line) => !ofStalls.test(line))).toEqual([]);
});

test("the audit log has a transfer, although the node that served it does not lead afterwards", async () => {
  const leader = await leaderOf(nodes);
  expect((await leader.rest.post("cluster/transfer")).status).toBe(200);
  await expect
    .poll(async () => JSON.stringify((await leader.rest.get("audit-logs")).json))
    .toContain("cluster/transfer");
  expect(leader.process.lines.filter(isOwnError)).toEqual([]);
});

test("while leadership moves, each node answers every call, without request IDs", async () => {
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
  for (let i = 0; i < scaled(3, 12); i++) {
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
});

/** Resolves when the request is sent. */
async function send(session: ClientHttp2Session, path: string, body?: object) {
  const headers = { ":method": body ? "POST" : "GET", ":path": `/api/v1/${path}`, "content-type": "application/json" };
  const stream = session.request(headers, { endStream: false });
  const answer = Promise.all([once(stream, "response"), text(stream)]).then(([[head], received]) => ({
    status: head[":status"] as number,
    isStale: head["corvo-stale"] === "true",
    text: received,
  }));
  await new Promise<void>((resolve) => stream.end(body ? JSON.stringify(body) : "", resolve));
  return { answer };
}

test("a leader that was paused and replaced answers nothing from its old state, unless it says so", async () => {
  const paused = await leaderOf(nodes);
  const session = connect(paused.url);
  await (await send(session, "queues")).answer;
  paused.process.child.kill("SIGSTOP");
  // The connection has data before those with the other nodes, so the process reads it first when it goes on.
  const calls = [await send(session, "cluster/status")];
  const next = await leaderOf(nodes.filter((node) => node !== paused));
  const id = await next.rest.add("new");
  calls.push(
    await send(session, `jobs/${id}`),
    await send(session, `jobs/${id}/cancel`, { validate_only: true }),
    await send(session, "fetch/batch", { queues: ["new"], worker_id: "w", count: 1 }),
  );
  paused.process.child.kill("SIGCONT");
  const [, read, check, fetched] = await Promise.all(calls.map(({ answer }) => answer));
  session.close();
  expect.soft(read.status === 200 || read.isStale, read.text).toBe(true);
  expect.soft(check.status, check.text).toBe(200);
  expect.soft(fetched.text).toContain(id);
});

test("a leader that gets SIGTERM hands over, and tells the others when it returns with another Raft port", async () => {
  const moved = await leaderOf(nodes);
  expect(await moved.process.signal("SIGTERM")).toBe(0);
  expect(moved.process.lines.join("\n")).toMatch(/"transferred leadership to another node" leader=node-\d/);
  const leader = await leaderOf(nodes.filter((node) => node !== moved));
  const port = await freePort();
  moved.command = moved.command.replace(/--raft-bind :\d+/, `--raft-bind :${port}`);
  await moved.start();
  await until(async () => (await leader.status())?.nodes.some(({ address }) => address.endsWith(`:${port}`)));
  await voting(nodes);
  expect((await moved.rest.post("enqueue", { queue: "q" })).status).toBe(201);
});

test("a bulk operation goes on at a node that has led before, when the one that began it is lost", async () => {
  const [first, second] = nodes;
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
});

test("the first node joins again with --bootstrap after it has lost its data", async () => {
  const [first, ...others] = nodes;
  const id = await first.rest.add("before-the-loss");
  await first.kill();
  const leader = await leaderOf(others);
  rmSync(dataDirOf(first), { recursive: true });
  await first.start();
  expect(first.process.lines.join("\n")).toContain("rejoining its former cluster");
  await voting(nodes);
  await settled(nodes);
  expect((await leader.status())?.nodes).toHaveLength(3);
  expect((await first.rest.get(`jobs/${id}`)).status).toBe(200);
});

test("operators move leadership and remove a node, which stops and can join again without its data", async () => {
  const [first, second, third] = nodes;
  const run = (...args: string[]) => corvo(["cluster", ...args, "--server", second.process.url]);
  const elections = async () =>
    Number(/^corvo_cluster_elections_total (\d+)$/m.exec((await first.rest.get("metrics")).text)?.[1]);
  // A busy machine may have caused an election.
  await first.rest.post("cluster/transfer", { node_id: "node-1" });
  const before = await elections();
  expect(await run("transfer", "node-2")).toMatchObject({ code: 0, out: "Node node-2 leads\n", err: "" });
  expect(await elections()).toBeGreaterThan(before);
  expect((await first.rest.post("admin/restore", "CORVOSEG")).status).toBe(409);

  expect(await run("remove", "node-3")).toMatchObject({ code: 0, out: "Node node-3 removed\n" });
  expect(await third.process.exit).toBe(1);
  const errors = third.process.lines.filter(isOwnError);
  expect(errors).toEqual([expect.stringContaining("move the data directory aside, and start this node with --join")]);
  await expect(third.start()).rejects.toThrow("removed from its cluster");
  rmSync(join(third.folder, "data/node-3"), { recursive: true });
  await third.start();
  const { code, out } = await run("status", "--wait", "--voters", "3", "-o", "name");
  expect([code, out.trimEnd().split("\n").sort()]).toEqual([0, ["node-1", "node-2", "node-3"]]);
});

test("one node that is left becomes a new cluster with all jobs, and others join it", async () => {
  const [, second, third] = nodes;
  const ids = await Promise.all(Array.from({ length: 20 }, () => second.rest.add("kept")));
  const { job_id } = await second.rest.take("kept");
  expect((await second.rest.post(`ack/${job_id}`, {})).status).toBe(200);
  await settled(nodes);
  const queues: Record<string, number>[] = (await second.rest.get("queues")).json;
  const count = (...states: string[]): number =>
    queues.flatMap((queue) => states.map((state) => queue[state])).reduce((sum, jobs) => sum + jobs);
  const [live, finished] = [count("pending", "active", "retrying"), count("completed", "cancelled")];
  for (const node of nodes) await node.kill();
  const dataDir = join(second.folder, "data/node-2");
  const looked = await corvo(["cluster", "recover", "--data-dir", dataDir, "--examine"]);
  expect(looked.out).toMatch(
    new RegExp(`^term \\d+, index \\d+: ${live} live and ${finished} finished jobs in ${queues.length} queues\n$`),
  );
  expect(await corvo(["cluster", "recover", "--data-dir", dataDir, "--yes"])).toMatchObject({ code: 0 });

  await second.start();
  for (const id of ids) expect((await second.rest.get(`jobs/${id}`)).status).toBe(200);
  rmSync(join(second.folder, "data/node-3"), { recursive: true });
  third.command = third.command.replace(/--join \S+/, `--join ${second.process.url}`);
  await third.start();
  await until(async () => (await second.status())?.nodes.length === 2);
  await settled([second, third]);
});
