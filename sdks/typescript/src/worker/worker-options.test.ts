// Tests the options with which an application controls a worker whose handlers pass their work on.

import { expect, test } from "vitest";
import { outcome } from "../index.js";
import { during, gate } from "../testing/events.js";
import { never } from "../testing/fake-server.js";
import { leased, make, serving } from "../testing/fake-worker.js";

test("a worker fetches no more jobs than its current limit allows", async () => {
  const counts: number[] = [];
  const fetched = gate();
  const { worker } = make({
    frame({ fetchCount, cancelFetch }, signal) {
      if (cancelFetch) return {};
      counts.push(fetchCount);
      fetched.open();
      return never(signal);
    },
  });
  worker.handle("q", () => {}).limitConcurrency(0);
  await during(worker, async () => {
    await new Promise((resolve) => setImmediate(setImmediate, resolve));
    worker.limitConcurrency(2);
    await fetched.promise;
  });
  expect(counts).toEqual([2]);
  expect(() => worker.limitConcurrency(Number.NaN)).toThrow("use 0 or more");
});

test("a job that arrives late does not start unless its lease can be renewed to detachedWorkMs", async () => {
  const server = serving([leased(1), leased(2)]);
  const { frame } = server;
  server.frame = async (request, signal) => {
    if (request.fetchCount > 0 && request.acks.length === 0) await new Promise((resolve) => setTimeout(resolve, 2_100));
    return frame(request, signal);
  };
  server.worker = { heartbeat: () => ({ jobs: { job_1: { status: "cancel" }, job_2: { status: "ok" } } }) };
  const { worker, events } = make(server, { leaseSeconds: 60, detachedWorkMs: 58_000 });
  worker.handle("q", () => {});
  await during(worker, () => events.until("acked"));
  expect(events.of("started").map(({ job }) => job.id)).toEqual(["job_2"]);
});

test("a job has only one kind of result", () => {
  expect(() => outcome.complete(1, { resultJson: "1" })).toThrow("only one of result, resultJson and resultError");
});
