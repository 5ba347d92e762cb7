// Which jobs a worker gets beyond its free slots, and how a burst of jobs is divided among waiting workers.
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { serve, type TestServer } from "./harness.js";
import { Stream } from "./lifecycle-stream.js";
import { withoutSearch } from "./small-files.js";

let server: TestServer;
beforeAll(async () => {
  server = await serve(withoutSearch);
});

const add = async (queue: string, ...attempts: number[]): Promise<string[]> =>
  (await server.rpc.worker.enqueueBatch({ jobs: attempts.map((maxRetries) => ({ queue, maxRetries })) })).jobIds;
const take = async (queue: string, freeSlots: number | undefined, leaseDuration = 60) =>
  (await server.rpc.worker.fetchBatch({ queues: [queue], count: 10, freeSlots, leaseDuration })).jobs;
const idsOf = (jobs: { jobId: string }[]): string[] => jobs.map(({ jobId }) => jobId);

function open(): Stream {
  const stream = new Stream(server.rpc.worker);
  onTestFinished(() => stream.cancel());
  return stream;
}

test("a job on its last attempt is given only to a free slot, and keeps its place in line", async () => {
  const ids = await add("last", 1, 3, 1, 3);
  expect(idsOf(await take("last", 1))).toEqual(ids.slice(0, 2));
  expect(await take("last", 0)).toEqual([]);
  const frame = { queues: ["last"], fetchCount: 10, waitMs: 60_000 };
  expect((await open().ask({ ...frame, freeSlots: 0 })).jobs).toEqual([]);
  // An invalid item makes the server encode the frame again.
  expect((await open().ask({ ...frame, freeSlots: 0, acks: [{ jobId: "" }] })).jobs).toEqual([]);
  expect(idsOf(await take("last", undefined))).toEqual(ids.slice(2));
});

test("a job that was fetched ahead survives the crash of its worker, and is not fetched ahead again", async () => {
  const [id] = await add("crash", 5);
  expect(idsOf(await take("crash", 0, 1))).toEqual([id]);
  await server.advance(1_005);
  await server.advance(60_000);
  expect(await take("crash", 0)).toEqual([]);
  expect(await take("crash", 1)).toMatchObject([{ jobId: id, attempt: 2 }]);
});

test("jobs of a throttled queue must start now, and releasing one costs no attempt and frees no part of the rate", async () => {
  await server.rpc.queue.setThrottle({ name: "throttled", rate: 2, windowMs: 1000 });
  const ids = await add("throttled", 3, 3, 3);
  const first = await take("throttled", 1);
  expect(first).toMatchObject([{ jobId: ids[0], startNow: true }]);
  await server.rpc.worker.release({ jobId: ids[0], fence: first[0].fence, unstarted: true });
  expect(await take("throttled", 10)).toMatchObject([{ jobId: ids[0], attempt: 1, releases: 0 }]);
});

test("a burst is spread over the waiting workers, and a retried fetch gets its share again", async () => {
  const frame = { retryId: "share", queues: ["burst"], fetchCount: 100, freeSlots: 10, waitMs: 60_000 };
  const waiting = [open().ask(frame), server.rpc.worker.fetchBatch({ queues: ["burst"], count: 10 })];
  waiting.push(server.rpc.worker.fetchBatch({ queues: ["burst"], count: 10 }));
  waiting.push(server.rpc.worker.fetchBatch({ queues: ["burst"], count: 1 }));
  await server.whenFetchesWait(4);
  await add("burst", ...Array(10).fill(3));
  const responses = await Promise.all(waiting);
  expect(responses.map(({ jobs }) => jobs.length)).toEqual([3, 3, 3, 1]);
  expect((await open().ask(frame)).jobs).toEqual(responses[0].jobs);
});

test("cancelling a fetch gives its jobs back in their order, with their attempts", async () => {
  const ids = await add("cancelled", 1, 1, 1, 1);
  const { jobs } = await open().ask({ retryId: "granted", queues: ["cancelled"], fetchCount: 3 });
  await server.rpc.worker.ack({ jobId: ids[1], fence: jobs[1].fence });
  await open().ask({ cancelFetch: "granted" });
  const again = await take("cancelled", undefined);
  expect(again).toMatchObject([0, 2, 3].map((i) => ({ jobId: ids[i], attempt: 1, releases: 0 })));
  // The new leases belong to another fetch.
  await open().ask({ cancelFetch: "granted" });
  expect(await server.rest.job(ids[0])).toMatchObject({ state: "active" });
});

test("a cancelled fetch that still waits, or arrives late, leaves new jobs to other workers", async () => {
  const frame = { queues: ["left"], fetchCount: 1, waitMs: 60_000 };
  const waiting = open().ask({ ...frame, retryId: "waiting" });
  await server.whenFetchesWait(1);
  const other = take("left", undefined);
  await server.whenFetchesWait(2);
  for (const cancelFetch of ["waiting", "late"]) await open().ask({ cancelFetch });
  const rejected = { jobs: [], frameError: { reason: "REQUEST_ID_REUSED" } };
  expect(await open().ask({ ...frame, retryId: "late" })).toMatchObject(rejected);
  const [jobId] = await add("left", 1);
  expect(await waiting).toMatchObject(rejected);
  await server.advance(1);
  expect(await other).toMatchObject([{ jobId, attempt: 1 }]);
});
