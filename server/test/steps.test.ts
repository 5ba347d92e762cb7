// Durable steps over REST: what the server adds to the engine, such as validation, permissions, shards and the archive.
import { beforeAll, describe, expect, it } from "vitest";
import type { TestServer } from "./harness.js";
import type { Rest } from "./rest.js";
import { layouts } from "./tenant-layouts.js";

describe.each(layouts)("$name", (layout) => {
  let server: TestServer;
  let root: Rest;
  let rest: Rest;

  async function withKey(key: object): Promise<Rest> {
    const { json } = await root.post("auth/keys", { namespace: "acme", role: "admin", ...key });
    return server.rest.with({ "x-api-key": json.api_key });
  }

  beforeAll(async () => {
    server = await layout.serve({ "admin-password": "open sesame" });
    root = server.rest.with({ "x-api-key": "open sesame" });
    rest = await withKey({ name: "alice" });
  });

  async function start(queue: string, options = {}) {
    await rest.add(queue, options);
    const { job_id, fence } = await rest.take(queue, 600);
    return { job_id, fence };
  }

  async function write(updates: object[], client = rest) {
    const { status, json, text } = await client.post("steps", { updates });
    expect(status, text).toBe(200);
    return json.results;
  }

  const stepsOf = async (id: string) => (await rest.get(`jobs/${id}/steps`)).json;
  const run = { name: "run", run: { result: 1 } };
  const call = (job: object) => ({ name: "call", call: { job } });

  it("wakes a waiting fetch, and keeps large results and signals after the job has finished", async () => {
    const large = "x".repeat(5000);
    const job = await start("order", { unique_key: "order-1" });
    const steps = [
      { name: "run", run: { result: large } },
      call({ queue: "ship" }),
      { name: "paid", wait: { signals: ["paid"] } },
      { name: "nap", wait: { timeout_ms: 1000 } },
    ];
    const [written] = await write([{ ...job, steps, suspend: { steps: ["call", "paid", "nap"], count: 3 } }]);
    expect(written).toMatchObject({ state: "scheduled", steps: [{ result: large }, { state: "open" }, {}, {}] });
    expect(await rest.job(job.job_id)).toMatchObject({ suspended: true, step_count: 4 });

    expect((await rest.post("queues/ship/retention", { completed_ms: 0 })).status).toBe(200);
    const child = await rest.take("ship");
    expect(await rest.job(child.job_id)).toMatchObject({ parent_id: job.job_id, parent_step: "call" });
    await rest.post(`ack/${child.job_id}`, { result: large });
    for (const name of ["paid", "unread"])
      await rest.post("signals", { queue: "order", unique_key: "order-1", name, value: large });
    const waiting = rest.take("order", 30);
    await server.whenFetchesWait();
    await server.advance(1000);
    const { steps_cursor, attempt } = await waiting;
    const changes = (await rest.get(`jobs/${job.job_id}/steps?cursor=${written.cursor}`)).json;
    expect([attempt, changes.cursor, changes.steps.length]).toEqual([1, steps_cursor, 3]);
    const beat = await rest.post("heartbeat", { jobs: { [job.job_id]: {} } });
    expect(beat.json.jobs[job.job_id].steps_cursor).toBe(steps_cursor);

    await rest.post(`ack/${job.job_id}`, {});
    expect((await rest.job(job.job_id)).step_count).toBe(4);
    expect(await stepsOf(job.job_id)).toMatchObject({
      steps: [{ result: large }, { result: large }, { result: large }, { trigger: "timeout" }],
      unread_signals: [{ name: "unread", value: large }],
    });
    expect((await rest.post(`jobs/${job.job_id}/retry`, { from_step: "paid" })).status).toBe(200);
    expect((await stepsOf(job.job_id)).unread_signals).toMatchObject([
      { name: "paid", value: large },
      { name: "unread" },
    ]);
  });

  it("rejects each bad update by itself, and names its step", async () => {
    const [bad, good] = [await start("mixed"), await start("mixed")];
    const mistakes = [
      ["TOO_LARGE", "steps[1].run.result_json", { run: { result: "x".repeat(300_000) } }],
      ["INVALID_VALUE", "steps[1]", { run: {}, wait: {} }],
      ["INVALID_VALUE", "steps[1].wait.question", { wait: { question: "?", signals: ["s"] } }],
      ["INVALID_VALUE", "steps[1].call.job.unique_key", call({ queue: "c", unique_key: "k" })],
      ["INVALID_VALUE", "steps[1].call.job.expire_after", call({ queue: "c", expire_after: "soon" })],
      ["NOT_FOUND", "call.job.flow.limits[0].name", call({ queue: "c", flow: { limits: [{ name: "none" }] } })],
      ["TOO_LARGE", "steps[1]", { wait: { deadline: "9000-01-01T00:00:00Z" } }],
    ] as const;
    const updates = mistakes.map(([, , step]) => ({ ...bad, steps: [run, { ...step, name: "wrong" }] }));
    expect(await write([...updates, { ...good, steps: [run] }])).toMatchObject([
      ...mistakes.map(([reason, field]) => ({
        error: { reason, field, message: expect.stringMatching(/^Step "wrong": /) },
      })),
      { state: "active", steps: [{ name: "run", result: 1 }] },
    ]);
    expect((await rest.post("steps", { updates: [{ ...bad, steps: [run] }], validate_only: true })).status).toBe(200);
    expect((await stepsOf(bad.job_id)).steps).toEqual([]);
  });

  it("lets a caller add only the children that it could enqueue, and hides steps from other namespaces", async () => {
    const job = await start("guarded");
    await root.post("auth/roles", { name: "stepper", permissions: [{ resource: "steps", actions: ["write"] }] });
    const updates = [
      { ...job, steps: [call({ queue: "secret" })] },
      { ...job, steps: [run] },
    ];
    for (const key of [{ role: "stepper" }, { role: "worker", queue_scope: "guarded" }])
      expect(await write(updates, await withKey({ name: key.role, ...key }))).toMatchObject([
        { error: { code: "permission_denied" } },
        { state: "active" },
      ]);
    const stranger = await withKey({ name: "stranger", namespace: "umbrella" });
    expect(await write([job], stranger)).toEqual([
      { action: "lease_lost", error: expect.objectContaining({ reason: "WRONG_STATE" }) },
    ]);
    for (const _state of ["active", "cancelled"]) {
      expect((await stranger.get(`jobs/${job.job_id}/steps`)).status).toBe(404);
      expect((await stranger.post("signals", { job_id: job.job_id, name: "s" })).status).toBe(404);
      await rest.post(`jobs/${job.job_id}/cancel`, { force: true });
    }
  });

  it.each([false, true])("cancels jobs with steps in bulk, at once only with force (async: %s)", async (async) => {
    const job = await start(`undo-${async}`);
    const [{ cursor }] = await write([{ ...job, steps: [run] }]);
    const cancel = (more: object) =>
      rest.post("jobs/bulk", { action: "cancel", job_ids: [job.job_id], async, ...more });
    await cancel({ note: "wrong address" });
    await expect.poll(() => rest.job(job.job_id)).toMatchObject({ state: "active", cancelling: true });
    const { jobs } = (await rest.post("heartbeat", { jobs: { [job.job_id]: { fence: job.fence } } })).json;
    expect(jobs[job.job_id].steps_cursor).not.toBe(cursor);
    expect(await write([{ ...job, cursor }])).toMatchObject([
      { cancelling: true, cursor: jobs[job.job_id].steps_cursor },
    ]);
    expect((await cancel({ action: "delete", force: true })).text).toContain("`force` can only be used");
    await cancel({ force: true });
    await expect.poll(() => rest.job(job.job_id)).toMatchObject({ state: "cancelled" });
  });

  it("shows questions in searches, and answers them by their IDs", async () => {
    const job = await start("review");
    const steps = ["first", "second", "third"].map((name) => ({ name, wait: { question: `${name}?` } }));
    await write([{ ...job, steps, suspend: { steps: ["first", "second", "third"], count: 3 } }]);
    await server.idle();
    const { jobs } = (await rest.post("jobs/search", { queue: "review", state: ["held"] })).json;
    expect(jobs).toMatchObject([{ hold_reason: "first?", held_at: expect.any(String) }]);
    const [first, second, third] = (await stepsOf(job.job_id)).steps.map((step: { hold_id: string }) => step.hold_id);
    expect(jobs[0].holds).toMatchObject([{ id: first, kind: "question", step: "first" }]);
    await rest.post(`jobs/${job.job_id}/approve`, { hold_id: third, note: "fine" });
    await rest.post(`jobs/${job.job_id}/reject`, { hold_id: first, note: "too dear" });
    await rest.post(`jobs/${job.job_id}/approve`, { hold_id: second });
    const answers = (await stepsOf(job.job_id)).steps as Record<string, unknown>[];
    expect(answers.map(({ name, approved = false, actor, note = "" }) => [name, approved, actor, note])).toEqual([
      ["third", true, "alice", "fine"],
      ["first", false, "alice", "too dear"],
      ["second", true, "alice", ""],
    ]);
    expect((await rest.job(job.job_id)).state).toBe("pending");
  });
});
