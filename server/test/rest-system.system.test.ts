import { beforeAll, describe, expect, it, vi } from "vitest";
import { ReadTurns } from "../src/rpc/read-turns.js";
import { serve, type TestServer } from "./harness.js";
import type { Answer, Rest } from "./rest.js";

let server: TestServer;
let rest: Rest;
beforeAll(async () => {
  server = await serve();
  ({ rest } = server);
});

/** Every response has these headers, except those of RPC calls. */
function expectCommonHeaders({ headers }: Answer): void {
  expect(headers["server-timing"]).toMatch(/^proc;dur=\d+\.\d{3}$/);
  expect(headers["x-request-id"]).toMatch(/^[0-9a-f]{12}-/);
  expect(headers).not.toHaveProperty("access-control-allow-origin");
}

it("requests are logged at debug level only, without their query", async () => {
  const quiet = server.lines.length;
  await rest.get("/healthz");
  expect(server.lines.slice(quiet).filter((line) => line.startsWith("debug request"))).toEqual([]);
  const debug = await serve({ "read-view": "false", "log-level": "debug" });
  const { headers } = await debug.rest.post("enqueue?validate_only=true", { queue: "q" });
  const line = debug.lines.find((one) => one.includes(String(headers["x-request-id"])));
  expect(line).toMatch(
    /^debug request method=POST path=\/api\/v1\/enqueue status=2\d\d duration_ms=[\d.]+ peer=127\.0\.0\.1 request_id=/,
  );
  await debug.stop();
});

describe("every answer", () => {
  it.each([
    ["GET", "/healthz", 200],
    ["GET", "/livez", 200],
    ["GET", "/readyz", 200],
    ["GET", "/openapi.json", 200],
    ["GET", "/docs", 200],
    ["GET", "info", 200],
    ["GET", "metrics", 200],
    ["GET", "queues", 200],
    ["GET", "debug/runtime", 200],
    ["POST", "enqueue", 400],
    ["GET", "jobs/none", 404],
    ["GET", "/nowhere", 404],
    ["POST", "nowhere", 404],
    ["GET", "enqueue", 405],
    ["HEAD", "/healthz", 405],
    ["POST", "/healthz", 405],
    ["PUT", "queues", 405],
    ["OPTIONS", "enqueue", 200],
    ["OPTIONS", "/healthz", 200],
    ["OPTIONS", "/nowhere", 200],
  ])("%s %s: %i, with its time and for no other origin", async (method, path, status) => {
    const answer = await rest.call(method, path);
    expect(answer.status).toBe(status);
    expectCommonHeaders(answer);
    if (status === 405 || method === "OPTIONS") expect(answer.text).toBe("");
    if (status === 404 && path.includes("nowhere")) expect(answer.text).toBe("404 page not found\n");
    if (answer.json !== undefined && path !== "/openapi.json")
      expect(answer.headers["content-type"]).toBe("application/json");
  });

  it("Server-Timing says how long it really took", async () => {
    const { headers } = await server.timeOut(rest.post("fetch", { queues: ["timing"], timeout: 1 }));
    const ms = Number(/dur=([\d.]+)/.exec(String(headers["server-timing"]))?.[1]);
    expect(ms).toBe(1000);
    const { first } = ReadTurns.prototype;
    const slow = vi.spyOn(ReadTurns.prototype, "first").mockImplementationOnce(function (this: ReadTurns, call) {
      server.clock.jump(7);
      return first.call(this, call);
    });
    const metrics = await rest.get("metrics");
    slow.mockRestore();
    expect(Number(/dur=([\d.]+)/.exec(String(metrics.headers["server-timing"]))?.[1])).toBe(7);
  });

  it("a REST answer is JSON and a newline", async () => {
    expect((await rest.get("info")).text).toMatch(/^\{.*\}\n$/);
    expect((await rest.get("jobs/none")).text).toMatch(/^\{.*\}\n$/);
  });
});

describe("probes and facts", () => {
  it("/healthz says who leads", async () => {
    expect((await rest.get("/healthz")).json).toEqual({ status: "ok", raft_state: "Leader", leader: true });
    expect((await rest.get("/livez")).json).toEqual({ status: "ok" });
    expect((await rest.get("/readyz")).json).toEqual({ status: "ok" });
  });

  it("GET /info", async () => {
    expect((await rest.get("info")).json).toEqual({
      server_version: expect.stringMatching(/^\d+\.\d+\.\d+$/),
      api_version: expect.stringMatching(/^\d+\.\d+\.\d+$/),
      features: [
        "flow",
        "time_limit",
        "watch_leases",
        "steps",
        "output",
        "hand_back",
        "fingerprint_fields",
        "call_frames",
        "step_traces",
      ],
    });
  });

  it("GET /cluster/status has every field that Corvo 0.3 clients read", async () => {
    await rest.add("status");
    const { json } = await rest.get("cluster/status");
    expect(json).toMatchObject({
      mode: "cluster",
      state: "Leader",
      status: "healthy",
      leader_id: "node-1",
      node_id: "node-1",
      raft_nosync: false,
      raft_store: "segments",
      apply_max_pending: 16_384,
      apply_pending_now: 0,
      overload_total: 0,
      nodes: [{ id: "node-1", voter: true, role: "Leader", self: true }],
    });
    expect(json.applied_index).toBe(json.commit_index);
    expect(Number(json.applied_index)).toBeGreaterThan(1);
    expect(json.applied_total).toBeGreaterThan(0);
    expect(json.live_jobs).toBeGreaterThanOrEqual(1);
    expect(json.state_hash).toMatch(/^[0-9a-f]{16}$/);
  });

  it("reads change nothing: no log entry, the same state", async () => {
    const before = (await rest.get("cluster/status")).json;
    for (const path of [
      "queues",
      "workers",
      "info",
      "metrics",
      "debug/runtime",
      "jobs/none",
      "/healthz",
      "/openapi.json",
    ])
      await rest.get(path);
    const after = (await rest.get("cluster/status")).json;
    expect([after.applied_index, after.state_hash]).toEqual([before.applied_index, before.state_hash]);
  });

  it("what does not exist is not found", async () => {
    for (const path of ["org", "org/members", "nothing"])
      expect([path, (await rest.get(path)).status]).toEqual([path, 404]);
  });
});

describe("documents", () => {
  it("/openapi.json is OpenAPI 3.1 and names every route that answers", async () => {
    const { json, headers } = await rest.get("/openapi.json");
    expect([json.openapi.slice(0, 3), headers["content-type"], headers["cache-control"]]).toEqual([
      "3.1",
      "application/json",
      "public, max-age=300",
    ]);
    for (const [path, item] of Object.entries(json.paths as Record<string, Record<string, unknown>>)) {
      for (const method of Object.keys(item).filter((key) => ["get", "post", "put", "delete"].includes(key))) {
        if (method === "post" && /\/(enqueue|webhooks|fetch)/.test(path)) continue;
        const answer = await rest.call(
          method.toUpperCase(),
          path.replaceAll(/\{\w+\}/g, "none"),
          method === "get" ? undefined : "{}",
        );
        expect([method, path, answer.status !== 405 && answer.text !== "404 page not found\n"]).toEqual([
          method,
          path,
          true,
        ]);
      }
    }
  });

  it("/docs is a page that needs nothing from elsewhere", async () => {
    const { text, headers } = await rest.get("/docs");
    expect(headers["content-type"]).toBe("text/html; charset=utf-8");
    expect(text).toMatch(/^<!doctype html>/i);
    expect(text).not.toMatch(/(src|href)="https?:/);
  });

  it("the bare address leads there, and says what there is", async () => {
    const { status, headers, text } = await rest.get("/");
    expect([status, headers.location]).toEqual([302, "ui/"]);
    for (const path of text.match(/\/\S+/g) ?? [])
      if (path !== "/api/v1") expect([path, (await rest.get(path)).status]).toEqual([path, 200]);
    expect(text).toMatch(/^Corvo \d.*\/docs .*\/readyz/);
  });

  it("both are gone with --docs-enabled=false", async () => {
    const plain = await serve({ "read-view": "false", "docs-enabled": "false" });
    for (const path of ["/docs", "/openapi.json"])
      expect([(await plain.rest.get(path)).status, (await plain.rest.get(path)).text]).toEqual([
        404,
        "404 page not found\n",
      ]);
    const root = await plain.rest.get("/");
    expect([root.status, root.text.includes("docs")]).toEqual([302, false]);
    await plain.stop();
  });
});
