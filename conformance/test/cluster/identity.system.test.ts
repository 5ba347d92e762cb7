// Tests what a node does when its data directory and the nodes in its flags belong to different clusters.
import { execSync } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { cpSync, readdirSync, readFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { beforeEach, expect, test } from "vitest";
import { cleanUpFromHere, cleanUps } from "../../../server/test/clean-up.js";
import { failedStart } from "../../../server/test/failed-start.js";
import { serve, serveInRealTime, type TestServer, temporaryDirectory } from "../../../server/test/harness.js";
import { withoutSearch } from "../../../server/test/small-files.js";
import { freePort, until } from "./nodes.js";

beforeEach(cleanUpFromHere);

const key = { "cluster-key": "ab".repeat(32) };

async function nodeFlags(name: string, more: Record<string, string> = {}): Promise<Record<string, string>> {
  const [bind, peers] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
  return { ...withoutSearch, "node-id": name, bind, "raft-bind": peers, ...more };
}

const idOf = async ({ rpc }: TestServer): Promise<string> => (await rpc.worker.getServerInfo({})).clusterId;
const readiness = async ({ url }: TestServer): Promise<number> => (await fetch(`${url}/readyz`)).status;
const whenAlerted = ({ lines }: TestServer) =>
  until(async () => lines.some((line) => line.includes("belongs to another cluster")));

/** Returns the directory of a server that was started once without flags, and got two jobs. */
async function strayDirectory(flags: Record<string, string> = {}): Promise<{ dir: string; id: string }> {
  const server = await serve({ ...withoutSearch, ...flags }, join(temporaryDirectory(), "data"));
  for (let i = 0; i < 2; i++) await server.rest.add("mail");
  const id = await idOf(server);
  await server.stop();
  return { dir: server.dir, id };
}

function contentOf(dir: string): string[] {
  const files = readdirSync(dir, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
  const paths = files.map(({ parentPath, name }) => join(parentPath, name)).filter((path) => !path.includes("lock"));
  return paths.map((path) => `${path} ${createHash("sha256").update(readFileSync(path)).digest("hex")}`);
}

test.each<Record<string, string>>([{}, { "raft-store": "level" }])(
  "a cluster of one that is told to join another cluster changes nothing, and joins after following the hint (%j)",
  async (store) => {
    const first = await serveInRealTime(await nodeFlags("first"));
    const { dir, id } = await strayDirectory(store);
    const before = contentOf(dir);
    const flags = await nodeFlags("second", { ...store, bootstrap: "false", join: first.url });
    const { message, hint } = await failedStart(flags, dir, serve);
    expect(message).toMatch(new RegExp(`${id}.*${first.url}.*${await idOf(first)}`));
    expect(hint).toContain("it holds 2 jobs");
    expect(contentOf(dir)).toEqual(before);
    execSync(hint.split("`")[1]);
    expect(await idOf(await serveInRealTime(flags, dir))).toBe(await idOf(first));
  },
);

test("a copy of a server's directory stops serving if it is told to join that server", async () => {
  const [{ dir }, copied] = [await strayDirectory(), temporaryDirectory()];
  cpSync(dir, copied, { recursive: true });
  const flags = await nodeFlags("first");
  const original = await serveInRealTime({ ...flags, join: flags.bind }, dir);
  const copy = await serveInRealTime(await nodeFlags("first", { join: original.url }), copied);
  await until(async () => (await readiness(copy)) === 503);
  expect((await copy.rest.post("enqueue", { queue: "mail" })).json.error).toContain("leads that cluster too");
  await original.rest.add("mail");
});

test("a cluster of one does not pretend to wait for corvo cluster add", async () => {
  const { dir, id } = await strayDirectory();
  const { message, hint } = await failedStart(await nodeFlags("second", { bootstrap: "false" }), dir);
  expect(message).toContain(id);
  expect(hint).toMatch(/it holds 2 jobs.*without --bootstrap=false/);
});

test("a cluster of one serves while its peers are silent, and stops when one responds for another cluster", async () => {
  const silent = createServer((socket) => socket.resume()).listen(0, "127.0.0.1");
  cleanUps.push(() => void silent.close());
  await once(silent, "listening");
  const firstFlags = await nodeFlags("first", key);
  const peers = `127.0.0.1:${(silent.address() as AddressInfo).port},${firstFlags.bind}`;
  const stray = await serveInRealTime(await nodeFlags("second", { ...key, join: peers }), (await strayDirectory()).dir);
  expect(await readiness(stray)).toBe(200);
  await serveInRealTime(firstFlags);
  await until(async () => (await readiness(stray)) === 503);
  expect((await stray.rest.post("enqueue", { queue: "mail" })).json.reason).toBe("READ_ONLY");
  expect(stray.lines.join("\n")).toMatch(/stopped serving.*it holds 2 jobs/);
});

test("a server without the cluster key only raises an alert", async () => {
  const stranger = await serve({ ...withoutSearch, "cluster-key": "cd".repeat(32) });
  const flags = await nodeFlags("restored", { ...key, join: stranger.url });
  const restored = await serveInRealTime(flags, (await strayDirectory()).dir);
  await whenAlerted(restored);
  expect(await readiness(restored)).toBe(200);
});

test("nodes with the same list bootstrap one cluster, which neither an empty nor a stray node can split", async () => {
  const own = [await nodeFlags("a"), await nodeFlags("b"), await nodeFlags("c")];
  const flags = own.map((one) => ({ ...one, ...key, expect: "3", join: own.map(({ bind }) => bind).join() }));
  const whenVoting = (node: TestServer) =>
    until(async () => {
      const { nodes } = (await node.rest.get("cluster/status")).json;
      return nodes.filter(({ voter, reachable }: Record<string, boolean>) => voter && reachable).length === 3;
    });
  const old = await Promise.all(flags.map((one) => serveInRealTime(one)));
  const id = await idOf(old[0]);
  await whenVoting(old[0]);
  await Promise.all(old.map((node) => node.stop()));
  const restart = (i: number) => serveInRealTime(flags[i], old[i].dir);

  // The first node has lost its disk, and starts before the others.
  const starting = serveInRealTime(flags[0]);
  await until(async () => (await fetch(`${old[0].url}/cluster-identity`).catch(() => undefined))?.ok);
  const nodes = await Promise.all([starting, restart(1), restart(2)]);
  expect(await idOf(nodes[0])).toBe(id);
  await whenVoting(nodes[1]);
  await Promise.all(nodes.map((node) => node.stop()));

  // The first node is restored. One old node cannot stop it, but two of them have a leader and accept jobs.
  const restored = await serveInRealTime({ ...flags[0], join: own[1].bind, expect: "1" }, (await strayDirectory()).dir);
  const second = await restart(1);
  await Promise.all([whenAlerted(restored), whenAlerted(second)]);
  expect(await readiness(restored)).toBe(200);
  await restart(2);
  await until(async () => (await readiness(restored)) === 503);
  await until(async () => (await readiness(second)) === 200);
  expect(await (await fetch(`${second.url}/metrics`)).text()).toContain('corvo_condition{kind="other_cluster"} 1');
  expect((await second.rest.get("cluster/status")).text).toContain(`(cluster ${await idOf(restored)})`);
});

test("nodes find each other through DNS", async () => {
  const flags = await nodeFlags("only", { ...key, discover: "dns", "discover-dns-name": "localhost", expect: "1" });
  expect(await readiness(await serveInRealTime(flags))).toBe(200);
});
