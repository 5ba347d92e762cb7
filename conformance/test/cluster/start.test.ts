import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Code, createClient } from "@connectrpc/connect";
import { createGrpcTransport } from "@connectrpc/connect-node";
import { Health } from "@corvo/gen/health/v1/health_pb.js";
import { expect, test } from "vitest";
import { temporaryDirectory } from "../../../server/test/harness.js";
import { spawnServer, startProcess } from "../../../server/test/process.js";
import { freePort } from "./nodes.js";

test("a node without flags for a cluster has no second port, and says so to a node that wants to join", async () => {
  const dir = temporaryDirectory();
  const alone = await startProcess(dir);
  expect(alone.lines.join("\n")).not.toContain("listening for other nodes");
  expect(existsSync(join(dir, "cluster.json"))).toBe(false);

  const data = temporaryDirectory();
  const second = spawnServer(data, { join: alone.url, "raft-bind": `127.0.0.1:${await freePort()}` });
  expect(await second.exit).toBe(1);
  expect(second.lines.slice(-2)).toEqual([
    `error: ${alone.url}: this node has no port for other nodes; restart it with --raft-bind, for example --raft-bind :9000`,
    "hint:  the node has stored nothing; solve this, then start it again",
  ]);
  expect(existsSync(join(data, "identity"))).toBe(false);
  await alone.signal("SIGTERM");
});

test("a peer port that is in use is named with its flag", async () => {
  const other = await startProcess(temporaryDirectory());
  const bind = `127.0.0.1:${other.port}`;
  const node = spawnServer(temporaryDirectory(), { "raft-bind": bind });
  expect(await node.exit).toBe(1);
  expect(node.lines.slice(-2)).toEqual([
    `error: ${bind} is in use (EADDRINUSE)`,
    "hint:  stop the program that uses it, or use another address with --raft-bind",
  ]);
  await other.signal("SIGTERM");
});

test("a node that cannot reach the cluster tries again until it is stopped", async () => {
  const nobody = `http://127.0.0.1:${await freePort()}`;
  const node = spawnServer(temporaryDirectory(), { join: nobody, "raft-bind": `127.0.0.1:${await freePort()}` });
  await node.line(/cannot join the cluster yet; trying again.*ECONNREFUSED/);
  expect(await node.signal("SIGTERM")).toBe(0);
});

test("a node that founds a cluster says so, once, and how to join another one instead", async () => {
  const dir = temporaryDirectory();
  const flags = { "raft-bind": `127.0.0.1:${await freePort()}` };
  const founds = /founds a cluster of its own.*--bootstrap=false and --join URL/;
  const first = await startProcess(dir, flags);
  expect(first.lines.join("\n")).toMatch(founds);
  await first.signal("SIGTERM");
  const again = await startProcess(dir, flags);
  expect(again.lines.join("\n")).not.toMatch(founds);
  await again.signal("SIGTERM");
});

test("a node that waits to join is alive and not ready, and refuses calls with the reason", async () => {
  const port = await freePort();
  const nobody = `http://127.0.0.1:${await freePort()}`;
  const raft = `127.0.0.1:${await freePort()}`;
  const node = spawnServer(temporaryDirectory(), { bind: `127.0.0.1:${port}`, join: nobody, "raft-bind": raft });
  await node.line(/cannot join the cluster yet/);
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

test("a member with damaged data says how to join again", async () => {
  const dir = temporaryDirectory();
  const flags = { "raft-bind": `127.0.0.1:${await freePort()}` };
  await (await startProcess(dir, flags)).signal("SIGTERM");
  writeFileSync(join(dir, "identity"), "damaged");
  const again = spawnServer(dir, flags);
  expect(await again.exit).toBe(1);
  expect(again.lines.at(-1)).toMatch(/^hint: {2}if the other nodes of its cluster run, .* join again with --join/);
});
