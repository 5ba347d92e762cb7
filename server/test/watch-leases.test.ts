// A worker that watches its leases hears at once when the server asks it to stop a job, or takes one away.
import { expect, onTestFinished, test, vi } from "vitest";
import { LeaseWatches } from "../src/features/workers/lease-watches.js";
import { serve } from "./harness.js";
import { Stream } from "./lifecycle-stream.js";
import { withoutSearch } from "./small-files.js";

const startWatch = LeaseWatches.prototype.watch;

test("a watch returns when its worker must stop a job, and misses nothing between two polls", async () => {
  const server = await serve(withoutSearch);
  const { rest } = server;
  const started = vi.spyOn(LeaseWatches.prototype, "watch");
  onTestFinished(() => started.mockRestore());
  const nextWatch = () =>
    new Promise<void>((resolve) =>
      started.mockImplementationOnce(function (this: LeaseWatches, ...args) {
        resolve();
        return startWatch.apply(this, args);
      }),
    );
  const watch = (workerId: string, watchLeases: bigint, more = {}) => {
    const stream = new Stream(server.rpc.worker, {});
    onTestFinished(() => stream.cancel());
    return stream.ask({ workerId, watchLeases, waitMs: 60_000, ...more });
  };
  const flow = { sequence: { key: "k", mode: "cancel" } };
  const ways: ((id: string, queue: string) => Promise<unknown>)[] = [
    (id) => rest.post(`jobs/${id}/cancel`, {}),
    (id) => rest.post(`jobs/${id}/hold`, {}),
    (id) => rest.post(`jobs/${id}/retry`, { if_state: ["active"] }),
    (id) => rest.delete(`jobs/${id}`),
    (_, queue) => rest.add(queue, { flow }),
    (_, queue) => rest.delete(`queues/${queue}`),
    () => server.advance(1010),
  ];
  const ofOtherWorker = watch("w2", 0n);
  await nextWatch();
  let known = 0n;
  for (const [i, takeAway] of ways.entries()) {
    const id = await rest.add(`q${i}`, { flow, time_limit_ms: 1000 });
    const watching = watch("w1", known);
    await rest.take(`q${i}`);
    await takeAway(id, `q${i}`);
    const { leaseRevision } = await watching;
    expect(leaseRevision, `way ${i}`).toBeGreaterThan(known);
    expect((await watch("w1", known)).leaseRevision).toBe(leaseRevision);
    known = leaseRevision!;
    await rest.post(`ack/${id}`, {});
  }

  // A job that the worker completes itself is no news.
  const quiet = watch("w1", known);
  await nextWatch();
  await rest.add("done");
  await rest.post(`ack/${(await rest.take("done")).job_id}`, {});
  expect((await watch("", 0n)).error).toContain('"worker_id" is required');
  const mixed = await watch("w1", known, { enqueues: [{ queue: "mixed" }] });
  expect([mixed.error, mixed.leaseRevision]).toEqual([expect.stringContaining("in its own frame"), undefined]);
  await server.advance(60_000);
  expect([(await quiet).leaseRevision, (await ofOtherWorker).leaseRevision]).toEqual([known, 0n]);

  // A watch in a plain POST request does not hold up a shutdown.
  const last = fetch(`${server.url}/corvo.v1.WorkerService/StreamLifecycle`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ workerId: "w1", watchLeases: String(known), waitMs: 60_000 }),
  });
  await nextWatch();
  await server.stop();
  expect(await (await last).json()).toEqual({ leaseRevision: String(known) });
});
