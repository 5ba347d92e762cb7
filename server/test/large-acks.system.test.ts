import { AckOutcome } from "@corvo/gen/corvo/v1/worker_pb.js";
import { EntryWriter, Verb } from "@corvo/protocol";
import { Replica } from "@corvo/replica";
import { afterEach, expect, test, vi } from "vitest";
import { admin, password } from "./auth-server.js";
import { type Clients, serve } from "./harness.js";
import { Stream } from "./lifecycle-stream.js";

afterEach(() => vi.restoreAllMocks());

/** One command ends 68 jobs of this size. */
const large = JSON.stringify({ text: "x".repeat(250_000) });
const fitting = 68;
const largeJobs = 70;
const [big, small] = ["big", "small"];

/** Adds jobs and leases them. They get their size from a checkpoint, which need not be fetched. */
async function active({ worker }: Clients, queue: string, count: number, checkpointJson = "{}"): Promise<string[]> {
  const options = { headers: admin };
  await worker.enqueueBatch({ jobs: Array(count).fill({ queue }) }, options);
  const { jobs } = await worker.fetchBatch({ queues: [queue], count, leaseDuration: 3600 }, options);
  const ids = jobs.map(({ jobId }) => jobId);
  for (let from = 0; from < count; from += 35) {
    const some = ids.slice(from, from + 35).map((id) => [id, { checkpointJson }]);
    await worker.heartbeat({ jobs: Object.fromEntries(some) }, options);
  }
  return ids;
}

/** Acks of large jobs with small ones among them. The first job of each command comes again at the end. */
async function mixedAcks(rpc: Clients): Promise<{ acks: { jobId: string }[]; outcomes: AckOutcome[] }> {
  const ids = await active(rpc, big, largeJobs, large);
  const again = [ids[0], ids[fitting]];
  const [first, last] = await active(rpc, small, 2);
  const outcomes = [...Array(largeJobs + 1).fill(AckOutcome.ACKED), ...again.map(() => AckOutcome.NOT_ACTIVE)];
  return {
    acks: [first, ...ids, ...again, last].map((jobId) => ({ jobId })),
    outcomes: [...outcomes, AckOutcome.ACKED],
  };
}

async function counts({ queue }: Clients) {
  const { queues } = await queue.listQueues({}, { headers: admin });
  return Object.fromEntries(
    queues.map(({ name, pending, active, completed }) => [name, [pending, active, completed].map(Number)]),
  );
}

test("a batch and a frame with large acks take two commands and count once", async () => {
  const flags = { "read-view": "false" };
  const first = await serve(flags);
  const added = vi.spyOn(EntryWriter.prototype, "add");
  const logged = (verb: Verb): number => added.mock.calls.filter(([command]) => command.verb === verb).length;

  const ofBatch = await mixedAcks(first.rpc);
  const batch = { items: ofBatch.acks, requestId: "batch" };
  const acked = await first.rpc.worker.ackBatch(batch);
  expect(acked).toMatchObject({ acked: largeJobs + 2, outcomes: ofBatch.outcomes });
  expect(logged(Verb.ACK_BATCH)).toBe(2);

  const { acks, outcomes } = await mixedAcks(first.rpc);
  await first.rpc.worker.enqueueBatch({ jobs: Array(3).fill({ queue: big }) });
  const frame = { requestId: 7n, retryId: "frame", acks, queues: [big], fetchCount: 2, enqueues: [{ queue: big }] };
  const ask = async ({ worker }: Clients) => {
    const stream = new Stream(worker);
    const answer = await stream.ask({ ...frame, leaseDuration: 3600 });
    stream.end();
    await stream.next();
    return answer;
  };
  const answer = await ask(first.rpc);
  expect(answer).toMatchObject({ requestId: 7n, acked: largeJobs + 2, outcomes, jobs: [{}, {}] });
  expect(logged(Verb.LIFECYCLE)).toBe(2);

  const expected = { [big]: [2, 2, 2 * largeJobs], [small]: [0, 0, 4] };
  expect(await counts(first.rpc)).toEqual(expected);
  await first.stop();
  const second = await serve(flags, first.dir);
  expect(await second.rpc.worker.ackBatch(batch)).toEqual(acked);
  expect(await ask(second.rpc)).toEqual(answer);
  expect(await counts(second.rpc)).toEqual(expected);
  await second.stop();
});

test("a batch of large acks stops before its next command when its key is revoked", async () => {
  const { rpc, url, stop } = await serve({
    "admin-password": password,
    "rate-limit-enabled": "false",
    "read-view": "false",
  });
  const keys = (method: string, body: object) =>
    fetch(`${url}/api/v1/auth/keys`, {
      method,
      headers: { "Content-Type": "application/json", ...admin },
      body: JSON.stringify(body),
    }).then((response) => response.json() as Promise<{ api_key: string }>);
  const key = (await keys("POST", { name: "worker", role: "worker" })).api_key;
  const items = (await active(rpc, big, largeJobs, large)).map((jobId) => ({ jobId }));
  const { submit } = Replica.prototype;
  vi.spyOn(Replica.prototype, "submit").mockImplementation(function (this: Replica, command, reply) {
    if (command.verb !== Verb.ACK_BATCH) return submit.call(this, command, reply);
    const own = { ...command, body: new Uint8Array(command.body) };
    void keys("DELETE", { key_hash: key }).then(() => submit.call(this, own, reply));
  });
  await expect(rpc.worker.ackBatch({ items }, { headers: { "X-API-Key": key } })).rejects.toThrow(
    "Only part of the request",
  );
  expect(await counts(rpc)).toEqual({ [big]: [0, largeJobs - fitting, fitting] });
  await stop();
});
