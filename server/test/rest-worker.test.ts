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

describe("POST /fetch", () => {
  it("leases the job: all of its fields, a fence, and attempt 1", async () => {
    const id = await rest.add("f1", { payload: { a: 1 }, tags: { t: "x" }, checkpoint: { c: 1 } });
    const answer = await rest.post("fetch", { queues: ["f0", "f1"], worker_id: "w", hostname: "h", timeout: 20 });
    expect([answer.status, answer.json]).toEqual([
      200,
      {
        job_id: id,
        queue: "f1",
        payload: { a: 1 },
        attempt: 1,
        max_retries: 3,
        lease_duration: 20,
        checkpoint: { c: 1 },
        tags: { t: "x" },
        fence: expect.any(Number),
      },
    ]);
    const job = await rest.job(id);
    expect(job).toMatchObject({ state: "active", worker_id: "w", hostname: "h", attempt: 1 });
    expect(Date.parse(job.lease_expires_at) - Date.parse(job.started_at)).toBe(20_000);
  });
});

describe("POST /fetch/batch", () => {
  it("grants up to count, in list order of the queues", async () => {
    const ids = [];
    for (const queue of ["fb2", "fb1", "fb1", "fb1"]) ids.push(await rest.add(queue));
    const answer = await rest.post("fetch/batch", { queues: ["fb1", "fb2"], count: 4, worker_id: "w" });
    expect(answer.status).toBe(200);
    expect(answer.json.jobs.map((j: { job_id: string }) => j.job_id)).toEqual([ids[1], ids[2], ids[3], ids[0]]);
    expect(answer.json.jobs[0]).toEqual({
      job_id: ids[1],
      queue: "fb1",
      payload: {},
      attempt: 1,
      max_retries: 3,
      lease_duration: 60,
      fence: expect.any(Number),
    });
  });

  it("grants one without a count, 512 at most, and an empty list when nothing came", async () => {
    const jobs = Array.from({ length: 520 }, () => ({ queue: "fb3" }));
    await rest.post("enqueue/batch", { jobs });
    expect((await rest.post("fetch/batch", { queues: ["fb3"] })).json.jobs).toHaveLength(1);
    expect((await rest.post("fetch/batch", { queues: ["fb3"], count: 10_000 })).json.jobs).toHaveLength(512);
    const none = await server.timeOut(rest.post("fetch/batch", { queues: ["fb-none"], count: 3, timeout: 1 }));
    expect([none.status, none.json]).toEqual([200, { jobs: [] }]);
  });
});

describe("POST /ack/{job_id}", () => {
  it("works without a body; one that is no JSON completes nothing, because a result would be lost", async () => {
    for (const body of [undefined, "", " \n"]) {
      const id = await rest.add("a2");
      await rest.take("a2");
      expect((await rest.post(`ack/${id}`, body)).status).toBe(200);
      expect(await rest.job(id)).not.toHaveProperty("result");
    }
    const id = await rest.add("a2");
    await rest.take("a2");
    const answer = await rest.post(`ack/${id}`, '{"result":');
    expect([answer.status, answer.json.code, (await rest.job(id)).state]).toEqual([400, "PARSE_ERROR", "active"]);
  });

  it.each([
    ["a job that is not there", absent],
    ["what is no id at all", "nonsense"],
  ])("refuses %s", async (_name, id) => {
    const answer = await rest.post(`ack/${id}`, {});
    expect([answer.status, answer.json.code, answer.json.error]).toEqual([400, "ACK_ERROR", `job ${id} not found`]);
  });

  it("a repeated acknowledgement with the same Idempotency-Key is answered as the first", async () => {
    const id = await rest.add("a4");
    await rest.take("a4");
    for (let i = 0; i < 2; i++)
      expect((await rest.post(`ack/${id}`, { result: 1 }, { "Idempotency-Key": "ack-1" })).status).toBe(200);
  });
});

describe("POST /fail/{job_id}", () => {
  it("keeps a failure whose text was cut in the middle of a character, and what else such a worker reports", async () => {
    const id = await rest.add("half");
    await rest.take("half");
    const beat = { jobs: { [id]: { progress: { file: "caf\udce9" }, checkpoint: { at: "\ud83d" } } } };
    expect((await rest.post("heartbeat", beat)).json.jobs[id].status).toBe("ok");
    const answer = await rest.post(`fail/${id}`, { error: "no caf\udce9", backtrace: "at \ud83d" });
    expect([answer.status, answer.json.status]).toEqual([200, "retrying"]);
    const job = await rest.job(id);
    expect(job.errors).toMatchObject([{ error: "no caf\ufffd", backtrace: "at \ufffd" }]);
    expect(job).toMatchObject({ progress: { file: "caf\udce9" }, checkpoint: { at: "\ud83d" } });
  });

  it("refuses a stale fence with 409", async () => {
    const id = await rest.add("x2");
    const { fence } = await rest.take("x2");
    const stale = await rest.post(`fail/${id}`, { error: "e", fence: fence + 1000 });
    expect([stale.status, stale.json.code]).toEqual([409, "STALE_FENCE"]);
  });
});

describe("POST /heartbeat", () => {
  it("extends the lease and keeps progress and checkpoint; unknown and idle jobs are told to stop", async () => {
    const id = await rest.add("h1");
    const idle = await rest.add("h1-idle");
    await rest.take("h1", 10);
    const before = await rest.job(id);
    const answer = await rest.post("heartbeat", {
      jobs: { [id]: { progress: { done: 3 }, checkpoint: { at: 3 } }, [idle]: {}, [absent]: {}, "no-id": {} },
    });
    expect([answer.status, answer.json]).toEqual([
      200,
      {
        jobs: {
          [id]: { status: "ok", lease_expires_at: expect.any(String) },
          [idle]: expect.objectContaining({ status: "cancel" }),
          [absent]: expect.objectContaining({ status: "cancel" }),
          "no-id": expect.objectContaining({ status: "cancel" }),
        },
        lease_expires_at: answer.json.jobs[id].lease_expires_at,
      },
    ]);
    const after = await rest.job(id);
    expect(after.lease_expires_at).toBe(answer.json.lease_expires_at); // the promise is what is kept
    expect(after).toMatchObject({ progress: { done: 3 }, checkpoint: { at: 3 } });
    expect(Date.parse(after.lease_expires_at) - Date.parse(before.lease_expires_at)).toBeGreaterThanOrEqual(50_000);
  });

  it("promises for many the earliest end, and nothing for a job that its budget takes away", async () => {
    const [short, long, dear] = await Promise.all(["h5.short", "h5.long", "h5.dear"].map((queue) => rest.add(queue)));
    await rest.post("budgets", { scope: "queue", target: "h5.dear", per_job_usd: 1, on_exceed: "hold" });
    for (const [queue, timeout] of [
      ["h5.short", 5],
      ["h5.long", 600],
      ["h5.dear", 600],
    ] as const)
      await rest.take(queue, timeout);
    const { json } = await rest.post("heartbeat", {
      jobs: { [long]: {}, [short]: {}, [dear]: { usage: { cost_usd: 2 } } },
    });
    expect(json.jobs[dear]).toEqual({ status: "ok", budget_exceeded: true });
    expect(json.lease_expires_at).toBe(json.jobs[short].lease_expires_at);
    expect(Date.parse(json.jobs[long].lease_expires_at) - Date.parse(json.jobs[short].lease_expires_at)).toBe(540_000); // 600 s, and 60 s at least
  });

  it("a stale fence is told to stop, with the reason", async () => {
    const id = await rest.add("h3");
    const { fence } = await rest.take("h3");
    const { json } = await rest.post("heartbeat", { jobs: { [id]: { fence: fence + 1000 } } });
    expect(json.jobs[id]).toEqual({ status: "cancel", reason: "stale_fence" });
  });

  it("takes JSON as text under the names of RPC, and refuses what it does not know", async () => {
    const id = await rest.add("h6");
    await rest.take("h6");
    const text = { progress_json: '{"done":4}', checkpoint_json: ' {"at":4} ' };
    expect((await rest.post("heartbeat", { jobs: { [id]: text } })).json.jobs[id].status).toBe("ok");
    expect(await rest.job(id)).toMatchObject({ progress: { done: 4 }, checkpoint: { at: 4 } });
    for (const [update, field] of [
      [{ progres: { done: 5 } }, `jobs.${id}.progres`],
      [{ progress_json: "{done" }, `jobs.${id}.progress`],
      [{ progress_json: "[5]" }, `jobs.${id}.progress`],
    ] as const) {
      const answer = await rest.post("heartbeat", { jobs: { [id]: update } });
      expect([answer.status, answer.json.field]).toEqual([400, field]);
    }
    const listed = { jobs: [{ job_id: id, progress: '{"done":6}' }] };
    expect((await rest.post("heartbeat", listed)).json.jobs[id].status).toBe("ok");
    expect((await rest.post("heartbeat", { jobs: [{ job_id: id, progres: {} }] })).status).toBe(400);
    expect((await rest.post(`ack/${id}`, { result_json: '{"n":1}' })).status).toBe(200);
    expect(await rest.job(id)).toMatchObject({ progress: { done: 6 }, result: { n: 1 } });
  });
});
