import { AckOutcome, EnqueueOutcome } from "@corvo/gen/corvo/v1/worker_pb.js";
import { shardOfQueue } from "@corvo/protocol";
import { describe, expect, test } from "vitest";
import { clients } from "./harness.js";
import { Stream } from "./lifecycle-stream.js";
import type { OneAndFour } from "./one-and-four.js";
import { Receiver } from "./receiver.js";
import type { Rest } from "./rest.js";

export const queues = ["alpha", "beta", "gamma", "delta", "epsilon", "zeta"];
/** Seconds of a lease that does not end during a test. A fetch with it waits up to a minute. */
export const hour = 3600;

/** Resolves when searches find everything that was written before. */
export async function searchable(rest: Rest): Promise<void> {
  const min_index = Number((await rest.get("queues")).headers["corvo-log-index"]);
  expect(min_index).toBeGreaterThan(0);
  await expect.poll(async () => (await rest.post("jobs/search", { limit: 1, min_index })).status).toBe(200);
}

/** Requests that concern several shards but link no jobs between them, with the same calls on a server that has one. */
export function everyRow(pair: () => OneAndFour): void {
  test("the queues of these tests are in several shards", () => {
    expect(new Set(queues.map((queue) => shardOfQueue(Buffer.from(queue), 4))).size).toBeGreaterThan(2);
  });

  describe("workers", () => {
    test("enqueue, fetch in the order of the queues, heartbeat, ack, fail", async () => {
      await pair().same(async ({ rest }) => {
        const seen: unknown[] = [];
        for (const queue of queues) seen.push((await rest.post("enqueue", { queue, payload: { queue } })).json);
        seen.push((await rest.post("enqueue", { queue: "beta", unique_key: "k" })).json);
        seen.push((await rest.post("enqueue", { queue: "beta", unique_key: "k" })).json);
        const wanted = ["zeta", "beta", "alpha"];
        const first = await rest.post("fetch", { queues: wanted, worker_id: "w", hostname: "h", timeout: hour });
        const second = await rest.post("fetch", { queues: wanted, worker_id: "w", hostname: "h", timeout: hour });
        const rest3 = await rest.post("fetch/batch", {
          queues: wanted,
          worker_id: "w",
          hostname: "h",
          count: 10,
          lease_duration: hour,
        });
        seen.push(first.json, second.json, rest3.json);
        expect(rest3.json.jobs).toHaveLength(2);
        const [third, fourth] = rest3.json.jobs;
        const jobs = { [third.job_id]: { progress: { n: 1 } }, [fourth.job_id]: {}, [first.json.job_id]: {} };
        seen.push((await rest.post("heartbeat", { jobs })).json);
        seen.push((await rest.post(`ack/${first.json.job_id}`, { result: { ok: 1 } })).json);
        seen.push((await rest.post(`fail/${second.json.job_id}`, { error: "no" })).json);
        const absent = "job_18ea0fd52f904a40ffffffffff";
        const acks = [third.job_id, absent, fourth.job_id, first.json.job_id].map((job_id) => ({ job_id }));
        seen.push((await rest.post("ack/batch", { acks })).json);
        for (const { job_id } of [first.json, second.json, third]) seen.push((await rest.get(`jobs/${job_id}`)).json);
        return seen;
      });
    });

    test("a batch of jobs for many queues is answered in its order, and added whole or not at all", async () => {
      await pair().same(async ({ rest }) => {
        const jobs = [...queues, ...queues].map((queue, n) => ({ queue: `many-${queue}`, payload: { n } }));
        const added = await rest.post("enqueue/batch", { jobs });
        const found = await Promise.all(added.json.job_ids.map(async (id: string) => (await rest.job(id)).payload.n));
        expect(found).toEqual(jobs.map((_, n) => n));
        await rest.post("queues/many-delta/depth", { max: 2 });
        const refused = await rest.post("enqueue/batch", { jobs });
        const counts = (await rest.get("queues")).json.filter(({ name }: { name: string }) => name.startsWith("many-"));
        return [added.json, refused.status, refused.json, counts.map((queue: { pending: number }) => queue.pending)];
      });
    });

    test("a repeated batch gets its first answer", async () => {
      await pair().same(async ({ rest }) => {
        const request = { jobs: queues.map((queue) => ({ queue: `again-${queue}` })), request_id: "r1" };
        const [first, second] = [await rest.post("enqueue/batch", request), await rest.post("enqueue/batch", request)];
        expect(second.json.job_ids).toEqual(first.json.job_ids);
        return first.json;
      });
    });

    test("a fetch that waits for queues of several shards is woken by each of them", async () => {
      for (const queue of ["late-alpha", "late-beta", "late-gamma"])
        await pair().same(async ({ rest }) => {
          const fetching = rest.post("fetch", { queues: ["late-alpha", "late-beta", "late-gamma"], timeout: hour });
          await expect.poll(async () => (await rest.get("metrics")).text).toContain("corvo_fetch_waiters 1");
          await rest.add(queue);
          return (await fetching).json;
        });
    });

    test("frames with acks, a fetch and new jobs for several shards", async () => {
      await pair().same(async ({ url }) => {
        const stream = new Stream(clients(url).worker);
        const names = queues.map((queue) => `frame-${queue}`);
        const enqueues = [...names.map((queue) => ({ queue })), { queue: "" }, { queue: names[1], payloadJson: "[1]" }];
        const added = await stream.ask({ requestId: 7n, enqueues });
        expect(added.enqueuedJobIds).toHaveLength(7);
        expect(added.enqueueOutcomes[6]).toBe(EnqueueOutcome.REFUSED);
        const fetch = { queues: names, workerId: "w", hostname: "h", leaseDuration: hour };
        const all = await stream.ask({ requestId: 8n, ...fetch, fetchCount: 64 });
        const acks = all.jobs.map(({ jobId, fence }) => ({ jobId, fence }));
        acks[2].fence = 1n << 40n;
        const next = await stream.ask({ requestId: 9n, ...fetch, fetchCount: 2, acks, enqueues: enqueues.slice(0, 6) });
        expect(next.acked).toBe(6);
        expect(next.outcomes[2]).toBe(AckOutcome.STALE_FENCE);
        const last = await stream.ask({ requestId: 10n, ...fetch, fetchCount: 4 });
        stream.end();
        const jobsOf = ({ jobs }: typeof all) => jobs.map(({ queue, payloadJson }) => [queue, payloadJson]);
        return [added, jobsOf(all), next.error, next.outcomes, next.enqueueOutcomes, jobsOf(last)];
      });
    });

    test("a repeated frame gets the leases and new jobs of its first response, and no others", async () => {
      await pair().same(async ({ url }) => {
        const stream = new Stream(clients(url).worker);
        const names = queues.map((queue) => `twice-${queue}`);
        await stream.ask({ requestId: 1n, enqueues: names.map((queue) => ({ queue })) });
        const fetch = { queues: names, workerId: "w", hostname: "h", leaseDuration: hour, fetchCount: 2 };
        const frame = { requestId: 2n, retryId: "twice", ...fetch, enqueues: [{ queue: names[5] }] };
        const [first, again] = [await stream.ask(frame), await stream.ask(frame)];
        stream.end();
        expect(first.jobs).toHaveLength(2);
        expect(again).toEqual(first);
        return first.jobs.map(({ queue }) => queue);
      });
    });
  });

  test("searches and lists are in one order, page by page", async () => {
    await pair().same(async ({ rest }) => {
      const added: { id: string; isHigh: boolean }[] = [];
      for (let n = 0; n < 25; n++) {
        const isHigh = n % 3 === 0;
        const id = await rest.add(`list-${queues[n % queues.length]}`, { priority: isHigh ? "high" : "normal" });
        added.push({ id, isHigh });
      }
      await searchable(rest);
      // IDs begin with the time of creation. Jobs of two shards can have the same, whichever came first.
      const byAge = added.sort((a, b) => (a.id < b.id ? -1 : 1));
      const seen: unknown[] = [];
      for (const [sort, order, expected] of [
        ["created_at", "desc", [...byAge].reverse()],
        ["created_at", "asc", byAge],
        ["priority", "asc", [...byAge].sort((a, b) => Number(b.isHigh) - Number(a.isHigh))],
      ] as const) {
        const found: string[] = [];
        let cursor = "";
        do {
          const query = { queue_prefix: "list-", sort, order, limit: 7, cursor };
          const { json } = await rest.post("jobs/search", query);
          seen.push([json.total, json.has_more, json.jobs.length]);
          found.push(...json.jobs.map(({ id }: { id: string }) => id));
          cursor = json.cursor ?? "";
        } while (cursor !== "");
        expect(found).toEqual(expected.map(({ id }) => id));
      }
      seen.push((await rest.post("jobs/count", { by: ["queue", "priority"], filter: { queue_prefix: "list-" } })).json);
      const bulk = { action: "cancel", filter: { queue_prefix: "list-", priority: "high" }, async: true };
      const id = (await rest.post("jobs/bulk", bulk)).json.bulk_operation_id;
      await expect.poll(async () => (await rest.get(`bulk/${id}`)).json.status).toBe("completed");
      const { total, processed, affected } = (await rest.get(`bulk/${id}`)).json;
      return [seen, total, processed, affected, (await rest.get(`bulk/${id}/items`)).json.items.length];
    });
  });

  test("unique keys, rates and concurrency count for their queue alone", async () => {
    await pair().same(async ({ rest }) => {
      const names = queues.map((queue) => `limited-${queue}`);
      for (const queue of names) {
        await rest.post(`queues/${queue}/concurrency`, { max: 2 });
        await rest.post(`queues/${queue}/throttle`, { rate: queue === names[0] ? 1 : 3, window_ms: 3_600_000 });
        for (let n = 0; n < 4; n++) await rest.post("enqueue", { queue, unique_key: `${n % 3}`, payload: { n } });
      }
      const fetch = { queues: names, worker_id: "w", hostname: "h", count: 30, lease_duration: hour };
      const first = (await rest.post("fetch/batch", fetch)).json.jobs;
      await rest.post("ack/batch", { acks: first.map(({ job_id }: { job_id: string }) => ({ job_id })) });
      const second = (await rest.post("fetch/batch", fetch)).json.jobs;
      expect([first.length, second.length]).toEqual([1 + 2 * 5, 5]);
      return [first, second];
    });
  });

  test("a policy holds jobs in every shard until it is deleted", async () => {
    await pair().same(async ({ rest }) => {
      const states = async (): Promise<unknown[]> => {
        const seen: unknown[] = [];
        for (const queue of queues.map((name) => `agents-${name}`)) {
          const id = await rest.add(queue, { agent: { max_iterations: 9 } });
          await rest.take(queue, hour);
          await rest.post(`ack/${id}`, { agent_status: "continue" });
          const { state, hold_reason } = await rest.job(id);
          await rest.post(`jobs/${id}/cancel`);
          seen.push([state, hold_reason]);
        }
        return seen;
      };
      const { id } = (await rest.post("approval-policies", { name: "look", min_iteration: 1 })).json;
      const held = await states();
      expect((await rest.delete(`approval-policies/${id}`)).status).toBe(200);
      return [held, await states()];
    });
  });

  test("a subscriber learns of a queue of each shard, and its subscription can be ended", async () => {
    await pair().same(async ({ rest }) => {
      const receiver = await new Receiver().start();
      const names = queues.map((queue) => `woken-${queue}`);
      const ids: string[] = [];
      for (const queue of names) {
        ids.push((await rest.post("subscriptions", { url: receiver.url, queues: [queue] })).json.id);
        await rest.add(queue);
      }
      const told = await receiver.until((all) => all.length >= names.length);
      await receiver.stop();
      const count = async (): Promise<number> => (await rest.get("subscriptions")).json.subscriptions.length;
      expect(await count()).toBe(names.length);
      for (const id of ids) await rest.delete(`subscriptions/${id}`);
      expect(await count()).toBe(0);
      return told.map(({ json }) => json.queue).sort();
    });
  });

  test("events of all shards reach a webhook once, and a reader that continues page by page", async () => {
    await pair().same(async ({ rest, idle }) => {
      const receiver = await new Receiver().start();
      const names = queues.map((queue) => `told-${queue}`);
      const { id } = (await rest.post("webhooks", { url: receiver.url, enabled: true, events: ["completed"] })).json;
      const { last_seq: before } = (await rest.get("cluster/events?limit=1")).json;
      for (const queue of names) {
        await rest.add(queue);
        await rest.post(`ack/${(await rest.take(queue, hour)).job_id}`);
      }
      await idle();
      const told = await receiver.until((all) => all.length >= names.length);
      await expect
        .poll(async () => (await rest.get("webhooks")).json.find((hook: { id: string }) => hook.id === id).delivered)
        .toBe(names.length);
      await rest.delete(`webhooks/${id}`);
      await receiver.stop();
      const read: string[] = [];
      for (let after = before; ; ) {
        const { events, next_after_seq } = (await rest.get(`cluster/events?after_seq=${after}&limit=4`)).json;
        if (events.length === 0) break;
        after = next_after_seq;
        read.push(...events.map(({ type, queue }: Record<string, string>) => `${type} ${queue}`));
      }
      return [
        told.map(({ json }) => json.queue ?? json.data?.queue).sort(),
        read.filter((one) => one.includes("told-")),
      ];
    });
  });
}
