import { AckOutcome, type LifecycleStreamRequest } from "@corvo/gen/corvo/v1/worker_pb.js";
import { expect, test } from "vitest";
import { during, gate } from "../testing/events.js";
import { type FakeServer, never } from "../testing/fake-server.js";
import { leased, make } from "../testing/fake-worker.js";
import { Prefetch } from "./prefetch.js";

test.each([
  { slots: 1, handlerMs: 0.01, handlers: 0, count: 0 },
  { slots: 1, handlerMs: 0.01, handlers: 3, count: 3 },
  { slots: 1, handlerMs: 0.01, handlers: 500, count: 100 },
  { slots: 10, handlerMs: 2, handlers: 500, count: 25 },
  { slots: 10, handlerMs: 100, handlers: 500, count: 0 },
])("$slots slots fetch $count jobs ahead after $handlers handlers of $handlerMs ms", (row) => {
  const prefetch = new Prefetch(row.slots, undefined);
  for (let i = 0; i < row.handlers; i++) prefetch.recordHandler(row.handlerMs);
  expect(prefetch.count(0)).toBe(row.count);
});

/** Answers the fetches with these lists in turn, and records all frames and releases. */
function granting(...lists: object[][]) {
  const frames: LifecycleStreamRequest[] = [];
  const released: string[] = [];
  const server: FakeServer = {
    frame(frame, signal) {
      frames.push(frame);
      const jobs = frame.fetchCount > 0 ? lists.shift() : [];
      if (!jobs && frame.acks.length === 0) return never(signal);
      return { jobs, outcomes: frame.acks.map(() => AckOutcome.ACKED) };
    },
    worker: {
      release({ jobId, unstarted }) {
        if (unstarted) released.push(jobId);
        return {};
      },
    },
  };
  return { server, frames, released };
}

test("during a backlog one frame acknowledges and fetches, and only a frame without acknowledgements waits", async () => {
  const { server, frames } = granting([leased(1)], [leased(2)]);
  const { worker, events } = make(server, { concurrency: 1, prefetch: 0 });
  worker.handle("q", () => {});
  await during(worker, async () => {
    await events.until("acked", 2);
    await expect.poll(() => frames).toHaveLength(4);
  });
  expect(frames.map(({ acks, fetchCount, freeSlots, waitMs }) => [acks.length, fetchCount, freeSlots, waitMs])).toEqual(
    [
      [0, 1, 1, 20_000],
      [1, 1, 1, 0],
      [1, 1, 1, 0],
      [0, 1, 1, 20_000],
      [0, 0, undefined, 0], // cancels the long poll at the stop
    ],
  );
});

test("while long polls return single jobs, only every eighth acknowledgement looks for a backlog", async () => {
  const later = Array.from({ length: 9 }, (_, n) => [leased(2 + n)]);
  const { server, frames } = granting([leased(1)], [], ...later);
  const { worker, events } = make(server, { concurrency: 1, prefetch: 0 });
  worker.handle("q", () => {});
  await during(worker, () => events.until("acked", 10));
  const fetchCounts = frames.filter(({ acks }) => acks.length > 0).map(({ fetchCount }) => fetchCount);
  expect(fetchCounts).toEqual([1, 0, 0, 0, 0, 0, 0, 0, 1, 1]);
});

test("jobs with large payloads start after the next fetch was sent, so that the server works meanwhile", async () => {
  const large = (n: number) => leased(n, { payloadJson: JSON.stringify("x".repeat(40_000)) });
  const { server, frames, released } = granting([large(1), large(2)], [large(3)], [large(4)]);
  const { worker, events } = make(server, { concurrency: 1, prefetch: 1 });
  const fetchesBefore: number[] = [];
  worker.handle("q", () => void fetchesBefore.push(frames.filter(({ fetchCount }) => fetchCount > 0).length));
  await during(worker, () => events.until("acked", 4));
  expect(fetchesBefore).toEqual([1, 2, 3, 4]);
  expect(released).toEqual([]);
});

test("a job with a large payload that must start now is not held back", async () => {
  const { server, released } = granting([leased(1, { payloadJson: `"${"x".repeat(40_000)}"`, startNow: true })]);
  const { worker, events } = make(server, { concurrency: 1 });
  worker.handle("q", () => {});
  await during(worker, () => events.until("acked"));
  expect(released).toEqual([]);
});

test("jobs that wait behind a slow handler are released, the last one first", async () => {
  const { server, released } = granting([leased(1), leased(2), leased(3)]);
  const { worker, events } = make(server, { concurrency: 1 });
  worker.handle("q", () => events.until("released", 2).then(() => {}));
  await during(worker, () => events.until("acked"));
  expect(released).toEqual(["job_3", "job_2"]);
  expect(events.of("started")).toHaveLength(1);
});

test("a job that must start now goes first or goes back, and ends fetching ahead", async () => {
  const { server, frames, released } = granting([
    leased(1),
    leased(2, { startNow: true }),
    leased(3, { startNow: true }),
  ]);
  const { worker, events } = make(server, { concurrency: 1, prefetch: 10 });
  worker.handle("q", () => {});
  const counts = () => frames.map(({ fetchCount }) => fetchCount).filter((count) => count > 0);
  await during(worker, async () => {
    await Promise.all([events.until("acked", 2), events.until("released")]);
    await expect.poll(() => counts().slice(0, 2)).toEqual([11, 1]);
  });
  expect(events.of("started").map(({ job }) => job.id)).toEqual(["job_2", "job_1"]);
  expect(released).toEqual(["job_3"]);
});

test("a worker without a free slot does not poll, because the poll would miss jobs on their last attempt", async () => {
  const finish = gate();
  const { server, frames } = granting([leased(1)]);
  const { worker, events } = make(server, { concurrency: 1, prefetch: 5 });
  worker.handle("q", () => finish.promise);
  await during(worker, async () => {
    await events.until("started");
    await new Promise(setImmediate);
    finish.open();
    await events.until("acked");
  });
  expect(frames.filter(({ waitMs, freeSlots }) => waitMs > 0 && freeSlots === 0)).toEqual([]);
});
