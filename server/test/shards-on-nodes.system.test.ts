// Three nodes with four shards, and a namespace in each shard. The tests share the cluster, and leave it healthy.

import { once } from "node:events";
import { rmSync, statSync } from "node:fs";
import { request } from "node:http";
import { join } from "node:path";
import { Code } from "@connectrpc/connect";
import { sleep } from "@corvo/protocol";
import { afterEach, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { until } from "../../conformance/test/cluster/nodes.js";
import { freePort } from "../../packages/bench/src/free-port.js";
import { admin, as } from "./auth-server.js";
import { awsClient, outcomeOf, roundTrip, sqsKey } from "./aws-client.js";
import { CodeqClient, staticToken } from "./codeq-server.js";
import { Reader } from "./event-reader.js";
import { serve, type TestServer, temporaryDirectory } from "./harness.js";
import { Stream } from "./lifecycle-stream.js";
import { Partitions } from "./partitions.js";
import { Receiver } from "./receiver.js";
import { runningClock } from "./running-clock.js";
import { adminIn, complete, completeOverCodeqStreams, fourShards, placement, shardsOf, within } from "./sharded.js";
import { withoutSearch } from "./small-files.js";

const names = ["a", "b", "c"];
/** The namespace of each shard. */
const namespaces = ["default", "acme", "beta", "gamma"];
/** codeQ's producers have tokens from the settings. Its workers have none, so they use keys. */
const env = {
  PRODUCER_AUTH_PROVIDER: "multi",
  PRODUCER_AUTH_CONFIG: JSON.stringify({
    providers: namespaces.map((tid) => staticToken(`producer-of-${tid}`, tid === "default" ? {} : { raw: { tid } })),
  }),
};
const clock = runningClock(2);
const partitions = new Partitions();

const places: { flags: Record<string, string>; dir: string; peerPort: number }[] = [];
const nodes: TestServer[] = [];

async function start(node: number): Promise<void> {
  nodes[node] = await serve(places[node].flags, places[node].dir, { clock, env });
}

beforeAll(async () => {
  for (const [node, name] of names.entries()) {
    const peerPort = await freePort(4);
    const flags = {
      ...fourShards,
      ...withoutSearch,
      "webhook-allow-private": "true",
      "node-id": name,
      bind: `127.0.0.1:${await freePort()}`,
      "raft-bind": `127.0.0.1:${peerPort}`,
      ...(node > 0 && { join: nodes[0].url }),
    };
    places.push({ flags, dir: temporaryDirectory(), peerPort });
    await start(node);
  }
  for (const name of namespaces.slice(1)) await nodes[0].rest.post("namespaces", { name }, admin);
});
afterEach(() => partitions.heal());

const peerAddress = (node: number, shard: number): string => `127.0.0.1:${places[node].peerPort + shard}`;

/** Returns the index of each shard's leader as a node sees it, or -1 if it knows none. */
const leadersAt = async (node: number): Promise<number[]> =>
  (await shardsOf(nodes[node])).map(({ leader_id }) => names.indexOf(leader_id));

/** Waits until these nodes agree on the leaders and lead equally many shards, give or take one. Returns the leaders. */
async function evenLeaders(running = [0, 1, 2]): Promise<number[]> {
  for (; ; await sleep(clock, 200)) {
    const [leaders, ...others] = await Promise.all(running.map(leadersAt));
    const counts = running.map((node) => leaders.filter((leader) => leader === node).length);
    const isAgreed =
      leaders.every((leader) => running.includes(leader)) && others.every((one) => `${one}` === `${leaders}`);
    if (isAgreed && Math.max(...counts) - Math.min(...counts) <= 1) return leaders;
  }
}

/** Returns a shard whose leader does not lead shard 0. */
async function remoteShard() {
  const leaders = await evenLeaders();
  const shard = leaders.findIndex((leader) => leader !== leaders[0]);
  const [first, leader] = [leaders[0], leaders[shard]];
  return { shard, namespace: namespaces[shard], first, leader, bystander: 3 - first - leader };
}

async function newKey(node: number, fields: object) {
  const { api_key, key_hash } = (
    await nodes[node].rest.post("auth/keys", { name: "k", role: "operator", ...fields }, admin)
  ).json;
  const revoke = async (at: number): Promise<void> =>
    expect((await nodes[at].rest.call("DELETE", "auth/keys", { key_hash }, admin)).status).toBe(200);
  return { headers: as(api_key), key_hash, revoke };
}

/** Adds a job to each namespace, and returns a check that they are still there. */
async function addJobs(queue: string): Promise<(node: number) => Promise<void>> {
  const ids = await Promise.all(namespaces.map((name) => within(nodes[0], name).add(queue)));
  return async (node) =>
    expect(await Promise.all(namespaces.map((name) => complete(within(nodes[node], name), queue)))).toEqual(ids);
}

test("the leaders are spread evenly, and every node shows them", async () => {
  const leaders = await evenLeaders();
  for (const [node, { rest }] of nodes.entries()) {
    const { text } = await rest.get("metrics", admin);
    const listed = (await rest.get("namespaces", admin)).json;
    for (const [shard, name] of namespaces.entries()) {
      expect(text).toContain(`corvo_shard_is_leader{shard="${shard}"} ${Number(leaders[shard] === node)}\n`);
      expect(listed).toContainEqual(expect.objectContaining({ name, shard, leader_id: names[leaders[shard]] }));
    }
  }
});

describe("any node takes any call", () => {
  /** Runs a check for each node and namespace. `leader` is the URL of the shard's leader if that is another node. */
  async function everywhere(check: (node: TestServer, namespace: string, leader?: string) => Promise<void>) {
    const leaders = await evenLeaders();
    for (const [shard, leader] of leaders.entries())
      for (const node of nodes)
        await check(node, namespaces[shard], node === nodes[leader] ? undefined : nodes[leader].url);
  }

  test("over REST and RPC, and names the shard's leader if it has forwarded the call", async () => {
    await everywhere(async (node, namespace, leader) => {
      const rest = within(node, namespace);
      const added = await rest.post("enqueue", { queue: "unary" });
      const hints: unknown[] = [added.headers["corvo-leader"]];
      const options = {
        headers: adminIn(namespace),
        onHeader: (all: Headers) => hints.push(all.get("corvo-leader") ?? undefined),
      };
      const { jobId } = await node.rpc.worker.fetch({ queues: ["unary"], workerId: "w" }, options);
      await node.rpc.worker.ack({ jobId }, options);
      const read = await rest.get(`jobs/${added.json.job_id}`);
      expect(read.json.state).toBe("completed");
      expect([...hints, read.headers["corvo-leader"]]).toEqual(Array(4).fill(leader));
      // Keys are in shard 0, whose leader is of no use for the namespace's other calls.
      expect((await rest.get("auth/keys")).headers).not.toHaveProperty("corvo-leader");
    });
  });

  test("from a client of Amazon SQS, whose signature covers the host that it has called", async () => {
    const { namespace } = await remoteShard();
    const credentials = await sqsKey(nodes[0].rest, { role: "operator", namespace });
    const systemClockOffset = clock.nowMs() - Date.now();
    // A follower reads so large a body only for a caller that it knows.
    const body = "x".repeat(100_000);
    for (const node of nodes) {
      const [url, received] = await roundTrip(awsClient(node.url, credentials, { systemClockOffset }), "sqs", body);
      expect([new URL(url ?? "").origin, received]).toEqual([node.url, body]);
      const forged = awsClient(node.url, { ...credentials, secretAccessKey: "wrong" }, { systemClockOffset });
      expect(await outcomeOf(forged.listQueues({}))).toBe("403 SignatureDoesNotMatch");
    }
  });

  test("and a fetch waits at the shard's leader", async () => {
    const { namespace, first, leader, bystander } = await remoteShard();
    const fetched = within(nodes[first], namespace).take("waiting", 60);
    await nodes[leader].whenFetchesWait();
    const id = await within(nodes[bystander], namespace).add("waiting");
    expect((await fetched).job_id).toBe(id);
  });

  test("but sends a lifecycle stream to the shard's leader, unless the worker asks for a proxy", async () => {
    await everywhere(async (node, namespace, leader) => {
      if (leader !== undefined) {
        const redirected = new Stream(node.rpc.worker, adminIn(namespace));
        expect(await redirected.next()).toMatchObject({ error: "NOT_LEADER", leaderAddr: leader });
        redirected.end();
      }
      const stream = new Stream(node.rpc.worker, {
        ...adminIn(namespace),
        ...(leader && { "x-corvo-proxy-stream": "1" }),
      });
      const { enqueuedJobIds } = await stream.ask({ enqueues: [{ queue: "frames" }] });
      stream.end();
      expect([await complete(within(node, namespace), "frames")]).toEqual(enqueuedJobIds);
    });
  });

  test("and streams the events of any shard", async () => {
    await everywhere(async (node, namespace) => {
      const [queue, headers] = [`events-${node.port}`, adminIn(namespace)];
      const reader = await new Reader(`${node.url}/api/v1/events?queues=${queue}&types=enqueued`, headers).open();
      const id = await within(node, namespace).add(queue);
      expect(await reader.until((events) => events.length > 0)).toMatchObject([{ data: { job_id: id } }]);
      reader.close();
      for await (const { jobId } of node.rpc.worker.subscribe({ queues: [queue], types: ["enqueued"] }, { headers })) {
        expect(jobId).toBe(id);
        break;
      }
    });
  });

  test("of codeQ's clients, also when the token is in the first message of a stream", async () => {
    await everywhere(async (node, namespace) => {
      const [producer, worker] = [`producer-of-${namespace}`, (await newKey(0, { namespace })).headers["X-API-Key"]];
      const id = await completeOverCodeqStreams(node, producer, worker);
      expect((await new CodeqClient(node.rest, producer).get(`tasks/${id}`)).json.status).toBe("COMPLETED");
    });
  });
});

describe("what is stored in shard 0", () => {
  const enqueueAtEach = (headers: Record<string, string>) =>
    Promise.all(nodes.map(async ({ rest }) => (await rest.post("enqueue", { queue: "q" }, headers)).status));

  test("a new key, a new role and a new namespace work at once on every node", async () => {
    const { first } = await remoteShard();
    const root = nodes[first].rest.with(admin);
    // Four new namespaces get one shard each.
    for (const namespace of ["k0", "k1", "k2", "k3"]) {
      const { headers, key_hash } = await newKey(first, { namespace, role: "readonly" });
      expect(await enqueueAtEach(headers)).toEqual([403, 403, 403]);
      await root.post("auth/roles", { name: `adder-${namespace}`, permissions: [{ resource: "*", actions: ["*"] }] });
      await root.post(`auth/keys/${key_hash}/roles`, { role: `adder-${namespace}` });
      expect(await enqueueAtEach(headers)).toEqual([201, 201, 201]);
    }
    for (const namespace of ["w0", "w1", "w2", "w3"]) {
      expect(await enqueueAtEach(adminIn(namespace))).toEqual([201, 201, 201]);
      for (const node of nodes)
        expect((await within(node, namespace).get("queues")).json).toMatchObject([{ pending: 3 }]);
    }
    expect(await placement(nodes[first])).toMatchObject({ k0: 0, k1: 1, k2: 2, k3: 3, w0: 0, w1: 1, w2: 2, w3: 3 });
  });

  test("a webhook of the whole server acts at once in the shards that other nodes lead", async () => {
    const receiver = await new Receiver().start();
    onTestFinished(() => receiver.stop());
    receiver.behave = (_, count) => (count < 4 ? 500 : 200);
    const root = nodes[1].rest.with(admin);
    const { id } = (
      await root.post("webhooks", {
        url: receiver.url,
        enabled: true,
        events: ["enqueued"],
        retry_limit: 1,
        all_namespaces: true,
      })
    ).json;
    await addJobs("hooked");
    const dead = async () =>
      (await root.get(`webhooks/${id}/deliveries`)).json.deliveries.filter(
        ({ state }: { state: string }) => state === "dead",
      );
    await expect.poll(dead).toHaveLength(4);
    expect((await root.post(`webhooks/${id}/redeliver`)).json.redelivered).toBe(4);
    const delivered = (await receiver.until((all) => all.length === 8)).slice(4);
    expect(delivered.map(({ json }) => json.event.queue).sort()).toEqual([
      "acme::hooked",
      "beta::hooked",
      "gamma::hooked",
      "hooked",
    ]);
    expect((await root.delete(`webhooks/${id}`)).status).toBe(200);
  });

  test("the audit log gets the changes that another shard's leader has made", async () => {
    const { namespace, leader, bystander } = await remoteShard();
    await within(nodes[leader], namespace).post("queues/audited/pause");
    const records = async () =>
      (await within(nodes[bystander], namespace).get("audit-logs?subject=audited")).json.audit_logs;
    await expect.poll(records).toMatchObject([{ namespace, path: "/api/v1/queues/audited/pause" }]);
  });

  test("a revocation ends the waiting fetches and streams of another shard", async () => {
    const { namespace, first, leader, bystander } = await remoteShard();
    const { headers, revoke } = await newKey(first, { namespace });
    const { rpc, rest } = nodes[bystander];
    await rest.with(headers).add("seen");
    const events = rpc.worker.subscribe({ queues: ["seen"], types: ["enqueued"] }, { headers })[Symbol.asyncIterator]();
    await events.next();
    const frames = new Stream(nodes[leader].rpc.worker, headers);
    onTestFinished(() => frames.cancel());
    const ends = [
      events.next().catch(({ code }) => code),
      frames.ask({ queues: ["none"], workerId: "w", fetchCount: 1, waitMs: 50_000 }).catch(({ code }) => code),
      rest.post("fetch", { queues: ["none"], timeout: 60 }, headers).then(({ status }) => status),
    ];
    await nodes[leader].whenFetchesWait(2);
    await revoke(first);
    const late = sleep(clock, 5000).then(() => "still open after 5 s");
    expect(await Promise.race([Promise.all(ends), late])).toEqual([Code.Unauthenticated, Code.Unauthenticated, 401]);
    expect(await enqueueAtEach(headers)).toEqual([401, 401, 401]);
  });

  test("a revoked key gets its error through a node that has not heard of the revocation yet", async () => {
    const { namespace, first, leader, bystander } = await remoteShard();
    const key = "a-key-whose-text-was-chosen";
    const { revoke } = await newKey(first, { namespace, key });
    const enqueueAt = async (node: number) => (await nodes[node].rest.post("enqueue", { queue: "q" }, as(key))).status;
    expect(await enqueueAt(bystander)).toBe(201);
    partitions.isolate([peerAddress(bystander, 0)]);
    await revoke(first);
    await expect.poll(() => enqueueAt(leader)).toBe(401);
    expect(await enqueueAt(bystander)).toBe(401);
  });

  test("a node that is cut off from it stops serving within 5 s, so it cannot miss a revocation for longer", async () => {
    const { namespace, first, leader } = await remoteShard();
    const { headers, revoke } = await newKey(first, { namespace });
    const revoked = nodes[leader].rest.with(headers);
    await revoked.add("due-later", { scheduled_at: new Date(clock.nowMs() + 5500).toISOString() });
    const waiting = revoked.post("fetch", { queues: ["due-later"], timeout: 60 });
    await nodes[leader].whenFetchesWait();

    const ofAdmin = await newKey(first, { role: "admin" });
    const backup = () => nodes[leader].rest.get(`admin/backup?format=json&namespace=${namespace}`, ofAdmin.headers);
    expect((await backup()).status).toBe(200);
    // The node admits this call at once, and gets the end of its body only after the revocation.
    const slow = request(`${nodes[leader].url}/corvo.v1.QueueService/ListQueues`, {
      method: "POST",
      headers: { ...headers, "content-type": "application/json", "content-length": 2, expect: "100-continue" },
    });
    await once(slow, "continue");
    slow.write("{");

    partitions.isolate([peerAddress(leader, 0)]);
    await revoke(first);
    await ofAdmin.revoke(first);
    await sleep(clock, 5000);
    const [slowResponse] = await once(slow.end("}"), "response");
    expect(slowResponse.resume().statusCode).toBe(503);
    expect((await backup()).status).toBe(503);
    expect((await nodes[leader].rest.get("metrics", ofAdmin.headers)).status).toBe(503);
    const calls = [waiting, revoked.post("enqueue", { queue: "too-late" }), revoked.get("queues")];
    // A call may be rejected at once, or wait until the node has caught up.
    await sleep(clock, 1500);
    partitions.heal();
    for (const { status, text } of await Promise.all(calls)) expect([401, 503], text).toContain(status);
    await evenLeaders();
    expect((await within(nodes[leader], namespace).get("queues")).text).not.toContain("too-late");
  });
});

test("the other shards keep serving while one has no leader, and its calls wait for the election", async () => {
  await evenLeaders();
  partitions.isolate([0, 1, 2].map((node) => peerAddress(node, 2)));
  await expect.poll(() => Promise.all([0, 1, 2].map(async (node) => (await leadersAt(node))[2]))).toEqual([-1, -1, -1]);
  const waiting = within(nodes[0], "beta").add("patient");
  await Promise.all(
    nodes.flatMap((node) =>
      ["default", "acme", "gamma"].map(async (namespace) => {
        await within(node, namespace).add("meanwhile");
        await complete(within(node, namespace), "meanwhile");
      }),
    ),
  );
  partitions.heal();
  const id = await waiting;
  expect(await complete(within(nodes[1], "beta"), "patient")).toBe(id);
});

test("the leaders are spread again after a node is lost, and after it returns", async () => {
  const [lost] = await evenLeaders();
  const others = [0, 1, 2].filter((node) => node !== lost);
  const expectJobs = await addJobs("failover");
  // The node cannot hand over its shards, as in a crash.
  partitions.isolate([0, 1, 2, 3].map((shard) => peerAddress(lost, shard)));
  await evenLeaders(others);
  await expectJobs(others[0]);
  partitions.heal();
  await evenLeaders();
});

test("the leaders are spread again after a rolling restart", { tags: ["proof"] }, async () => {
  const expectJobs = await addJobs("restart");
  for (const node of [0, 1, 2]) {
    await nodes[node].stop();
    const { rest } = nodes[(node + 1) % 3];
    const isBack = async (): Promise<boolean> => {
      const { reachable, behind } = (await rest.get("cluster/status", admin)).json.nodes.find(
        ({ id }: { id: string }) => id === names[node],
      );
      return reachable && !behind;
    };
    while (await isBack()) await sleep(clock, 10);
    // An operator stops the next node as soon as the status shows that this one is back.
    const first = await Promise.race([start(node).then(() => "started"), until(isBack, 1).then(() => "shown")]);
    expect(first).toBe("started");
    await until(isBack);
  }
  await evenLeaders();
  await expectJobs(2);
});

test("two nodes that lost different shards get only those back", async () => {
  const expectJobs = await addJobs("damage");
  await Promise.all(nodes.map((node) => node.stop()));
  const identities = places.flatMap(({ dir }) => [0, 1, 2, 3].map((shard) => join(dir, `shard-0${shard}`, "identity")));
  const writtenAt = () => identities.map((file) => statSync(file).mtimeMs);
  const before = writtenAt();
  const damaged = [join(places[0].dir, "shard-01", "identity"), join(places[1].dir, "shard-02", "identity")];
  for (const file of damaged) rmSync(file);
  await Promise.all([0, 1, 2].map(start));
  const voters = async () => {
    const { status, nodes: members } = (await nodes[2].rest.get("cluster/status", admin)).json;
    return [status, members.filter(({ voter }: { voter: boolean }) => voter).length];
  };
  await expect.poll(voters).toEqual(["healthy", 3]);
  await evenLeaders();
  await expectJobs(0);
  const after = writtenAt();
  expect(identities.filter((_, i) => after[i] !== before[i])).toEqual(damaged);
});

test("a node is removed from all shards", async () => {
  const expectJobs = await addJobs("removal");
  await nodes[0].stop();
  await evenLeaders([1, 2]);
  const root = nodes[1].rest.with(admin);
  expect((await root.delete("cluster/nodes/a")).status).toBe(200);
  await expect
    .poll(async () => (await root.get("cluster/status")).json)
    .toMatchObject({ status: "healthy", nodes: [{ id: "b" }, { id: "c" }] });
  await expectJobs(2);
});
