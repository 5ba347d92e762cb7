// Follows "Rotate the cluster key" in docs/operations/clusters.md while jobs arrive. HAProxy in TCP mode carries the
// client's traffic and that between the nodes, as a service mesh does, so connecting to a stopped node seems to succeed.
import { randomBytes } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { connect } from "@corvo/sdk";
import { expect, onTestFinished, test } from "vitest";
import { runCli } from "../../packages/cli/test/support/run-cli.js";
import { TlsLinks } from "../../packages/raft/src/index.js";
import { RealProxy } from "../sdks/real-proxies.js";
import { documentedWithoutSearch, nodesOf, settled } from "../test/cluster/nodes.js";
import { readText } from "./monitoring.js";

async function proxyTo(ports: number[]): Promise<RealProxy> {
  const servers = ports.map((port) => `127.0.0.1:${port}`);
  const proxy = await RealProxy.start({ program: "haproxy", tcp: true }, servers);
  onTestFinished(() => proxy.close());
  return proxy;
}

test("rotating the cluster key behind a TCP proxy loses no job, and locks out the old key", {
  timeout: 900_000,
}, async () => {
  const [oldKey, newKey] = [1, 2].map(() => randomBytes(32).toString("hex"));
  const steps = readText("docs/operations/clusters.md").match(/(?<=^\d\. Set .* to `)(NEW|OLD|,)+/gm)!;
  const nodes = await nodesOf(documentedWithoutSearch);
  for (const node of nodes) {
    const { port } = await proxyTo([Number(/--raft-bind :(\d+)/.exec(node.command)![1])]);
    node.command += ` --raft-advertise 127.0.0.1:${port}`;
  }
  const { url } = await proxyTo(nodes.map(({ port }) => port));
  const waitForVoters = async () => {
    const command = `cluster status --wait --voters 3 --timeout 3m --server ${url}`;
    const { code, err } = await runCli(command.split(" "), { nowMs: Date.now });
    expect(code, err).toBe(0);
  };
  await Promise.all(nodes.map((node) => node.start({ CORVO_CLUSTER_KEY: oldKey })));
  await waitForVoters();

  const client = connect({ url, followLeader: false, requestTimeoutMs: 180_000, tries: 1000 });
  onTestFinished(() => client.close());
  const acknowledged: string[] = [];
  const enqueue = async () => acknowledged.push((await client.enqueue("payments", {})).id);
  let isRotating = true;
  async function produce(): Promise<void> {
    for (; isRotating; await delay(250)) await enqueue();
  }
  async function rotate(): Promise<void> {
    for (const step of steps)
      for (const node of nodes) {
        expect(await node.process.signal("SIGTERM")).toBe(0);
        await enqueue(); // This needs both other nodes, whose keys can differ.
        await node.start({ CORVO_CLUSTER_KEY: step.replace("NEW", newKey).replace("OLD", oldKey) });
        await waitForVoters();
      }
  }
  await Promise.all([produce(), rotate().finally(() => (isRotating = false))]);

  await settled(nodes);
  const [{ rest }] = nodes;
  for (const id of acknowledged) expect((await rest.get(`jobs/${id}`)).json.id).toBe(id);
  expect((await rest.get("queues")).json).toMatchObject([{ pending: acknowledged.length }]);

  for (const node of nodes) {
    const address = /--raft-advertise (\S+)/.exec(node.command)![1];
    expect([await acceptsKey(address, oldKey), await acceptsKey(address, newKey)]).toEqual([false, true]);
  }
});

function acceptsKey(address: string, key: string): Promise<boolean> {
  const socket = new TlsLinks({ credentials: { keys: [Buffer.from(key, "hex")] } }).connect(address, "corvo-raft")!;
  return new Promise<boolean>((resolve) => {
    socket.on("secureConnect", () => resolve(true)).on("close", () => resolve(false));
  }).finally(() => socket.destroy());
}
