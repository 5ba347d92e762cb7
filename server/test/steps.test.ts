// Durable steps over REST: what the server adds to the engine, such as validation, permissions, shards and the archive.
import { beforeAll, describe, expect, it } from "vitest";
import { serve, type TestServer } from "./harness.js";
import type { Rest } from "./rest.js";
import { call, completeStep, question, run, signal, sleep, startJob, suspendAt, writeSteps } from "./step-updates.js";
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

  const start = (queue: string, options = {}) => startJob(rest, queue, options);

  async function write(updates: object[], client = rest) {
    const { status, json, text } = await client.post("steps", { updates });
    expect(status, text).toBe(200);
    return json.results;
  }

  const stepsOf = async (id: string) => (await rest.get(`jobs/${id}/steps`)).json;

  it("wakes a waiting fetch, and keeps large results and signals after the job has finished", async () => {
    const large = "x".repeat(5000);
    const job = await start("order", { unique_key: "order-1" });
    await completeStep(rest, job, "run", large);
    const written = await suspendAt(rest, job, call("call", { queue: "ship" }), signal("paid"), sleep("nap", 1000));
    expect(written).toMatchObject({ action: "suspended", steps: [{ state: "open" }, {}, {}] });
    expect(await rest.job(job.job_id)).toMatchObject({ state: "waiting", step_count: 4 });

    expect((await rest.post("queues/ship/retention", { completed_ms: 0 })).status).toBe(200);
    const child = await rest.take("ship");
    expect(await rest.job(child.job_id)).toMatchObject({ parent_id: job.job_id, parent_step: "call" });
    await rest.post(`ack/${child.job_id}`, { result: large });
    for (const name of ["paid", "unread"]) await rest.post("signals", { job_id: job.job_id, name, value: large });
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
      steps: [{ result: large }, { result: large }, { result: large }, { state: "completed" }],
      unread_signals: [{ name: "unread", value: large }],
    });
    const { new_job_id } = (await rest.post(`jobs/${job.job_id}/retry`, { as_new: true, from_step: "paid" })).json;
    expect((await stepsOf(new_job_id)).steps).toMatchObject([{ result: large }, { result: large }]);
  });

  it("rejects each bad update by itself, and names its step", async () => {
    const [bad, good] = [await start("mixed"), await start("mixed")];
    const mistakes = [
      ["INVALID_VALUE", "start[1].wait", run("wrong", { wait: {} })],
      ["INVALID_VALUE", "start[1].child.unique_key", call("wrong", { queue: "c", unique_key: "k" })],
      ["INVALID_VALUE", "start[1].undo.unique_key", run("wrong", { undo: { queue: "c", unique_key: "k" } })],
      ["INVALID_VALUE", "start[1].child.expire_after", call("wrong", { queue: "c", expire_after: "soon" })],
      [
        "NOT_FOUND",
        "start[1].child.flow.limits[0].name",
        call("wrong", { queue: "c", flow: { limits: [{ name: "none" }] } }),
      ],
    ] as const;
    const updates = mistakes.map(([, , step]) => ({ ...bad, start: [run("right"), step] }));
    expect(await write([...updates, { ...good, start: [run("right")] }])).toMatchObject([
      ...mistakes.map(([reason, field]) => ({
        action: "park",
        error: { reason, field, message: expect.stringMatching(/^Step "wrong": /) },
      })),
      { run: ["right"] },
    ]);
    expect(
      (await rest.post("steps", { updates: [{ ...bad, start: [run("right")] }], validate_only: true })).status,
    ).toBe(200);
    expect((await stepsOf(bad.job_id)).steps).toEqual([]);
  });

  it("lets a caller add only the children and undos that it could enqueue, and hides steps from other namespaces", async () => {
    const job = await start("guarded");
    await root.post("auth/roles", { name: "stepper", permissions: [{ resource: "steps", actions: ["write"] }] });
    const updates = [
      { ...job, start: [call("child", { queue: "secret" })] },
      { ...job, start: [run("charge", { undo: { queue: "secret" } })] },
      { ...job, start: [run("right")] },
    ];
    for (const key of [{ role: "stepper" }, { role: "worker", queue_scope: "guarded" }])
      expect(await write(updates, await withKey({ name: key.role, ...key }))).toMatchObject([
        { error: { code: "permission_denied" } },
        { error: { code: "permission_denied" } },
        { run: ["right"] },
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

  it("enqueues an undo in the namespace of its workflow", async () => {
    const job = await start("charged");
    await completeStep(rest, job, "charge", 1, { undo: { queue: "refund" } });
    expect((await stepsOf(job.job_id)).steps[0].undos).toMatchObject([{ queue: "refund" }]);
    await rest.post(`fail/${job.job_id}`, { error: "no stock", reason: "discarded" });
    expect(await rest.take("refund")).toMatchObject({ undoing: { job_id: job.job_id, name: "charge", result: 1 } });
  });

  it("brings large results to the undos of a workflow and of its child", async () => {
    const [flight, hotel] = ["f", "h"].map((letter) => letter.repeat(5000));
    await rest.post("queues/hotels/retention", { completed_ms: 0 });
    const job = await start("trip");
    await completeStep(rest, job, "flight", flight, { undo: { queue: "voids" } });
    await writeSteps(rest, job, { start: [call("stay", { queue: "hotels" })] });
    const child = await rest.take("hotels");
    await completeStep(rest, child, "hotel", hotel, { undo: { queue: "voids" } });
    await rest.post(`ack/${child.job_id}`, {});
    await rest.post(`fail/${job.job_id}`, { error: "no car", reason: "discarded" });
    for (const result of [hotel, flight]) {
      const undo = await rest.take("voids");
      expect(undo).toMatchObject({ undoing: { completed: true, result } });
      await rest.post(`ack/${undo.job_id}`, {});
      expect(await rest.job(undo.job_id)).toMatchObject({ undoing: { job_id: job.job_id, completed: true, result } });
    }
    expect((await rest.job(job.job_id)).state).toBe("dead");
  });

  it("shows questions in searches, and answers them by their IDs", async () => {
    const job = await start("review");
    await suspendAt(rest, job, ...["first", "second", "third"].map((name) => question(name, `${name}?`)));
    await server.idle();
    const { jobs } = (await rest.post("jobs/search", { queue: "review", state: ["held"] })).json;
    expect(jobs).toMatchObject([{ hold_reason: "first?", held_at: expect.any(String) }]);
    const [first, second, third] = (await stepsOf(job.job_id)).steps.map((step: { hold_id: string }) => step.hold_id);
    expect(jobs[0].holds).toMatchObject([{ id: first, kind: "question", step: "first" }]);
    await rest.post(`jobs/${job.job_id}/approve`, { hold_id: third, note: "fine" });
    await rest.post(`jobs/${job.job_id}/reject`, { hold_id: first, note: "too dear" });
    await rest.post(`jobs/${job.job_id}/approve`, { hold_id: second });
    const answers = (await stepsOf(job.job_id)).steps as Record<string, unknown>[];
    expect(answers.map(({ name, state, actor, note = "" }) => [name, state, actor, note])).toEqual([
      ["third", "completed", "alice", "fine"],
      ["first", "failed", "alice", "too dear"],
      ["second", "completed", "alice", ""],
    ]);
    expect((await rest.job(job.job_id)).state).toBe("pending");
  });
});

it("forces a replay after each outcome only if the server was started for that", async () => {
  const forcing = await serve({}, undefined, { configure: (options) => ({ ...options, forceReplay: true }) });
  expect(await completeStep(forcing.rest, await startJob(forcing.rest, "q"), "first")).toMatchObject({
    action: "stop",
  });

  const { rest } = await serve();
  const job = await startJob(rest, "q");
  await writeSteps(rest, job, { start: [run("first")] });
  const request = { updates: [{ ...job, finish: [{ name: "first", run: 1 }] }], force_replay: true };
  const rpc = await rest.post("/corvo.v1.StepService/WriteSteps", request, { "content-type": "application/json" });
  expect([rpc.status, rpc.text]).toEqual([400, expect.stringContaining("--force-replay")]);
  expect((await rest.post("steps", request)).text).not.toContain('"stop"');
});
