// What operators see of waiting workflows: a queue's counts, the list of steps, searches, bulk actions and metrics.
import { beforeAll, describe, expect, it } from "vitest";
import type { TestServer } from "./harness.js";
import type { Rest } from "./rest.js";
import { call, question, run, signal, sleep, startJob, suspendAt, writeSteps } from "./step-updates.js";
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

  /** Adds a job that waits for all of these steps. */
  async function suspend(queue: string, ...steps: { name: string }[]): Promise<string> {
    const lease = await startJob(rest, queue);
    await suspendAt(rest, lease, ...steps);
    return lease.job_id;
  }

  async function rows(queue: string, client = rest): Promise<string[]> {
    const { json } = await client.get(`jobs/waiting-steps?queue=${queue}`);
    return json.steps.map((row: object) => Object.values(row).join(" "));
  }

  async function search(filter: object): Promise<string[]> {
    const { status, json, text } = await rest.post("jobs/search", { ...filter, order: "asc" });
    expect(status, text).toBe(200);
    return json.jobs.map(({ id }: { id: string }) => id);
  }

  it("tells a function in its backoff from a sleep", async () => {
    const lease = await startJob(rest, "outage");
    await writeSteps(rest, lease, { start: [run("charge")] });
    await writeSteps(rest, lease, { finish: [{ name: "charge", run: 1, error: "down", retry_after_ms: 60_000 }] });
    await suspendAt(rest, lease, run("charge"));
    expect(await rows("outage")).toEqual(["outage charge attempt 1 0 0"]);
    expect(await search({ waiting_for: ["attempt"] })).toEqual([lease.job_id]);
    await rest.post(`jobs/${lease.job_id}/cancel`);
  });

  it("counts, lists, finds and cancels the jobs that wait at a step", async () => {
    const queue = "order";
    const first = await suspend(queue, signal("paid-user1"), sleep("nap"));
    await server.advance(5000);
    const between = new Date(server.clock.nowMs()).toISOString();
    await server.advance(3000);
    const second = await suspend(queue, signal("paid-user22"), signal("paid-user23"));
    await server.advance(1000);
    const third = await suspend(queue, signal("paid-user3"), question("review"));
    await rest.add(queue, { delay_ms: 60_000 });
    await server.advance(1000);

    expect((await rest.get("queues/order")).json).toMatchObject({ scheduled: 1, held: 1, waiting: 2 });
    expect(await rows(queue)).toEqual([
      "order paid-user* signal 3 10000 2000",
      "order nap sleep 1 10000 10000",
      "order review question 1 1000 1000",
    ]);
    expect((await rest.get("jobs/waiting-steps?limit=1")).json).toMatchObject({ jobs: 3, omitted: 2 });

    expect(await search({ waiting_step: "paid-user*" })).toEqual([first, second, third]);
    expect(await search({ waiting_step: "paid-user23" })).toEqual([second]);
    expect(await search({ waiting_for: ["sleep", "question"] })).toEqual([first, third]);
    expect(await search({ waiting_since_before: between })).toEqual([first]);
    expect(await search({ waiting_since_after: between })).toEqual([second, third]);
    // One step must meet all conditions.
    expect(await search({ waiting_step: "nap", waiting_for: ["signal"] })).toEqual([]);
    expect((await rest.post("jobs/search", { waiting_for: ["singal"] })).status).toBe(400);
    const { counts } = (await rest.post("jobs/count", { by: ["waiting_step", "waiting_for"] })).json;
    expect(counts.map(({ value, count }: { value: string; count: number }) => `${value} ${count}`)).toEqual([
      ...["paid-user* 3", "nap 1", "review 1"],
      ...["signal 3", "question 1", "sleep 1"],
    ]);

    // A job that goes on waiting leaves the step that has finished.
    await rest.post("signals", { job_id: first, name: "paid-user1" });
    await rest.post("signals", { job_id: second, name: "paid-user22" });
    expect(await search({ waiting_step: "paid-user*" })).toEqual([second, third]);
    expect(await search({ waiting_step: "paid-user22" })).toEqual([]);
    expect((await rows(queue))[0]).toBe("order paid-user* signal 2 2000 1500");

    const metrics = await (await fetch(`${server.url}/metrics`, { headers: { "x-api-key": "open sesame" } })).text();
    const labels = '{queue="acme::order",step="paid-user*",waiting_for="signal"}';
    expect(metrics).toContain(`corvo_step_waiting_jobs${labels} 2\n`);
    expect(metrics).toContain(`corvo_step_longest_wait_seconds${labels} 2\n`);

    const cancelled = await rest.post("jobs/bulk", {
      action: "delete",
      force: true,
      filter: { waiting_step: "paid-user*" },
    });
    expect(cancelled.json).toMatchObject({ affected: 2 });
    expect(await rows(queue)).toEqual(["order nap sleep 1 10000 10000"]);
  });

  it("follows children, holds, moves and a cleared queue", async () => {
    const parts = Array.from({ length: 101 }, (_, i) => call(`translate/${i}`, { queue: "part" }));
    const id = await suspend("book", ...parts);
    expect(await rows("book")).toEqual(["book translate/* child 1 0 0"]);
    expect(await search({ waiting_step: "translate/*" })).toEqual([id]);
    await rest.post(`ack/${(await rest.take("part")).job_id}`, {});
    expect(await search({ waiting_step: "translate/100" })).toEqual([id]);

    await rest.post(`jobs/${id}/hold`, {});
    expect((await rest.get("queues/book")).json).toMatchObject({ waiting: 0, held: 1 });
    await rest.post(`jobs/${id}/approve`, {});
    await rest.post(`jobs/${id}/move`, { queue: "shelf" });
    expect([await rows("book"), await rows("shelf")]).toEqual([[], ["shelf translate/* child 1 0 0"]]);
    // The rows of cleared jobs are freed a thousand at a time, and the list must not wait for that.
    const backlog = { jobs: Array(1000).fill({ queue: "shelf" }) };
    for (let i = 0; i < 5; i++) expect((await rest.post("enqueue/batch", backlog)).json.job_ids).toHaveLength(1000);
    await rest.post("queues/shelf/clear", { include_workflows: true });
    expect(await rows("shelf")).toEqual([]);
  });

  it("keeps delayed jobs on request when a queue is cleared, and does not take a sleeping workflow for one", async () => {
    const workflow = await suspend("backlog", sleep("rest"));
    const delayed = await rest.add("backlog", { scheduled_at: "2099-01-01T00:00:00Z" });
    await rest.add("backlog");
    expect((await rest.post("queues/backlog/clear", { keep_delayed: true })).json.kept).toBe(2);
    expect((await search({ queue: "backlog" })).sort()).toEqual([workflow, delayed]);
    await rest.post("queues/backlog/clear", { keep_delayed: true, include_workflows: true });
    expect(await search({ queue: "backlog" })).toEqual([delayed]);
    expect((await rest.get("queues/backlog")).json).toMatchObject({ pending: 0, scheduled: 1 });
  });

  it("shows a key only the queues of its namespace and scope", async () => {
    await suspend("secret", sleep("plan"));
    await suspend("open", sleep("rest"));
    const scoped = await withKey({ name: "bob", role: "readonly", queue_scope: "open" });
    const stranger = await withKey({ name: "eve", namespace: "globex" });
    expect(await rows("", scoped)).toEqual(["open rest sleep 1 0 0"]);
    expect((await scoped.get("jobs/waiting-steps")).json.jobs).toBe(1);
    expect(await rows("", stranger)).toEqual([]);
    for (const client of [scoped, stranger])
      for (const queue of ["secret", "acme::secret"])
        expect((await client.get(`jobs/waiting-steps?queue=${queue}`)).text).not.toContain("plan");
  });
});
