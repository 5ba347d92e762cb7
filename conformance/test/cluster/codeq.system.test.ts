import { beforeEach, expect, test } from "vitest";
import { cleanUpFromHere } from "../../../server/test/clean-up.js";
import { Receiver } from "../../../server/test/receiver.js";
import { type ClusterNode, documented, leaderOf, nodesOf, until, voting } from "./nodes.js";

beforeEach(cleanUpFromHere);

const settings = {
  RESULT_WEBHOOK_BASE_BACKOFF_SECONDS: "1",
  RESULT_WEBHOOK_MAX_BACKOFF_SECONDS: "1",
  RESULT_WEBHOOK_MAX_ATTEMPTS: "100",
  WEBHOOK_HMAC_SECRET: "between us",
};

/** Calls the API of codeQ on one node. */
async function codeq(node: ClusterNode, method: string, path: string, body?: unknown) {
  const headers = { Authorization: "Bearer any", "Content-Type": "application/json" };
  const response = await fetch(`${node.url}/v1/codeq/${path}`, { method, headers, body: JSON.stringify(body) });
  const text = await response.text();
  return { status: response.status, json: text === "" ? undefined : JSON.parse(text) };
}

/** Three nodes that have nothing but codeQ's settings for a cluster. */
async function startWithSettingsOfCodeq(): Promise<ClusterNode[]> {
  const nodes = await nodesOf(documented);
  const idOf = (node: ClusterNode): string => `node-${nodes.indexOf(node) + 1}`;
  const peers = new Map(nodes.map((node) => [node, `127.0.0.1${/--raft-bind (\S+)/.exec(node.command)![1]}`]));
  const start = (node: ClusterNode): Promise<void> => {
    node.command = `bin/corvo server --data-dir ${idOf(node)} --webhook-allow-private --read-view=false`;
    return node.start({
      ...settings,
      PORT: String(node.port),
      RAFT_ENABLED: "true",
      RAFT_SELF_ID: idOf(node),
      RAFT_BIND_ADDR: peers.get(node)!,
      RAFT_BOOTSTRAP: String(node === nodes[0]),
      RAFT_PEERS: nodes.map((one) => `${idOf(one)}=${peers.get(one)}`).join(),
      RAFT_PEER_HTTP_ADDRS: nodes.map((one) => `${idOf(one)}=${one.url}`).join(),
    });
  };
  await start(nodes[0]);
  await Promise.all(nodes.slice(1).map(start));
  return nodes;
}

test("codeQ's clients can use any node, and the next leader has the callbacks and artifacts of a killed one", async () => {
  const nodes = await startWithSettingsOfCodeq();
  await voting(nodes);
  const leader = await leaderOf(nodes);
  const [one, other] = nodes.filter((node) => node !== leader);
  const receiver = await new Receiver().start();
  receiver.behave = () => 503;

  const claim = codeq(one, "POST", "tasks/claim", { commands: ["Move"], waitSeconds: 20 });
  const task = { command: "Move", payload: { n: 1 }, webhook: receiver.url, idempotencyKey: "k" };
  const added = await Promise.all([one, other].map((node) => codeq(node, "POST", "tasks", task)));
  expect(added.map(({ status }) => status)).toEqual([202, 202]);
  const { id } = added[0].json;
  expect([added[1].json.id, (await claim).json.id]).toEqual([id, id]);
  const artifacts = [{ name: "a.txt", contentBase64: btoa("hello"), contentType: "text/plain" }];
  const result = { status: "COMPLETED", result: { ok: true }, artifacts };
  const ended = await codeq(other, "POST", `tasks/${id}/result`, result);
  expect(ended.status).toBe(200);

  await receiver.until((received) => received.length > 0);
  await leader.kill();
  receiver.behave = () => 200;
  const told = await receiver.until((received) => received.some(({ status }) => status === 200));
  expect(told.at(-1)?.json).toMatchObject({ taskId: id, eventType: "Move", status: "COMPLETED", result: { ok: true } });
  const stored = (await codeq(one, "GET", `tasks/${id}/result`)).json.result;
  expect(stored.result).toEqual({ ok: true });
  const file = await fetch(stored.artifacts[0].url);
  expect([file.headers.get("content-type"), await file.text()]).toEqual(["text/plain", "hello"]);
  await receiver.stop();
});

/** Producers and workers that remember what was acknowledged. Half of the tasks stay in the queue. */
class Load {
  readonly added: string[] = [];
  readonly completed = new Set<string>();
  over = false;

  async run(node: ClusterNode): Promise<void> {
    const post = (path: string, body: object) => codeq(node, "POST", path, body).catch(() => undefined);
    for (let turn = 0; !this.over; turn++) {
      const added = await post("tasks", { command: "load", payload: turn, maxAttempts: 1000 });
      if (added === undefined) return; // this node was killed
      if (added.status === 202) this.added.push(added.json.id);
      if (turn % 2 === 0) await this.work(node).catch(() => {});
    }
  }

  async work(node: ClusterNode): Promise<void> {
    const { status, json } = await codeq(node, "POST", "tasks/claim", { commands: ["load"], leaseSeconds: 3 });
    if (status !== 200) return;
    const ended = await codeq(node, "POST", `tasks/${json.id}/result`, { status: "COMPLETED", result: {} });
    if (ended.status === 200) this.completed.add(json.id);
  }
}

test("a leader that is killed under load loses no task, no result and no lease", { tags: ["proof"] }, async () => {
  const nodes = await nodesOf(documented);
  const backoff = { BACKOFF_POLICY: "fixed", BACKOFF_BASE_SECONDS: "1" };
  await nodes[0].start(backoff);
  await Promise.all(nodes.slice(1).map((node) => node.start(backoff)));
  await voting(nodes);
  const load = new Load();
  const running = [...nodes, ...nodes, ...nodes].map((node) => load.run(node));
  await until(async () => load.completed.size >= 30);
  const leader = await leaderOf(nodes);
  const [one] = nodes.filter((node) => node !== leader);
  const claim = async (command: string, leaseSeconds: number) =>
    (await codeq(one, "POST", "tasks/claim", { commands: [command], leaseSeconds, waitSeconds: 20 })).json;
  for (const command of ["kept", "left"]) await codeq(one, "POST", "tasks", { command, payload: 1 });
  const [kept, left] = [await claim("kept", 3600), await claim("left", 2)];
  await leader.kill();
  const before = load.added.length;
  await until(async () => load.added.length >= before + 30);
  load.over = true;
  await Promise.all(running);

  const statusesOf = async (ids: Iterable<string>) =>
    new Set(await Promise.all([...ids].map(async (id) => (await codeq(one, "GET", `tasks/${id}`)).json.status)));
  expect(await statusesOf(load.completed)).toEqual(new Set(["COMPLETED"]));
  await until(async () => {
    const { ready, delayed, inProgress } = (await codeq(one, "GET", "admin/queues/load")).json;
    await Promise.all(Array.from({ length: Math.min(ready, 20) }, () => load.work(one)));
    return ready + delayed + inProgress === 0;
  });
  expect(await statusesOf(load.added)).toEqual(new Set(["COMPLETED"]));
  expect((await codeq(one, "POST", `tasks/${kept.id}/heartbeat`, {})).json).toEqual({ ok: true });
  expect(await until(() => claim("left", 60))).toMatchObject({ id: left.id, attempts: 2 });
});
