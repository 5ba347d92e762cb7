import { shardOfQueue } from "@corvo/protocol";
import { expect, test } from "vitest";
import { clients } from "./harness.js";
import { Stream } from "./lifecycle-stream.js";
import type { OneAndFour } from "./one-and-four.js";
import { Receiver } from "./receiver.js";
import type { Rest } from "./rest.js";
import { hour, searchable } from "./shard-rows.js";

/** A queue for each of four shards, in their order. */
export function inEachShard(prefix: string): string[] {
  const names = Array.from({ length: 10 }, (_, n) => `${prefix}-${n}`);
  return [0, 1, 2, 3].map((shard) => names.find((name) => shardOfQueue(Buffer.from(name), 4) === shard)!);
}

async function spend(rest: Rest, queue: string, cost_usd: number, more: Record<string, unknown> = {}): Promise<void> {
  await rest.add(queue, more);
  const { job_id } = await rest.take(queue, hour);
  expect((await rest.post(`ack/${job_id}`, { usage: { cost_usd } })).status).toBe(200);
}

/** Budgets begin anew at midnight UTC. If that is near, a test begins after it. */
async function withinOneDay(): Promise<void> {
  const dayMs = 86_400_000;
  await expect.poll(() => dayMs - (Date.now() % dayMs)).toBeGreaterThan(45_000);
}

/** Like `everyRow`: idempotency keys, chains in batches, budgets, previews and callbacks. */
export function moreRows(pair: () => OneAndFour): void {
  test("requests with one idempotency key for all shards at once add one job in each namespace", async () => {
    await pair().same(async ({ rpc }) => {
      const names = ["once", "default::once", "keyed::once"].flatMap(inEachShard);
      const answers = await Promise.all(names.map((queue) => rpc.worker.enqueue({ queue, idempotencyKey: "once" })));
      expect(answers.filter(({ status }) => status === "pending")).toHaveLength(2);
      return answers.map(({ jobId }) => jobId);
    });
  });

  test("the first job of a batch or frame gets an idempotency key, also when the request is repeated", async () => {
    await pair().same(async ({ rest, rpc, url }) => {
      const names = inEachShard("keys");
      const jobs = (prefix: string) =>
        ["0a", "1b", "1a", "0b", "2a", "0a", "3c", "2c", "2b"].map(([shard, key]) => ({
          queue: names[Number(shard)],
          idempotencyKey: prefix + key,
        }));
      const stream = new Stream(clients(url).worker);
      const seen: unknown[] = [];
      for (const id of ["keys", "keys", "other keys"]) {
        seen.push(await rpc.worker.enqueueBatch({ jobs: jobs("batch"), requestId: id }));
        seen.push(await stream.ask({ requestId: 1n, enqueues: jobs("frame"), retryId: id }));
      }
      stream.end();
      const batch = await rpc.worker.enqueueBatch({ jobs: jobs("member"), batch: { callbackQueue: names[2] } });
      expect(new Set(batch.jobIds).size).toBe(3);
      const jobId = String((await rest.take(names[1], hour)).job_id);
      return [seen, batch, await rpc.worker.step({ jobId, jobs: [jobs("batch")[2], { queue: names[2] }] })];
    });
  });

  test("a batch waits for a chain that goes through all shards and comes back", async () => {
    await pair().same(async ({ rest }) => {
      const names = inEachShard("way");
      const callback_queue = inEachShard("way-done")[1];
      const { batch_id } = (await rest.post("batch", { callback_queue })).json;
      const steps = [2, 3, 2, 1, 0, 3].map((shard) => ({ queue: names[shard] }));
      await rest.add(steps[0].queue, { batch_id, chain: { steps } });
      for (const [at, { queue }] of steps.entries()) {
        const { job_id } = await rest.take(queue, hour);
        if (at === 1) await rest.post(`batch/${batch_id}/seal`);
        expect((await rest.get(`batches/${batch_id}`)).json.state).toBe(at === 0 ? "open" : "running");
        await rest.post(`ack/${job_id}`);
      }
      await rest.take(callback_queue, hour);
      expect((await rest.get(`batches/${batch_id}`)).json).toMatchObject({ total: 1, succeeded: 1 });
    });
  });

  test("a budget of all queues begins with the costs of every shard, and stops them all", async () => {
    await withinOneDay();
    await pair().same(async ({ rest }) => {
      const names = inEachShard("all");
      for (const queue of names.slice(0, 3)) await spend(rest, queue, 0.25);
      await rest.post("budgets", { scope: "global", daily_usd: 0.75, on_exceed: "reject" });
      const { json } = await rest.get("budgets");
      expect(json).toMatchObject([{ spent_usd: 0.75, exceeded: true }]);
      for (const queue of names) await expect(rest.take(queue, hour)).rejects.toThrow("429");
      expect((await rest.delete("budgets/global/*")).status).toBe(200);
      for (const queue of names) await spend(rest, queue, 0);
      return [json, (await rest.get("budgets")).json];
    });
  });

  test("a budget of a tag adds up all shards, alerts once, and holds jobs until it is raised", async () => {
    await withinOneDay();
    await pair().same(async ({ rest }) => {
      const names = inEachShard("tagged");
      const tags = { team: "x" };
      const { last_seq: before } = (await rest.get("cluster/events?limit=1")).json;
      await rest.post("budgets", { scope: "tag", target: "team=x", daily_usd: 1 });
      for (const queue of [names[1], names[0]]) await spend(rest, queue, 0.25, { tags });
      await spend(rest, names[2], 0.5, { tags });
      const stopped = [names[3], names[0]];
      const ids = await Promise.all(stopped.map((queue) => rest.add(queue, { tags })));
      const fetching = Promise.all(stopped.map((queue) => rest.take(queue, hour)));
      const { json } = await rest.get("budgets");
      expect(json).toMatchObject([{ spent_usd: 1, exceeded: true }]);
      for (const id of ids) await expect.poll(async () => (await rest.job(id)).state).toBe("held");
      await rest.post("budgets", { scope: "tag", target: "team=x", daily_usd: 2 });
      expect((await fetching).map(({ job_id }) => job_id)).toEqual(ids);
      const { events } = (await rest.get(`cluster/events?after_seq=${before}&limit=1000`)).json;
      const alerts = events.filter(({ type }: { type: string }) => type === "budget_exceeded");
      expect(alerts).toMatchObject([{ queue: names[2] }]);
      expect((await rest.delete("budgets/tag/team=x")).status).toBe(200);
      return [json, alerts];
    });
  });

  test("pages of schedules have each one once", async () => {
    await pair().same(async ({ rest }) => {
      const names = [...inEachShard("paged"), ...inEachShard("paged-too"), ...inEachShard("paged-also").slice(1, 2)];
      for (const name of names) await rest.post("schedules", { name, cron: "@yearly", job: { queue: name } });
      const seen: string[] = [];
      let token = "";
      do {
        const { json } = await rest.get(`schedules?limit=2&page_token=${token}`);
        seen.push(...json.schedules.map(({ name }: { name: string }) => name));
        token = json.next_page_token ?? "";
      } while (token !== "");
      expect(seen.filter((name) => name.startsWith("paged")).sort()).toEqual(names.toSorted());
      for (const name of names) await rest.delete(`schedules/${name}`);
    });
  });

  test("a bulk operation in the background skips jobs that have changed since its preview", async () => {
    await pair().same(async ({ rest }) => {
      const ids = await Promise.all(inEachShard("planned").map((queue) => rest.add(queue)));
      await searchable(rest);
      const preview = await rest.post("jobs/bulk/preview", { action: "cancel", filter: { queue_prefix: "planned-" } });
      await rest.post(`jobs/${ids[2]}/hold`);
      const { json } = await rest.post("jobs/bulk", {
        action: "cancel",
        token: preview.json.token,
        unchanged: true,
        async: true,
      });
      await expect.poll(async () => (await rest.get(`bulk/${json.bulk_operation_id}`)).json.status).toBe("completed");
      const states = await Promise.all(ids.map(async (id) => (await rest.job(id)).state));
      expect(states).toEqual(["cancelled", "cancelled", "held", "cancelled"]);
    });
  });

  test("a bulk request that is repeated after its jobs are gone returns its first task", async () => {
    await pair().same(async ({ rest }) => {
      await Promise.all(inEachShard("gone").map((queue) => rest.add(queue)));
      await searchable(rest);
      const filter = { queue_prefix: "gone-" };
      const request = { action: "delete", filter, async: true, expected_count: 4, request_id: "again" };
      const { json } = await rest.post("jobs/bulk", request);
      await expect.poll(async () => (await rest.get(`bulk/${json.bulk_operation_id}`)).json.status).toBe("completed");
      await searchable(rest);
      expect((await rest.post("jobs/bulk", request)).json).toMatchObject({
        bulk_operation_id: json.bulk_operation_id,
        estimated_total: 4,
      });
      expect((await rest.post("jobs/bulk", { ...request, request_id: "other" })).json.code).toBe("SCOPE_CHANGED");
    });
  });

  test("the callbacks of all shards belong to one webhook, which signs, lists, repeats and ends them", async () => {
    await pair().same(async ({ rest }) => {
      const receiver = await new Receiver().start();
      const names = inEachShard("called");
      const complete = async (queue: string): Promise<void> => {
        await rest.add(queue, { callback_url: receiver.url });
        await rest.post(`ack/${(await rest.take(queue, hour)).job_id}`);
      };
      const hooks = async () =>
        (await rest.get("webhooks")).json.filter(({ id }: { id: string }) => id === "callbacks");
      const redeliver = async () => (await rest.post("webhooks/callbacks/redeliver", {})).status;
      await complete(names[2]);
      await expect.poll(hooks).toMatchObject([{ delivered: 1 }]);
      expect(await redeliver()).toBe(200);

      const settings = { url: receiver.url, enabled: true, queues: ["none"], retry_limit: 1, generate_secret: true };
      expect((await rest.post("webhooks", { id: "callbacks", ...settings })).status).toBe(200);
      receiver.behave = () => 500;
      for (const queue of names) await complete(queue);
      await expect.poll(hooks).toMatchObject([{ delivered: 1, dead: 4 }]);
      const listed = JSON.stringify((await rest.get("webhooks/callbacks/deliveries")).json);
      for (const queue of names) expect(listed).toContain(queue);
      receiver.behave = () => 200;
      expect(await redeliver()).toBe(200);
      await expect.poll(hooks).toMatchObject([{ delivered: 5 }]);

      await rest.delete("webhooks/callbacks");
      await complete(names[2]);
      await expect.poll(hooks).toMatchObject([{ delivered: 1 }]);
      await rest.delete("webhooks/callbacks");
      await receiver.stop();
      const signed = receiver.received.map(({ headers }) => "webhook-signature" in headers);
      expect(signed).toEqual([false, ...Array(8).fill(true), false]);
    });
  });
}
