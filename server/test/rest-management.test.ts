import { beforeAll, describe, expect, it } from "vitest";
import { serve, type TestServer } from "./harness.js";
import type { Rest } from "./rest.js";

let server: TestServer;
let rest: Rest;
beforeAll(async () => {
  server = await serve({ "read-view": "false" });
  ({ rest } = server);
});

const absent = "job_18ea0fd52f904a40ffffffffff";
/** Creates a job in a queue and brings it into a state. */
const into: Record<string, (queue: string) => Promise<string>> = {
  pending: (queue) => rest.add(queue),
  scheduled: (queue) => rest.add(queue, { scheduled_at: new Date(server.clock.nowMs() + 3_600_000).toISOString() }),
  async active(queue) {
    const id = await rest.add(queue, { max_retries: 1 });
    await rest.take(queue, 3600);
    return id;
  },
  async retrying(queue) {
    const id = await rest.add(queue, { retry_base_delay: "1h", retry_max_delay: "2h" });
    await rest.take(queue);
    await rest.post(`fail/${id}`, { error: "e" });
    return id;
  },
  async held(queue) {
    const id = await rest.add(queue);
    await rest.post(`jobs/${id}/hold`);
    return id;
  },
  async completed(queue) {
    const id = await into.active(queue);
    await rest.post(`ack/${id}`, { result: 7 });
    return id;
  },
  async dead(queue) {
    const id = await into.active(queue);
    await rest.post(`fail/${id}`, { error: "e" });
    return id;
  },
  async cancelled(queue) {
    const id = await into.pending(queue);
    await rest.post(`jobs/${id}/cancel`);
    return id;
  },
};
const states = Object.keys(into);

describe("reading jobs", () => {
  it("GET /jobs/{id} of an unknown job is 404 with its id in the text", async () => {
    for (const id of [absent, "nonsense", "job_", encodeURIComponent("ä ö")]) {
      const answer = await rest.get(`jobs/${id}`);
      expect([answer.status, answer.json]).toEqual([
        404,
        { error: `job "${decodeURIComponent(id)}" not found`, code: "NOT_FOUND", reason: "NOT_FOUND", field: "job_id" },
      ]);
    }
  });

  it("POST /jobs/bulk-get answers in order and skips what is missing, archived jobs included", async () => {
    const a = await into.completed("bulk");
    const b = await rest.add("bulk");
    const answer = await rest.post("jobs/bulk-get", { job_ids: [b, absent, a, b] });
    expect(answer.status).toBe(200);
    expect(answer.json.jobs.map((j: { id: string; state: string }) => [j.id, j.state])).toEqual([
      [b, "pending"],
      [a, "completed"],
      [b, "pending"],
    ]);
    expect((await rest.post("jobs/bulk-get", { job_ids: [absent] })).json).toEqual({ jobs: [] });
  });

  it("POST /jobs/bulk-get takes 1000 ids and no more", async () => {
    const ids = Array.from({ length: 1001 }, () => absent);
    expect((await rest.post("jobs/bulk-get", { job_ids: ids.slice(1) })).status).toBe(200);
    const answer = await rest.post("jobs/bulk-get", { job_ids: ids });
    expect([answer.status, answer.json.code]).toEqual([400, "VALIDATION_ERROR"]);
    expect((await rest.post("jobs/bulk-get", {})).status).toBe(400);
  });

  it("keeps the payload's spelling in RPC and removes only white space in REST, where markup is escaped", async () => {
    const { json } = await rest.post("enqueue", '{"queue":"raw","payload": {"b" : 1.50,  "a":"<&>"} }');
    expect((await rest.get(`jobs/${json.job_id}`)).text).toContain('"payload":{"b":1.50,"a":"\\u003c\\u0026\\u003e"}');
    const { job } = await server.rpc.job.getJob({ jobId: json.job_id });
    expect(job?.payloadJson).toBe('{"b" : 1.50,  "a":"<&>"}');
  });
});

describe("queues", () => {
  const queue = async (name: string) => (await rest.get("queues")).json.find((q: { name: string }) => q.name === name);

  it("GET /queues is a list sorted by name with counts of every state", async () => {
    // the pending one last, otherwise the next fetch would take it
    for (const state of [...states].reverse()) await into[state]("counted");
    const { status, json } = await rest.get("queues");
    expect(status).toBe(200);
    const names = json.map((q: { name: string }) => q.name);
    expect(names).toEqual([...names].sort());
    const ones = Object.fromEntries(states.map((state) => [state, 1]));
    expect(await queue("counted")).toMatchObject({ name: "counted", paused: false, enqueued: 8, ...ones });
  });

  it("pause keeps everything in, resume lets it out, and a waiting fetch wakes", async () => {
    await rest.add("p1");
    expect((await rest.post("queues/p1/pause")).json).toEqual({ status: "paused" });
    expect((await queue("p1")).paused).toBe(true);
    expect((await server.timeOut(rest.post("fetch", { queues: ["p1"], timeout: 1 }))).status).toBe(204);
    const waiting = rest.post("fetch", { queues: ["p1"], timeout: 20 });
    await server.whenFetchesWait();
    await rest.add("p1");
    expect((await rest.post("queues/p1/resume")).json).toEqual({ status: "resumed" });
    expect((await waiting).status).toBe(200);
  });

  it("concurrency bounds what runs at a time; null lifts it", async () => {
    await rest.post("enqueue/batch", { jobs: [{ queue: "c1" }, { queue: "c1" }, { queue: "c1" }] });
    expect((await rest.post("queues/c1/concurrency", { max: 2 })).json).toEqual({ status: "ok" });
    expect((await queue("c1")).max_concurrency).toBe(2);
    const { jobs } = (await rest.post("fetch/batch", { queues: ["c1"], count: 3 })).json;
    expect(jobs).toHaveLength(2);
    const waiting = rest.post("fetch", { queues: ["c1"], timeout: 20 });
    await rest.post(`ack/${jobs[0].job_id}`);
    expect((await waiting).status).toBe(200);
    await rest.post("queues/c1/concurrency", { max: null });
    expect(await queue("c1")).not.toHaveProperty("max_concurrency");
  });

  it.each([[{}], [{ rate: 0, window_ms: 5 }], [{ rate: 5 }], [{ rate: -1, window_ms: 10 }]])(
    "refuses the throttle %j",
    async (body) => {
      const answer = await rest.post("queues/t2/throttle", body);
      expect([answer.status, answer.json.error]).toEqual([400, "rate and window_ms must be positive"]);
    },
  );

  it("names with spaces, umlauts and dots are addressed percent-encoded", async () => {
    const name = "Übung 1.a/b";
    await rest.add(name);
    expect((await rest.post(`queues/${encodeURIComponent(name)}/pause`)).status).toBe(200);
    expect((await queue(name)).paused).toBe(true);
  });
});

describe("workers", () => {
  it("lists who holds or held jobs, newest first", async () => {
    await rest.add("work");
    await rest.add("work");
    await server.advance(1);
    await rest.post("fetch", { queues: ["work", "more"], worker_id: "old", hostname: "host-a" });
    await server.advance(1);
    await rest.post("fetch", { queues: ["work"], worker_id: "new", hostname: "" });
    const workers = (await rest.get("workers")).json as { id: string; [name: string]: unknown }[];
    expect(workers.map((w) => w.id).slice(0, 2)).toEqual(["new", "old"]);
    expect(workers[1]).toEqual({
      id: "old",
      hostname: "host-a",
      queues: '["work","more"]',
      last_heartbeat: expect.any(String),
      started_at: expect.any(String),
      active: 1,
      job_ids: [expect.any(String)],
    });
  });
});

describe("expiry", () => {
  it("a job that waits past its time is dead with the reason", async () => {
    const id = await rest.add("expire", { expire_after: "1ms" });
    await server.advance(10);
    const job = await rest.job(id);
    expect(job.state).toBe("dead");
    expect(job.errors).toEqual([
      { id: 1, job_id: id, attempt: 0, error: "job expired", kind: "expired", created_at: expect.any(String) },
    ]);
  });
});
