import { existsSync, writeFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { join } from "node:path";
import { Code, createClient } from "@connectrpc/connect";
import { createGrpcTransport } from "@connectrpc/connect-node";
import { Health } from "@corvo/gen/health/v1/health_pb.js";
import { ManualClock } from "@corvo/protocol";
import { beforeEach, expect, test } from "vitest";
import { cleanUpFromHere } from "../../../server/test/clean-up.js";
import { failedStart } from "../../../server/test/failed-start.js";
import { serve, serveInRealTime, temporaryDirectory } from "../../../server/test/harness.js";
import { spawnServer } from "../../../server/test/process.js";
import { withoutSearch } from "../../../server/test/small-files.js";
import { available } from "../../../tools/testing/available.js";
import { freePort, until } from "./nodes.js";

beforeEach(cleanUpFromHere);

/** Returns the flags of a node that listens for other nodes on a free port. */
async function nodeFlags(name: string, host = "127.0.0.1"): Promise<Record<string, string>> {
  return {
    ...withoutSearch,
    "node-id": name,
    bind: `${host}:${await freePort()}`,
    "raft-bind": `${host}:${await freePort()}`,
  };
}

test("a node without flags for a cluster has no second port, and says so to a node that wants to join", async () => {
  const alone = await serve(withoutSearch);
  expect(alone.lines.join("\n")).not.toContain("listening for other nodes");
  expect(existsSync(join(alone.dir, "cluster.json"))).toBe(false);

  const data = temporaryDirectory();
  expect(await failedStart({ ...(await nodeFlags("second")), join: alone.url }, data)).toEqual({
    message: `${alone.url}: This node is not listening for other nodes. Restart it with --raft-bind, for example --raft-bind :9000.`,
    hint: "the node has not stored any data yet; fix the problem, then start it again",
  });
  expect(existsSync(join(data, "identity"))).toBe(false);
});

test("a peer port that is in use is named with its flag", async () => {
  const bind = `127.0.0.1:${(await serve(withoutSearch)).port}`;
  expect(await failedStart({ "raft-bind": bind }, temporaryDirectory())).toEqual({
    message: `${bind} is in use (EADDRINUSE)`,
    hint: "stop the process that uses this port, or choose another address with --raft-bind",
  });
});

test("a node that bootstraps a cluster says so once, and says how to join again when its data are damaged", async () => {
  const [dir, flags] = [temporaryDirectory(), await nodeFlags("first")];
  const founds = /bootstrapping a new cluster.*--bootstrap=false and --join URL/;
  const first = await serveInRealTime(flags, dir);
  expect(first.lines.join("\n")).toMatch(founds);
  await first.stop();
  const again = await serveInRealTime(flags, dir);
  expect(again.lines.join("\n")).not.toMatch(founds);
  await again.stop();
  writeFileSync(join(dir, "identity"), "damaged");
  const { hint } = await failedStart(flags, dir);
  expect(hint).toMatch(/^if the cluster's other nodes are running, .* start this node with --join/);
});

test("a first node that has lost its data and the key of its cluster does not bootstrap another one", async () => {
  const flags = await nodeFlags("first");
  const first = await serveInRealTime(flags);
  const second = await serveInRealTime({ ...(await nodeFlags("second")), join: first.url });
  await until(async () => (await second.rest.get("cluster/status")).json.nodes.length === 2);
  await first.stop();
  const { message } = await failedStart(flags, temporaryDirectory());
  expect(message).toContain("expects a node of its cluster there. To rejoin that cluster, use --bootstrap=false");
});

/** An address of this machine that other machines use. */
const outside = Object.values(networkInterfaces())
  .flatMap((all) => all ?? [])
  .find(({ family, internal }) => family === "IPv4" && !internal)?.address;

test.runIf(available("a network address besides loopback", outside !== undefined))(
  "the first node takes the address at which the second one reaches it",
  async () => {
    const password = "a-password-of-the-tests";
    const flagsFor = async (name: string) => ({ ...(await nodeFlags(name, "")), "admin-password": password });
    const first = await serveInRealTime(await flagsFor("first"));
    const second = await serveInRealTime({ ...(await flagsFor("second")), join: `http://${outside}:${first.port}` });
    const { nodes } = (await second.rest.get("cluster/status", { "x-api-key": password })).json;
    for (const { address, client_url } of nodes) {
      expect(address).toContain(`${outside}:`);
      expect(client_url).toContain(`http://${outside}:`);
    }
    // 127.0.0.1 would be another machine for some of them.
    const { message } = await failedStart({ ...(await flagsFor("third")), join: first.url }, temporaryDirectory());
    expect(message).toContain("Other machines cannot reach node third at 127.0.0.1");
  },
);

test("a single node with a peer port is alive while it starts, but not healthy until it accepts calls", async () => {
  const flags = await nodeFlags("single");
  const clock = new ManualClock();
  const starting = serve(flags, temporaryDirectory(), { clock });
  await clock.whenTimerIsSet(1500); // it listens for the nodes of a former cluster
  const statusOf = async (path: string) => (await fetch(`http://${flags.bind}${path}`)).status;
  expect([await statusOf("/livez"), await statusOf("/healthz")]).toEqual([200, 503]);
  clock.advance(1500);
  await until(async () => (await statusOf("/healthz")) === 200);
  expect((await (await starting).rest.post("enqueue", { queue: "q" })).status).toBe(201);
});

test("a node that waits to join is alive and not ready, and refuses calls with the reason", async () => {
  const port = await freePort();
  const nobody = `http://127.0.0.1:${await freePort()}`;
  const raft = `127.0.0.1:${await freePort()}`;
  const node = spawnServer(temporaryDirectory(), { bind: `127.0.0.1:${port}`, join: nobody, "raft-bind": raft });
  await node.line(/cannot join the cluster yet; retrying.*ECONNREFUSED/);
  const call = async (path: string, init?: RequestInit) => {
    const response = await fetch(`http://127.0.0.1:${port}${path}`, init);
    return { status: response.status, body: await response.text() };
  };
  expect(await call("/livez")).toEqual({ status: 200, body: '{"status":"ok"}' });
  expect(await call("/healthz")).toMatchObject({ status: 200, body: expect.stringContaining("joining") });
  const reason = "the node is joining its cluster";
  expect(await call("/readyz")).toEqual({ status: 503, body: `{"error":"${reason}","code":"UNHEALTHY"}` });
  const json = { method: "POST", headers: { "content-type": "application/json" }, body: '{"queue":"q"}' };
  const rest = await call("/api/v1/enqueue", json);
  expect(rest.status).toBe(503);
  expect(JSON.parse(rest.body)).toMatchObject({
    code: "UNAVAILABLE",
    reason: "UNAVAILABLE",
    error: expect.stringContaining(reason),
  });
  const rpc = await call("/corvo.v1.WorkerService/Enqueue", json);
  expect(rpc.status).toBe(503);
  expect(JSON.parse(rpc.body)).toMatchObject({ code: "unavailable", message: expect.stringContaining(reason) });
  const client = createClient(Health, createGrpcTransport({ baseUrl: `http://127.0.0.1:${port}` }));
  await expect(client.check({})).rejects.toMatchObject({
    code: Code.Unavailable,
    rawMessage: expect.stringContaining(reason),
  });
  expect(await node.signal("SIGTERM")).toBe(0);
});
