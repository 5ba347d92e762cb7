import { Code, ConnectError } from "@connectrpc/connect";
import { AckOutcome } from "@corvo/gen/corvo/v1/worker_pb.js";
import { expect, test } from "vitest";
import { agent, outcome, Worker } from "../index.js";
import { during, Events } from "../testing/events.js";
import { fakeClient } from "../testing/fake-server.js";
import { leased, make, serving } from "../testing/fake-worker.js";

const tooLarge = (): ConnectError => new ConnectError("too large", Code.InvalidArgument);

test("a result for which a whole frame is rejected is left out, and holds up no other", async () => {
  const server = serving([leased(1), leased(2), leased(3)], ({ acks }) => {
    if (acks.some(({ resultJson }) => resultJson === "2")) throw new ConnectError("HTTP 413");
    return { outcomes: acks.map(() => AckOutcome.ACKED) };
  });
  const { worker, events } = make(server);
  worker.handle("q", (payload) => payload);
  const acked = await during(worker, () => events.until("acked", 3));
  expect(acked.filter(({ resultError }) => resultError)).toMatchObject([
    { job: { id: "job_2" }, resultError: expect.stringContaining("too large") },
  ]);
});

test("a number of tokens beyond 64 bits holds up no acknowledgement", async () => {
  const { worker, events } = make(serving([leased(1)]));
  worker.handle("q", () => agent.done(1, { usage: { inputTokens: 1e19 } }));
  expect(await during(worker, () => events.until("acked"))).toHaveLength(1);
});

test("a snooze whose checkpoint is refused fails the attempt with the reason", async () => {
  const server = serving([leased(1)]);
  server.worker = { release: () => Promise.reject(tooLarge()), fail: () => ({ status: "retrying" }) };
  const { worker, events } = make(server);
  worker.handle("q", () => outcome.snooze({ delayMs: 1, checkpoint: {} }));
  expect(await during(worker, () => events.until("failed"))).toMatchObject([{ error: { message: "too large" } }]);
});

test("a checkpoint of undefined replaces the one before it", async () => {
  const sent: string[] = [];
  const server = serving([leased(1)]);
  server.worker = {
    commit({ checkpointJson }) {
      sent.push(checkpointJson);
      return { state: "active" };
    },
  };
  const { worker, events } = make(server);
  worker.handle("q", (_payload, { checkpoint }) => checkpoint(undefined));
  await during(worker, () => events.until("acked"));
  expect(sent).toEqual(["null"]);
});

test("a result of the last moment of a shutdown is sent, even if that takes another try", async () => {
  let tries = 0;
  const server = serving([leased(1), leased(2)], () => {
    if (tries++ === 0) throw new ConnectError("the connection broke", Code.Unavailable);
    return { outcomes: [AckOutcome.ACKED] };
  });
  server.worker = { release: () => ({}) };
  const events = new Events();
  const client = fakeClient(server, { backoff: { baseMs: 3_600_000, capMs: 3_600_000 } });
  const worker = new Worker(client, { shutdownSignals: false, shutdownTimeoutMs: 0, onEvent: events.onEvent });
  // The first job finishes in the turn of the event loop before the worker gives up the second.
  worker.handle("q", (n, { signal }) => {
    if (n === 2) worker.stop();
    return new Promise((resolve) => n === 1 && signal.addEventListener("abort", () => setTimeout(resolve, 1_999))).then(
      () => outcome.complete(),
    );
  });
  await worker.run();
  expect(events.of("acked").map(({ job }) => job.id)).toEqual(["job_1"]);
  expect(events.of("given_up").map(({ job }) => job.id)).toEqual(["job_2"]);
});
