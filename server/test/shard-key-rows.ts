import { expect, test } from "vitest";
import type { OneAndFour } from "./one-and-four.js";
import { move, work } from "./shard-link-rows.js";
import { inEachShard } from "./shard-more-rows.js";
import { hour } from "./shard-rows.js";

/** Like `everyRow`: keys and batches that belong to another shard than the job of the request. */
export function keyRows(pair: () => OneAndFour): void {
  test("a step meets the unique keys of all shards, also when it is repeated", async () => {
    await pair().same(async ({ rest, rpc }) => {
      const names = inEachShard("step-unique");
      const { batch_id: batchId } = (await rest.post("batch", { callback_queue: names[0] })).json;
      const holders = await Promise.all(names.map((queue) => rest.add(queue, { unique_key: "held" })));
      const jobId = await rest.add("step-unique");
      await rest.take("step-unique", hour);
      const jobs = ["held", "free", "free"].flatMap((uniqueKey) =>
        names.map((queue) => ({ queue, uniqueKey, batchId })),
      );
      const step = () => rpc.worker.step({ jobId, jobs, requestId: "unique" });
      const first = await step();
      expect(first.jobIds.slice(0, 4)).toEqual(holders);
      expect(first.jobIds.slice(8)).toEqual(first.jobIds.slice(4, 8));
      await rest.post(`batch/${batchId}/seal`);
      for (const queue of [...names, ...names]) await work(rest, queue);
      await work(rest, names[0]); // the callback
      expect(await step()).toEqual(first);
      return [
        first,
        (await rest.get(`batches/${batchId}`)).json,
        (await rest.get(`jobs/${jobId}/children`)).json.total,
      ];
    });
  });

  test("a step's job with both keys gives its idempotency key to the job that answers", async () => {
    await pair().same(async ({ rest, rpc }) => {
      const names = inEachShard("both");
      const jobId = await rest.add(names[0]);
      await rest.take(names[0], hour);
      const unique = await rest.add(names[1], { unique_key: "held" });
      const keyed = await rest.add(names[3], { idempotency_key: "both-taken" });
      const jobs = [
        { queue: names[1], uniqueKey: "held", idempotencyKey: "both-held" },
        { queue: names[2], uniqueKey: "free", idempotencyKey: "both-free" },
        { queue: names[2], uniqueKey: "other", idempotencyKey: "both-taken" },
      ];
      const step = () => rpc.worker.step({ jobId, jobs, keep: true, requestId: "both" });
      const first = await step();
      expect([first.jobIds[0], first.jobIds[2], await step()]).toEqual([unique, keyed, first]);
      for (const queue of names)
        for (const [i, { idempotencyKey }] of jobs.entries())
          expect((await rpc.worker.enqueue({ queue, idempotencyKey })).jobId).toBe(first.jobIds[i]);
      const raced = { uniqueKey: "raced", idempotencyKey: "both-raced" };
      const [{ jobIds }, other] = await Promise.all([
        rpc.worker.step({ jobId, jobs: [{ queue: names[1], ...raced }] }),
        rpc.worker.enqueue({ queue: names[2], ...raced }),
      ]);
      expect(jobIds).toEqual([other.jobId]);
      return first;
    });
  });

  test("a step cannot repeat an idempotency key that another shard has yet to give", async () => {
    const { rest, rpc } = pair().four;
    const [queue, other] = inEachShard("later");
    const jobs = [other, queue].map((queue) => ({ queue, uniqueKey: "later", idempotencyKey: "later" }));
    const step = rpc.worker.step({ jobId: await rest.add(queue), jobs });
    await expect(step).rejects.toThrow("not supported with several shards");
  });

  test("the job of a schedule meets the idempotency keys of all shards", async () => {
    await pair().same(async ({ rest }) => {
      const names = inEachShard("slot");
      const put = async (name: string, cron: string, queue: string, idempotency_key: string) =>
        expect((await rest.post("schedules", { name, cron, job: { queue, idempotency_key } })).status).toBe(201);
      const holders = await Promise.all(["hand", "slot"].map((key) => rest.add(names[0], { idempotency_key: key })));
      await put("key-hand", "@yearly", names[1], "hand");
      expect((await rest.post("schedules/key-hand/run")).json).toMatchObject({ job_id: holders[0], duplicate: true });
      const timed = ["slot", "twin", "twin"];
      await Promise.all(timed.map((key, i) => put(`key-${i}`, "@every 1s", names[i + 1], key)));
      const all = () => Promise.all(timed.map(async (_, i) => (await rest.get(`schedules/key-${i}`)).json));
      const hadSlot = async () => (await all()).every(({ runs, skipped }) => (runs ?? 0) + (skipped ?? 0) > 0);
      await expect.poll(hadSlot, { timeout: 20_000 }).toBe(true);
      const [taken, ...twins] = await all();
      for (const name of ["hand", ...timed.keys()]) await rest.delete(`schedules/key-${name}`);
      const ids = twins.flatMap(({ last_job_id }) => last_job_id || []);
      const { job_id } = (await rest.post("enqueue", { queue: names[0], idempotency_key: "twin" })).json;
      expect([taken.runs ?? 0, ids]).toEqual([0, [job_id]]);
    });
  });

  test("a job with a request ID is added once by steps of all shards and by a batch", async () => {
    await pair().same(async ({ rest, rpc }) => {
      const parentId = await rest.add("step-once");
      const jobs = inEachShard("step-once").map((queue) => ({ queue, requestId: queue, parentId }));
      const seen = [(await rpc.worker.enqueueBatch({ jobs: jobs.slice(0, 2) })).jobIds];
      for (const queue of inEachShard("step-once-parent")) {
        const jobId = await rest.add(queue);
        await rest.take(queue, hour);
        seen.push((await rpc.worker.step({ jobId, jobs })).jobIds);
      }
      seen.push((await rpc.worker.enqueueBatch({ jobs })).jobIds);
      expect(new Set(seen.flat()).size).toBe(4);
      return seen;
    });
  });

  test("a job that runs again in another shard needs and takes its unique key", async () => {
    await pair().same(async ({ rest }) => {
      const names = inEachShard("again");
      const add = async (): Promise<string> =>
        (await rest.post("enqueue", { queue: names[1], unique_key: "k", max_retries: 0 })).json.job_id;
      const id = await add();
      await move(rest, id, names[2]);
      const seen: unknown[] = [];
      for (const verb of ["retry", "requeue"]) {
        await work(rest, names[2], "fail");
        const other = await add();
        for (const query of ["?validate_only", ""]) {
          const { json } = await rest.post(`jobs/${id}/${verb}${query}`);
          expect(json.reason).toBe("ALREADY_EXISTS");
          seen.push(json.error);
        }
        const bulk = { action: verb, job_ids: [id] };
        expect((await rest.post("jobs/bulk", bulk)).json.affected).toBe(0);
        const task = `bulk/${(await rest.post("jobs/bulk", { ...bulk, async: true })).json.bulk_operation_id}`;
        await expect.poll(async () => (await rest.get(task)).json).toMatchObject({ status: "completed", affected: 0 });
        await rest.post(`jobs/${other}/cancel`);
        expect((await rest.post(`jobs/${id}/${verb}`)).status).toBe(200);
        expect(await add()).toBe(id);
      }
      await work(rest, names[2]);
      expect(await add()).not.toBe(id);
      return seen;
    });
  });

  test("a unique key is free when the queue to which its job was moved is cleared or destroyed", async () => {
    await pair().same(async ({ rest, rpc }) => {
      const [, first, second] = inEachShard("swept");
      for (const method of ["clear", "destroy"]) {
        // More than one entry frees.
        await rpc.worker.enqueueBatch({ jobs: Array(3500).fill({ queue: second }) });
        const id = await rest.add(first, { unique_key: method });
        await move(rest, id, second);
        await (method === "clear" ? rest.post(`queues/${second}/clear`) : rest.delete(`queues/${second}`));
        expect((await rest.post("enqueue", { queue: first, unique_key: method })).json.job_id).not.toBe(id);
      }
    });
  });

  test("a batch waits again for a member that is retried, wherever it has ended and is now", async () => {
    await pair().same(async ({ rest }) => {
      const names = inEachShard("recount");
      const callback_queue = inEachShard("recount-done")[0];
      const { batch_id } = (await rest.post("batch", { callback_queue })).json;
      const last = await rest.add(names[0], { batch_id, priority: "9" });
      const id = await rest.add(names[1], { batch_id, max_retries: 0 });
      const seen: unknown[] = [];
      const look = async (numbers: object) => {
        await expect
          .poll(async () => (await rest.get(`batches/${batch_id}`)).json)
          .toMatchObject({ total: 2, ...numbers });
        seen.push((await rest.get(`batches/${batch_id}`)).json);
      };
      let at = 1;
      for (const [round, shard] of [2, 0, 1, 1, 3].entries()) {
        if (round === 2) await rest.post(`batch/${batch_id}/seal`);
        expect(await work(rest, names[at], "fail")).toBe(id);
        await move(rest, id, names[(at = shard)]);
        await look({ pending: 1, failed: 1 });
        await rest.post(`jobs/${id}/retry`);
        await look({ pending: 2, failed: 0 });
      }
      expect(await work(rest, names[0])).toBe(last);
      await look({ state: "running" });
      await work(rest, names[at]);
      await work(rest, callback_queue);
      await look({ state: "completed", succeeded: 2, failed: 0 });
      return seen;
    });
  });

  test("validate_only knows the batches of all shards, and joins none", async () => {
    await pair().same(async ({ rest }) => {
      const names = inEachShard("tried");
      const { batch_id } = (await rest.post("batch", { callback_queue: names[1] })).json;
      const jobId = await rest.add(names[2]);
      await rest.take(names[2], hour);
      const tried = async (id: string) => {
        const jobs = names.map((queue) => ({ queue, batch_id: id }));
        const answers = await Promise.all([
          ...jobs.map((job) => rest.post("enqueue?validate_only", job)),
          rest.post("enqueue/batch?validate_only", { jobs }),
          rest.post(`jobs/${jobId}/step?validate_only`, { jobs }),
        ]);
        return [...new Set(answers.map(({ json }) => json.reason))];
      };
      expect(await tried(batch_id)).toEqual([undefined]);
      expect(await tried(batch_id.replace(/_./, "_0"))).toEqual(["NOT_FOUND"]);
      expect((await rest.post(`batch/${batch_id}/seal`)).json.status).toBe("completed");
      expect(await tried(batch_id)).toEqual(["WRONG_STATE"]);
    });
  });

  test("a job is found and changed while it moves from shard to shard", async () => {
    await pair().same(async ({ rest }) => {
      const names = inEachShard("followed");
      const id = await rest.add(names[0]);
      for (const shard of [1, 2, 3, 0, 2]) {
        let hasMoved = false;
        const repeat = async (call: () => Promise<{ status: number }>): Promise<void> => {
          while (!hasMoved) expect((await call()).status).toBe(200);
        };
        await Promise.all([
          move(rest, id, names[shard]).finally(() => (hasMoved = true)),
          repeat(() => rest.get(`jobs/${id}`)),
          repeat(() => rest.post(`jobs/${id}/priority`, { priority: "high" })),
        ]);
      }
    });
  });

  test("the list of queues says which shard has each, if there are several", async () => {
    const names = inEachShard("placed");
    const shards = [pair().one, pair().four].map(async ({ rest }) => {
      for (const queue of names) await rest.add(queue);
      const queues: { name: string; shard?: number }[] = (await rest.get("queues")).json;
      return names.map((name) => queues.find((queue) => queue.name === name)!.shard);
    });
    expect(await Promise.all(shards)).toEqual([Array(4).fill(undefined), [0, 1, 2, 3]]);
  });
}
