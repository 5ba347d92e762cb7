import { Code, ConnectError } from "@connectrpc/connect";
import { AckOutcome } from "@corvo/gen/corvo/v1/worker_pb.js";
import { expect, test } from "vitest";
import { during, gate } from "../testing/events.js";
import { type FakeServer, never } from "../testing/fake-server.js";
import { leased, make } from "../testing/fake-worker.js";

test.each([
  { name: "2,000 results", bound: 2_000, jobs: 2_500, concurrency: 100, bytes: 1 },
  { name: "256 KiB of results", bound: 4, jobs: 20, concurrency: 2, bytes: 64 * 1024 },
])("with $name waiting, nothing is fetched until acknowledgements get through", async (row) => {
  const { bound, jobs, concurrency, bytes } = row;
  const reached = gate();
  let granted = 0;
  let refusals = 0;
  let grantedWithoutAck: number | undefined;
  const server: FakeServer = {
    async frame({ acks, fetchCount }, signal) {
      if (acks.length === 0) {
        if (granted === jobs) return never(signal);
        const count = Math.min(fetchCount - 1, jobs - granted); // no backlog, so fetches go on beside the acknowledgements
        if (granted + count >= bound) reached.open();
        return { jobs: Array.from({ length: count }, () => leased(++granted)) };
      }
      await reached.promise;
      // Each refusal costs the worker more turns of the event loop than a fetch does.
      if (refusals++ < 10) throw new ConnectError("not now", Code.ResourceExhausted);
      grantedWithoutAck ??= granted;
      return { outcomes: acks.map(() => AckOutcome.ACKED) };
    },
  };
  const { worker, events } = make(server, { concurrency, prefetch: 0 });
  worker.handle("q", () => "x".repeat(bytes));
  await during(worker, () => events.until("acked", jobs));
  expect(grantedWithoutAck).toBeLessThan(bound + 2 * concurrency);
});
