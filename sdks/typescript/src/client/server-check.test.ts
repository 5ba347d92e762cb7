// The lookup before a client's first job. The shared cases have the error for an old server.
import { EnqueueOutcome } from "@corvo/gen/corvo/v1/worker_pb.js";
import { expect, test } from "vitest";
import { gate } from "../testing/events.js";
import { fakeClient } from "../testing/fake-server.js";

/** A server that lists the features that `answer` returns, and records the lookups and the payloads that it gets. */
function serverWith(answer: () => Promise<string[]> | string[]) {
  const received: unknown[] = [];
  const client = fakeClient({
    frame({ enqueues }) {
      received.push(...enqueues.map(({ payloadJson }) => JSON.parse(payloadJson)));
      return { enqueuedJobIds: enqueues.map(() => "j"), enqueueOutcomes: enqueues.map(() => EnqueueOutcome.PENDING) };
    },
    worker: {
      async getServerInfo() {
        received.push("lookup");
        return { serverVersion: "1", features: await answer() };
      },
    },
  });
  return { client, received };
}

test("the first enqueues share one lookup and keep their order, whatever their options", async () => {
  const { client, received } = serverWith(() => ["flow"]);
  const options = [{ requestTimeoutMs: 60_000 }, {}, { signal: new AbortController().signal }];
  const payloads = Array.from({ length: 50 }, (_, i) => i);
  await Promise.all(payloads.map((i) => client.enqueue("q", i, options[i % 3])));
  await client.enqueue("q", "later");
  expect(received).toEqual(["lookup", ...payloads, "later"]);
});

test("a call that waits for the lookup has its own time limit and signal", async () => {
  const answered = gate();
  const { client, received } = serverWith(() => answered.promise.then(() => ["flow"]));
  const abort = new AbortController();
  const asking = client.enqueue("q", 1, { signal: abort.signal });
  const aborted = client.enqueue("q", 2, { signal: abort.signal });
  const patient = client.enqueue("q", 3);
  await expect(client.enqueue("q", 4, { requestTimeoutMs: 20 })).rejects.toMatchObject({ reason: "TIMEOUT" });
  abort.abort();
  await Promise.all([asking, aborted].map((call) => expect(call).rejects.toMatchObject({ reason: "CANCELLED" })));
  answered.open();
  await patient;
  expect(received.filter((one) => one !== "lookup")).toEqual([3]);
});

test("an old server is asked again", async () => {
  const features: string[] = [];
  const { client, received } = serverWith(() => features);
  await expect(client.enqueue("q", 0)).rejects.toMatchObject({ reason: "UNSUPPORTED" });
  features.push("flow");
  await client.enqueue("q", 1);
  expect(received).toEqual(["lookup", "lookup", 1]);
});
