import { expect, onTestFinished, test } from "vitest";
import { connect, Worker } from "../index.js";
import { during, gate } from "../testing/events.js";
import { type FakeServer, listen, never } from "../testing/fake-server.js";
import { leased, serving } from "../testing/fake-worker.js";

test("heartbeats that a server does not answer go to the next one", async () => {
  const renewed = gate<string>();
  const silent: FakeServer = { ...serving([leased(1)]), worker: { heartbeat: (_, { signal }) => never(signal) } };
  const next = serving([]);
  next.worker = {
    heartbeat({ jobs }) {
      for (const id of Object.keys(jobs)) renewed.open(id);
      return {};
    },
  };
  const client = connect({
    url: [`http://127.0.0.1:${await listen(silent)}`, `http://127.0.0.1:${await listen(next)}`],
  });
  onTestFinished(client.close);
  const worker = new Worker(client, { shutdownSignals: false, leaseSeconds: 3, onEvent: () => {} });
  worker.handle("q", () => renewed.promise);
  expect(await during(worker, () => renewed.promise)).toBe("job_1");
});
