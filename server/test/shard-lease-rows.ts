import { Verb } from "@corvo/protocol";
import { expect, onTestFinished, test, vi } from "vitest";
import { IdempotencyKeys } from "../src/shards/idempotency-keys.js";
import { MovingJobs } from "../src/shards/moving-jobs.js";
import type { TestServer } from "./harness.js";
import { Stream } from "./lifecycle-stream.js";
import type { OneAndFour } from "./one-and-four.js";
import { move } from "./shard-link-rows.js";
import { inEachShard } from "./shard-more-rows.js";
import { hour } from "./shard-rows.js";

async function leased({ rest, rpc }: TestServer, queue: string): Promise<{ jobId: string; fence: bigint }> {
  await rest.add(queue, { max_retries: 1 });
  const { jobId, fence } = await rpc.worker.fetch({ queues: [queue], workerId: "mover", leaseDuration: hour });
  return { jobId, fence };
}

async function pendingIn({ rest }: TestServer, queue: string): Promise<number> {
  return (await rest.get("queues")).json.find(({ name }: { name: string }) => name === queue).pending;
}

/** Makes a call while the note of a move is held back. It goes on when the call has missed the job and waits for it. */
async function whileOnItsWay(moved: () => Promise<void>, call: () => Promise<unknown>): Promise<unknown> {
  const { bring } = IdempotencyKeys.prototype;
  const waits = vi.spyOn(MovingJobs.prototype, "arrivals");
  const brings = vi.spyOn(IdempotencyKeys.prototype, "bring");
  let answer: Promise<unknown> | undefined;
  brings.mockImplementationOnce(async function (this: IdempotencyKeys, ...given) {
    answer = call();
    await vi.waitUntil(() => waits.mock.calls.length > 0, { timeout: 5000, interval: 5 });
    return bring.apply(this, given);
  });
  try {
    await moved();
    return await answer;
  } finally {
    waits.mockRestore();
    brings.mockRestore();
  }
}

/** Like `everyRow`: jobs that are moved while a worker has them. */
export function leaseRows(pair: () => OneAndFour): void {
  test("an active job keeps its lease and its worker while it moves from shard to shard", async () => {
    await pair().same(async (server) => {
      const { rest, rpc } = server;
      const names = inEachShard("leased");
      const [{ jobId, fence }, other] = [await leased(server, names[0]), await leased(server, names[1])];
      const seen: unknown[] = [];
      for (const shard of [1, 2, 3, 0, 2]) {
        let hasMoved = false;
        const beat = async (): Promise<void> => {
          while (!hasMoved) {
            const { jobs } = await rpc.worker.heartbeat({ jobs: { [jobId]: { fence }, [other.jobId]: {} } });
            expect([jobs[jobId].status, jobs[other.jobId].status]).toEqual(["ok", "ok"]);
          }
        };
        await Promise.all([move(rest, jobId, names[shard]).finally(() => (hasMoved = true)), beat()]);
        seen.push(await rest.job(jobId));
      }
      await expect(rpc.worker.ack({ jobId, fence: fence + 1n })).rejects.toThrow("another fence");
      await rpc.worker.ackBatch({ items: [{ jobId, fence }, other] });
      return [seen, await rest.job(jobId)];
    });
  });

  test("what a worker says about a job that is between two shards takes effect", async () => {
    await pair().same(async (server) => {
      const { rest, rpc } = server;
      const names = inEachShard("between");
      const stream = new Stream(rpc.worker);
      type Lease = Awaited<ReturnType<typeof leased>>;
      const calls: ((lease: Lease, other: Lease) => Promise<unknown>)[] = [
        (lease) => rpc.worker.ack(lease),
        async (lease, other) => {
          const { jobs } = await rpc.worker.heartbeat({ jobs: { [lease.jobId]: {}, [other.jobId]: {} } });
          return [jobs[lease.jobId].status, jobs[other.jobId].status, await rpc.worker.ack(lease)];
        },
        (lease) => rpc.worker.fail({ ...lease, error: "no" }),
        (lease) => rpc.worker.release({ ...lease, cancel: true }),
        (lease) => rpc.worker.step({ ...lease, jobs: [{ queue: "between-child" }] }),
        (lease, other) => rpc.worker.ackBatch({ items: [other, lease, lease], requestId: lease.jobId }),
        (lease, other) =>
          stream.ask({ acks: [lease, other], enqueues: [{ queue: "between-child" }], retryId: lease.jobId }),
      ];
      const seen: unknown[] = [];
      for (const call of calls) {
        const [lease, other] = [await leased(server, names[1]), await leased(server, names[3])];
        const moved = () => move(rest, lease.jobId, names[2]);
        const tell = () => call(lease, other);
        const answer = await (server === pair().four ? whileOnItsWay(moved, tell) : moved().then(tell));
        const { state, queue } = await rest.job(lease.jobId);
        expect([state === "active", queue]).toEqual([false, names[2]]);
        seen.push(answer, state);
      }
      stream.end();
      return [seen, await pendingIn(server, "between-child")];
    });
  });

  test("a late ack does not end the lease that its own frame gets", async () => {
    await pair().same(async (server) => {
      const { rest, rpc } = server;
      const names = inEachShard("late");
      await move(rest, await rest.add(names[0]), names[1]); // any move makes the server follow missed acks
      const { jobId } = await leased(server, names[2]);
      await rpc.worker.release({ jobId });
      const stream = new Stream(rpc.worker);
      const answer = await stream.ask({ acks: [{ jobId }], queues: [names[2]], fetchCount: 1, workerId: "mover" });
      stream.end();
      expect([answer.acked, answer.jobs[0].jobId, (await rest.job(jobId)).state]).toEqual([0, jobId, "active"]);
      return answer;
    });
  });

  test("a cancel finds a job that two moves take away from it", async () => {
    const { four } = pair();
    const names = inEachShard("overtaken");
    const { jobId } = await leased(four, names[0]);
    const targets = [names[1], names[2]];
    const { submit } = IdempotencyKeys.prototype;
    const submits = vi.spyOn(IdempotencyKeys.prototype, "submit");
    onTestFinished(() => submits.mockRestore());
    submits.mockImplementation(async function (this: IdempotencyKeys, ...given) {
      const target = given[1].verb === Verb.CANCEL ? targets.shift() : undefined;
      if (target !== undefined) await move(four.rest, jobId, target);
      submit.apply(this, given);
    });
    expect((await four.rest.post(`jobs/${jobId}/cancel`)).json).toMatchObject({ status: "cancelling" });
    expect(await four.rest.job(jobId)).toMatchObject({ state: "cancelled", queue: names[2] });
  });

  test("repeated acks do not get the outcomes of other jobs after one has moved", async () => {
    const { four } = pair();
    const names = inEachShard("shifted");
    const acks = [await leased(four, names[0]), await leased(four, names[0]), await leased(four, names[1])];
    acks[0].fence += 100n;
    const stream = new Stream(four.rpc.worker);
    const frame = { acks, enqueues: [{ queue: names[1] }], retryId: "shifted" };
    const first = await stream.ask(frame);
    expect((await stream.ask(frame)).outcomes).toEqual(first.outcomes);
    await move(four.rest, acks[0].jobId, names[1]);
    expect((await stream.ask(frame)).error).toContain("before one of its jobs was moved");
    expect(await pendingIn(four, names[1])).toBe(1);
    stream.end();
  });
}
