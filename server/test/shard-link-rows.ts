import { describe, expect, test } from "vitest";
import type { OneAndFour } from "./one-and-four.js";
import type { Rest } from "./rest.js";
import { inEachShard } from "./shard-more-rows.js";
import { hour, queues } from "./shard-rows.js";

export async function move(rest: Rest, id: string, queue: string): Promise<void> {
  expect((await rest.post(`jobs/${id}/move`, { queue })).json).toMatchObject({ status: "moved" });
}

/** Ends the next job of a queue. Returns its ID. */
export async function work(rest: Rest, queue: string, how: "ack" | "fail" = "ack"): Promise<string> {
  const { job_id } = await rest.take(queue, hour);
  expect((await rest.post(`${how}/${job_id}`, how === "fail" ? { error: "no" } : {})).status).toBe(200);
  return job_id;
}

/** Like `everyRow`: jobs that have keys or links, and are moved or added by a step. */
/** Run these before other tests add chains, because they compare the list of chains. */
export function relationRows(pair: () => OneAndFour): void {
  describe("relations between shards", () => {
    test("a chain goes through queues of several shards, with a result from step to step", async () => {
      await pair().same(async ({ rest }) => {
        const steps = queues.map((queue) => ({ queue: `step-${queue}`, payload: { queue } }));
        const { json } = await rest.post("enqueue", { queue: steps[0].queue, chain: { steps, on_exit: steps[1] } });
        const payloads: unknown[] = [];
        for (const { queue } of [...steps, steps[1]]) {
          const job = await rest.post("fetch", { queues: [queue], worker_id: "w", hostname: "h", timeout: hour });
          payloads.push(job.json.payload);
          await rest.post(`ack/${job.json.job_id}`, { result: { from: queue } });
        }
        const { chain_id: id } = await rest.job(json.job_id);
        await expect.poll(async () => (await rest.get(`chains/${id}`)).json.on_exit?.job_id).toMatch(/^job_/);
        const listed = (await rest.get("chains?limit=1")).json.chains;
        return [payloads, (await rest.get(`chains/${id}`)).json, listed];
      });
    });

    test("a batch ends when its jobs in all shards have ended", async () => {
      await pair().same(async ({ rest }) => {
        const names = queues.map((queue) => `batch-${queue}`);
        const open = await rest.post("batch", { callback_queue: "batch-done" });
        for (const queue of names) await rest.add(queue, { batch_id: open.json.batch_id });
        const seen = [(await rest.get(`batches/${open.json.batch_id}`)).json];
        await rest.post(`batch/${open.json.batch_id}/seal`);
        const whole = { jobs: names.map((queue) => ({ queue })), batch: { callback_queue: "batch-done" } };
        const { json } = await rest.post("enqueue/batch", whole);
        for (let left = 2 * names.length; left > 0; left--) {
          const { job_id } = (await rest.post("fetch", { queues: names, worker_id: "w", hostname: "h", timeout: hour }))
            .json;
          await rest.post(`ack/${job_id}`);
        }
        for (let callbacks = 2; callbacks > 0; callbacks--) await rest.take("batch-done", hour);
        for (const id of [open.json.batch_id, json.batch_id]) {
          await expect.poll(async () => (await rest.get(`batches/${id}`)).json.callback_job_id).toMatch(/^job_/);
          seen.push((await rest.get(`batches/${id}`)).json);
        }
        return seen;
      });
    });

    test("a job waits for jobs of other shards", async () => {
      await pair().same(async ({ rest }) => {
        const first = await rest.add("before-alpha");
        const second = await rest.add("before-beta");
        const last = await rest.add("after", { depends_on: [first, second] });
        const before = (await rest.get(`jobs/${last}/dependencies`)).json;
        for (const queue of ["before-alpha", "before-beta"])
          await rest.post(`ack/${(await rest.take(queue, hour)).job_id}`);
        expect((await rest.take("after", hour)).job_id).toBe(last);
        return [before, (await rest.get(`jobs/${last}/dependencies`)).json];
      });
    });
  });

  test("jobs, schedules and steps go to queues of other shards", async () => {
    await pair().same(async ({ rest }) => {
      const seen: unknown[] = [];
      const live = await rest.add("from-alpha", { payload: { n: 1 } });
      const dead = await rest.add("from-beta", { max_retries: 0 });
      await rest.post(`fail/${(await rest.take("from-beta", hour)).job_id}`, { error: "no" });
      for (const id of [live, dead])
        for (const queue of queues) {
          expect((await rest.post(`jobs/${id}/move`, { queue: `to-${queue}` })).status).toBe(200);
          seen.push(await rest.job(id));
        }
      expect((await rest.post(`jobs/${dead}/retry`)).status).toBe(200);
      for (let left = 2; left > 0; left--) seen.push((await rest.take("to-zeta", hour)).payload);
      for (const queue of queues) {
        const { status } = await rest.call("PUT", "schedules/wandering", {
          cron: "@every 1h",
          job: { queue: `to-${queue}` },
        });
        expect(status).toBeLessThan(300);
        seen.push((await rest.get("schedules")).json);
      }
      expect((await rest.post("schedules/wandering/run")).status).toBe(201);
      const parent = await rest.take("to-zeta", hour);
      const jobs = queues.map((queue) => ({ queue: `step-to-${queue}`, payload: { queue } }));
      const { json } = await rest.post(`jobs/${parent.job_id}/step`, { fence: parent.fence, jobs });
      for (const [n, { queue }] of jobs.entries()) expect((await rest.take(queue, hour)).job_id).toBe(json.job_ids[n]);
      return [seen, json, (await rest.get(`jobs/${parent.job_id}/children`)).json.total];
    });
  });
}

export function linkRows(pair: () => OneAndFour): void {
  test("a job that is moved holds the unique key of its first queue until it ends", async () => {
    await pair().same(async ({ rest }) => {
      const names = inEachShard("unique");
      const seen: unknown[] = [];
      const add = async (unique_key: string, more = {}, queue = names[1]): Promise<string> => {
        const { json } = await rest.post("enqueue", { queue, unique_key, ...more });
        seen.push(json);
        return json.job_id;
      };
      const id = await add("a");
      for (const shard of [2, 1, 3, 0]) {
        await move(rest, id, names[shard]);
        expect(await add("a")).toBe(id);
      }
      expect(await add("a", {}, names[0])).not.toBe(id);
      await work(rest, names[0]);
      const next = await add("a");
      await move(rest, next, names[2]);
      await rest.post(`jobs/${next}/cancel`);
      expect(new Set([id, next, await add("a")]).size).toBe(3);

      const kept = await add("b", { unique_period: hour });
      await move(rest, kept, names[3]);
      await work(rest, names[3]);
      expect(await add("b")).toBe(kept);
      await rest.delete(`jobs/${kept}`);
      expect(await add("b")).not.toBe(kept);
      return seen;
    });
  });

  test("a batch and a parent count a job that is moved through all shards", async () => {
    await pair().same(async ({ rest }) => {
      const names = inEachShard("member");
      const callback_queue = inEachShard("member-done")[1];
      const { batch_id } = (await rest.post("batch", { callback_queue })).json;
      const parent_id = await rest.add("member-parent");
      const id = await rest.add(names[2], { batch_id, parent_id });
      const seen: unknown[] = [];
      for (const [at, shard] of [3, 1, 0, 2, 3, 1, 0].entries()) {
        if (at === 3) await rest.post(`batch/${batch_id}/seal`);
        await move(rest, id, names[shard]);
        seen.push((await rest.get(`batches/${batch_id}`)).json);
      }
      expect((await rest.post(`jobs/${id}/move`, { queue: `other::${names[2]}` })).json.reason).toBe("WRONG_STATE");
      await work(rest, names[0]);
      await work(rest, callback_queue);
      for (const path of [`batches/${batch_id}`, `jobs/${parent_id}/children`])
        expect((await rest.get(path)).json).toMatchObject({ total: 1, succeeded: 1 });
      return seen;
    });
  });

  test("a chain goes on from a step that is moved, also after it has died", async () => {
    await pair().same(async ({ rest }) => {
      const names = inEachShard("moved-step");
      const steps = [0, 1].map((shard) => ({ queue: names[shard] }));
      const id = await rest.add(names[0], { max_retries: 0, chain: { steps } });
      const { chain_id } = await rest.job(id);
      const seen: { state: string }[] = [];
      const look = async () => seen.push((await rest.get(`chains/${chain_id}`)).json);
      await move(rest, id, names[2]);
      await look();
      await work(rest, names[2], "fail");
      await move(rest, id, names[3]);
      await look();
      await rest.post(`jobs/${id}/retry`);
      await work(rest, names[3]);
      await work(rest, names[1]);
      // The chain has ended, so this starts no further step.
      await move(rest, id, names[0]);
      await rest.post(`jobs/${id}/retry`);
      await work(rest, names[0]);
      await look();
      expect(seen.map(({ state }) => state)).toEqual(["running", "failed", "completed"]);
      return seen;
    });
  });

  test("jobs wait for their dependencies wherever a bulk operation moves both", async () => {
    await pair().same(async ({ rest }) => {
      const names = inEachShard("waits");
      const done = await rest.add(names[3]);
      await work(rest, names[3]);
      const first = await rest.add(names[0], { priority: "5" });
      const second = await rest.add(names[0], { depends_on: [first, done] });
      const third = await rest.add(names[1], { depends_on: [second], priority: "high" });
      for (const shard of [2, 0, 3]) {
        const bulk = { action: "move", job_ids: [third, first, second], move_to_queue: names[shard] };
        expect((await rest.post("jobs/bulk", bulk)).json.affected).toBe(3);
      }
      await move(rest, second, names[1]);
      const order = [await work(rest, names[3]), await work(rest, names[1]), await work(rest, names[3])];
      expect(order).toEqual([first, second, third]);
    });
  });

  test("a step adds jobs with a batch and idempotency keys to all shards", async () => {
    await pair().same(async ({ rest }) => {
      const names = inEachShard("child");
      const callback_queue = inEachShard("child-done")[2];
      const { batch_id } = (await rest.post("batch", { callback_queue })).json;
      const done = await rest.add(names[3], { idempotency_key: "child done" });
      await work(rest, names[3]);
      const id = await rest.add(names[1]);
      await rest.take(names[1], hour);
      const job = (queue: string) => ({ queue, batch_id, idempotency_key: queue });
      const jobs = [...names.map(job), job(names[0]), { queue: names[0], idempotency_key: "child done" }];
      const { json } = await rest.post(`jobs/${id}/step`, { jobs });
      expect(json.job_ids.slice(4)).toEqual([json.job_ids[0], done]);
      const again = await rest.post("enqueue", { queue: names[2], idempotency_key: names[3] });
      await rest.post(`batch/${batch_id}/seal`);
      const batch = (await rest.get(`batches/${batch_id}`)).json;
      expect(batch).toMatchObject({ total: 4, pending: 4 });
      for (const [at, queue] of names.entries()) expect(await work(rest, queue)).toBe(json.job_ids[at]);
      await work(rest, callback_queue);
      return [json, again.json, batch];
    });
  });

  test("a batch can be named with its namespace", async () => {
    await pair().same(async ({ rest }) => {
      const names = inEachShard("prefixed");
      const callback_queue = inEachShard("prefixed-done")[3];
      const batch_id = `default::${(await rest.post("batch", { callback_queue })).json.batch_id}`;
      for (const queue of names.slice(1)) await rest.add(queue, { batch_id });
      const sealed = await rest.post(`batch/${batch_id}/seal`);
      const late = await rest.post("enqueue", { queue: names[0], batch_id });
      const seen = [sealed.json, late.json.error, (await rest.get(`batches/${batch_id}`)).json];
      for (const queue of [...names.slice(1), callback_queue]) await work(rest, queue);
      return seen;
    });
  });
}
