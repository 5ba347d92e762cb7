import { beforeAll, describe, expect, it } from "vitest";
import { withVirtualClock } from "../src/index.js";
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

  it("refuses a request without queues", async () => {
    for (const path of ["fetch", "fetch/batch"]) {
      const answer = await rest.post(path, { worker_id: "w" });
      expect([answer.status, answer.json]).toEqual([
        400,
        { error: "queues is required", code: "VALIDATION_ERROR", reason: "REQUIRED", field: "queues" },
      ]);
    }
  });

  it("a lease that ends gives the job to the next one, with the attempt after it and a higher fence", async () => {
    const id = await rest.add("lease", { retry_backoff: "none" });
    const first = await rest.take("lease", 1);
    await server.advance(1010);
    const second = await rest.take("lease", 5);
    expect(second.job_id).toBe(id);
    expect(second.attempt).toBe(2);
    expect(second.fence).toBeGreaterThan(first.fence);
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
  it("completes the job with its result, once", async () => {
    const id = await rest.add("a1");
    await rest.take("a1");
    const answer = await rest.post(`ack/${id}`, { result: { ok: true }, checkpoint: { last: 1 } });
    expect([answer.status, answer.json]).toEqual([200, { status: "ok" }]);
    const job = await rest.job(id);
    expect(job).toMatchObject({ state: "completed", result: { ok: true }, checkpoint: { last: 1 }, attempt: 1 });
    expect(job.completed_at).toBeDefined();
    for (const gone of ["worker_id", "hostname", "lease_expires_at", "fence"]) expect(job).not.toHaveProperty(gone);
    const again = await rest.post(`ack/${id}`);
    expect([again.status, again.json.code, again.json.error]).toEqual([400, "ACK_ERROR", `job ${id} is not active`]);
  });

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

  it("refuses a stale fence with 409 and takes the right one", async () => {
    const id = await rest.add("a3", { retry_backoff: "none" });
    const first = await rest.take("a3", 1);
    await server.advance(1010);
    const second = await rest.take("a3", 5);
    const stale = await rest.post(`ack/${id}`, { fence: first.fence });
    expect([stale.status, stale.json.code]).toEqual([409, "STALE_FENCE"]);
    expect((await rest.job(id)).state).toBe("active");
    expect((await rest.post(`ack/${id}`, { fence: second.fence })).status).toBe(200);
  });

  it("a repeated acknowledgement with the same Idempotency-Key is answered as the first", async () => {
    const id = await rest.add("a4");
    await rest.take("a4");
    for (let i = 0; i < 2; i++)
      expect((await rest.post(`ack/${id}`, { result: 1 }, { "Idempotency-Key": "ack-1" })).status).toBe(200);
  });
});

describe("POST /ack/batch", () => {
  it("counts what was completed and skips what is not active, each job once", async () => {
    const ids = [await rest.add("ab"), await rest.add("ab"), await rest.add("ab")];
    await rest.take("ab");
    await rest.take("ab");
    const acks = [
      { job_id: ids[0], result: { r: 1 } },
      { job_id: ids[0] },
      { job_id: ids[1] },
      { job_id: ids[2] },
      { job_id: absent },
    ];
    const answer = await rest.post("ack/batch", { acks });
    expect([answer.status, answer.json]).toEqual([200, { acked: 2 }]);
    expect(await rest.job(ids[0])).toMatchObject({ state: "completed", result: { r: 1 } });
    expect((await rest.job(ids[2])).state).toBe("pending");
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

  it("retries until the attempts are used up, then the job is dead with every error kept", async () => {
    const { rest } = await serve({}, undefined, { configure: withVirtualClock });
    const advance = (ms: number) => rest.post("dev/clock", { duration_ms: ms, settle: false });
    const id = await rest.add("x1", { max_retries: 2, retry_backoff: "fixed", retry_base_delay: "150ms" });
    await rest.take("x1");
    const first = await rest.post(`fail/${id}`, { error: "boom", backtrace: "at line 1" });
    expect([first.status, first.json]).toEqual([
      200,
      { status: "retrying", next_attempt_at: expect.any(String), attempts_remaining: 1 },
    ]);
    const { now } = (await advance(149)).json;
    expect(Date.parse(first.json.next_attempt_at) - Date.parse(now)).toBe(1);
    expect(await rest.job(id)).toMatchObject({ state: "retrying", scheduled_at: first.json.next_attempt_at });
    await advance(1);
    const again = await rest.take("x1", 5);
    expect(again.attempt).toBe(2);
    const second = await rest.post(`fail/${id}`, { error: "boom again" });
    expect(second.json).toEqual({ status: "dead", attempts_remaining: 0 });
    const job = await rest.job(id);
    expect(job.state).toBe("dead");
    expect(job.failed_at).toBeDefined();
    const times = { started_at: expect.any(String), created_at: expect.any(String) };
    const ofWorker = { job_id: id, worker_id: "w1", kind: "handler", ...times };
    expect(job.errors).toEqual([
      { id: 1, attempt: 1, error: "boom", backtrace: "at line 1", ...ofWorker },
      { id: 2, attempt: 2, error: "boom again", ...ofWorker },
    ]);
  });

  it.each([
    ["none", 1, 0],
    ["fixed", 1000, 1000],
    ["linear", 1000, 2000],
    ["exponential", 1000, 2000],
    ["something else", 1000, 2000],
  ])("back-off %s: the second failure waits as the table says", async (retry_backoff, _first, second) => {
    const queue = `back-off-${retry_backoff}`;
    const id = await rest.add(queue, {
      retry_backoff,
      retry_base_delay: retry_backoff === "none" ? "1s" : "1s",
      max_retries: 9,
    });
    const fail = async (): Promise<number> => {
      await rest.take(queue);
      const { json } = await rest.post(`fail/${id}`, { error: "e" });
      const { failed_at } = await rest.job(id);
      return Date.parse(json.next_attempt_at) - Date.parse(failed_at);
    };
    expect(await fail()).toBe(retry_backoff === "none" ? 0 : 1000);
    // The next attempt is moved forward by hand.
    if (retry_backoff === "none") await server.advance(5);
    else await rest.post(`jobs/${id}/retry`);
    expect(await fail()).toBe(second);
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

  it("tells the worker of a cancelled job to stop", async () => {
    const id = await rest.add("h2");
    await rest.take("h2");
    expect((await rest.post(`jobs/${id}/cancel`)).json).toEqual({ status: "cancelling" });
    expect((await rest.post("heartbeat", { jobs: { [id]: {} } })).json.jobs[id].status).toBe("cancel");
    const late = await rest.post(`ack/${id}`);
    expect([late.status, late.json.code]).toEqual([400, "ACK_ERROR"]);
    expect(await rest.job(id)).toMatchObject({ state: "cancelled", worker_id: "w1" });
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

  it("refuses progress that is no object, for the whole request", async () => {
    const id = await rest.add("h4");
    await rest.take("h4");
    const answer = await rest.post("heartbeat", { jobs: { [id]: { progress: [1] } } });
    expect(answer.status).toBe(400);
    expect(await rest.job(id)).not.toHaveProperty("progress");
  });
});
