import { beforeAll, expect, it } from "vitest";
import { AuthServer, admin, as } from "./auth-server.js";
import { inMemory } from "./in-memory.js";

const { call, newKey } = new AuthServer({ "max-memory": "16MiB", "read-view": "false" });
const job = { queue: "work", ...inMemory(50_000) };
let acme: string;
let beta: string;

beforeAll(async () => {
  acme = await newKey({ name: "acme", role: "worker", namespace: "acme" });
  beta = await newKey({ name: "beta", role: "worker", namespace: "beta" });
});

async function fill(key: string): Promise<{ added: number; error: unknown }> {
  for (let added = 0; added < 300; added++) {
    const { status, json } = await call("POST", "/enqueue", job, as(key));
    if (status !== 201) return { added, error: [status, json.reason, json.error] };
  }
  throw new Error("everything was accepted");
}

it("a worker key of one namespace fills its share of the memory, and others still add jobs", async () => {
  const { added, error } = await fill(acme);
  expect(added).toBeGreaterThan(50);
  expect(error).toEqual([429, "MEMORY_FULL", expect.stringMatching(/^Namespace acme has almost used up its share/)]);
  expect((await fill(beta)).added).toBeGreaterThan(20);
  expect((await call("POST", "/enqueue", job, admin)).status).toBe(201);
  const { json } = await call("GET", "/namespaces", undefined, admin);
  const bytes = Object.fromEntries(
    json.map((one: { name: string; memory_bytes: number }) => [one.name, one.memory_bytes]),
  );
  expect(bytes.acme).toBeGreaterThan(added * 50_000);
  const { json: text } = await call("GET", "/metrics", undefined, admin);
  expect(text).toContain(`corvo_namespace_memory_bytes{namespace="acme"} ${bytes.acme}\n`);
  expect(text).toMatch(/^corvo_accepting_jobs 1$/m);
  const taken = await call("POST", "/fetch", { queues: ["work"], timeout: 60 }, as(acme));
  expect((await call("POST", `/ack/${taken.json.job_id}`, {}, as(acme))).status).toBe(200);
});
