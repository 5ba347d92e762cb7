import { expect, it } from "vitest";
import { AuthServer, admin, as } from "./auth-server.js";
import { serve } from "./harness.js";
import { withoutSearch } from "./small-files.js";

const auth = new AuthServer();
const { call, newKey } = auth;

it("errors quote only the ends of a long text", async () => {
  const jobs = { ["a".repeat(20_000)]: { lease_duration: 2e9 } };
  const { status, json } = await call("POST", "/heartbeat", { jobs }, admin);
  expect(status).toBe(400);
  expect(json.field).toMatch(/^jobs\["a{1,200}…a{1,200}"\]\.lease_duration$/);
  const unknown = await call("POST", "/jobs/bulk", { action: "a".repeat(20_000), job_ids: ["x"] }, admin);
  expect(unknown.json.error.length).toBeLessThanOrEqual(2000);
});

it("a caller without a credential can send only short messages", async () => {
  const long = { key: "k", padding: " ".repeat(70_000) };
  expect((await call("POST", "/auth/session", long)).json.reason).toBe("PAYLOAD_TOO_LARGE");
  const envelope = Uint8Array.from([0, 0, 1, 0, 1]);
  for (const path of ["corvo.v1.WorkerService/GetServerInfo", "grpc.health.v1.Health/Check"]) {
    const send = (type: string, body: string | Uint8Array<ArrayBuffer>): Promise<Response> =>
      fetch(`${auth.server.url}/${path}`, { method: "POST", headers: { "content-type": type }, body });
    expect(await (await send("application/json", JSON.stringify(long))).text()).toContain("65536");
    const web = await send("application/grpc-web+proto", envelope);
    expect(`${web.headers.get("grpc-message")} ${await web.text()}`).toContain("65536");
  }
});

it("a bulk filter refuses an unknown priority", async () => {
  const bulk = (priority: string) => call("POST", "/jobs/bulk", { action: "delete", filter: { priority } }, admin);
  expect(await bulk("hihg")).toMatchObject({ status: 400, json: { field: "filter.priority" } });
  expect((await bulk("high")).status).toBe(200);
});

it("denied batches count, and the limit of default does not lock out its admins", async () => {
  const [operator, reader] = [await newKey({ name: "o", role: "operator" }), await newKey({ name: "r" })];
  const limit = (body: object, who: Record<string, string>) => call("PUT", "/namespaces/default/rate-limit", body, who);
  expect((await limit({ write_rps: 1e-9, write_burst: 1 }, as(operator))).status).toBe(200);
  const batch = async () => (await call("POST", "/enqueue/batch", { jobs: [{ queue: "q" }] }, as(reader))).status;
  expect([await batch(), await batch()]).toEqual([403, 429]);
  expect((await call("POST", "/queues/q/pause", {}, admin)).status).toBe(200);
  expect((await limit({}, admin)).status).toBe(200);
});

it("a key that looks like a hash is revoked by its text, which no audit record has", async () => {
  const key = "0123456789abcdef".repeat(4);
  await call("POST", "/auth/keys", { name: "hex", key }, admin);
  expect((await call("GET", "/queues", undefined, as(key))).status).toBe(200);
  await call("DELETE", `/auth/keys/${key}/roles/none`, undefined, admin);
  expect((await call("DELETE", "/auth/keys", { key_hash: key }, admin)).status).toBe(200);
  expect((await call("GET", "/queues", undefined, as(key))).status).toBe(401);
  const records = JSON.stringify((await call("GET", "/audit-logs", undefined, admin)).json);
  expect(records).toContain("DeleteApiKey");
  expect(records).not.toContain(key);
});

it("the scopes of a namespace have a limit together", async () => {
  const add = (namespace: string) =>
    call("POST", "/auth/keys", { name: "long", namespace, queue_scope: "a".repeat(4000) }, admin);
  for (let i = 0; i < 125; i++) expect((await add("wide")).status).toBe(200);
  expect((await add("wide")).json).toMatchObject({ reason: "QUOTA_EXCEEDED", field: "queue_scope" });
  expect((await add("other")).status).toBe(200);
});

const jobs = (count: number) => ({ jobs: Array.from({ length: count }, () => ({ queue: "many" })) });

it("a key has no rate limit unless one is configured for that kind of call", async () => {
  const key = as(await newKey({ name: "free", role: "operator", namespace: "free" }));
  const add = async () => (await call("POST", "/enqueue/batch", jobs(2001), key)).status;
  expect([await add(), await add()]).toEqual([201, 201]);
  expect((await call("PUT", "/namespaces/free/rate-limit", { read_rps: 1 }, admin)).status).toBe(200);
  expect([await add(), await add()]).toEqual([201, 201]);
});

it("a request above the burst is admitted, and delays later ones until it is paid for", async () => {
  const server = await serve({ ...withoutSearch, "rate-limit-write-rps": "1", "rate-limit-write-burst": "10" });
  const add = async (count: number) => (await server.rest.post("enqueue/batch", jobs(count))).status;
  expect([await add(1), await add(1000), await add(1)]).toEqual([201, 201, 429]);
  await server.advance(991_000); // longer than the limiter remembers a client with a full bucket
  expect(await add(1)).toBe(429);
  await server.advance(1000);
  expect([await add(1), await add(1)]).toEqual([201, 429]);
  await server.stop();
});
