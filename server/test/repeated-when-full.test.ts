import { EnqueueOutcome } from "@corvo/gen/corvo/v1/worker_pb.js";
import { expect, it } from "vitest";
import { serve, type TestServer } from "./harness.js";
import { inMemory } from "./in-memory.js";

const start = () => serve({ "max-memory": "12MiB", "read-view": "false" });

/** Adds jobs until the memory is full even for an empty queue. Returns a function that frees some again. */
async function fill({ rest }: TestServer): Promise<() => Promise<unknown>> {
  const add = async (queue: string) => (await rest.post("enqueue", { queue, ...inMemory(200_000) })).status === 201;
  while (await add("filler"));
  for (let i = 0; await add(`filler-${i}`); i++);
  return () => rest.post("queues/filler/clear");
}

async function send({ rpc }: TestServer, frame: object) {
  async function* frames() {
    yield frame;
  }
  for await (const answer of rpc.worker.streamLifecycle(frames())) return answer;
  throw new Error("the stream ended without a response");
}

it("a request that is repeated while the memory is full gets its first response", async () => {
  const server = await start();
  const { rest } = server;
  const one = { queue: "work", request_id: "one" };
  const list = { jobs: [{ queue: "work" }, { queue: "mail" }, { queue: "sms" }], request_id: "list" };
  const frame = { requestId: 1n, retryId: "frame", enqueues: [{ queue: "work" }, { queue: "mail" }] };
  const all = async () => [
    (await rest.post("enqueue", one)).json,
    (await rest.post("enqueue/batch", list)).json,
    await send(server, frame),
  ];
  const first = await all();
  await fill(server);
  expect(await all()).toEqual(first);
  for (const other of [{ request_id: "new" }, { queue: "other" }])
    expect((await rest.post("enqueue", { ...one, ...other })).json.reason).toBe("MEMORY_FULL");
  await server.stop();
});

it("a full server rejects a frame of jobs as a whole, because another copy of it may still add them", async () => {
  const server = await start();
  const free = await fill(server);
  const frame = { retryId: "frame", enqueues: [{ queue: "mail" }] };
  expect(await send(server, frame)).toMatchObject({ frameError: { reason: "MEMORY_FULL" }, enqueueOutcomes: [] });
  await free();
  expect((await send(server, frame)).enqueueOutcomes).toEqual([EnqueueOutcome.PENDING]);
  await server.stop();
});

it("a frame whose jobs were refused gets its first leases again when there is room", async () => {
  const server = await start();
  const jobId = await server.rest.add("work");
  const free = await fill(server);
  const frame = { requestId: 1n, retryId: "frame", queues: ["work"], fetchCount: 1, enqueues: [{ queue: "mail" }] };
  const first = await send(server, frame);
  expect(first).toMatchObject({ jobs: [{ jobId }], enqueueOutcomes: [EnqueueOutcome.REFUSED] });
  expect(first.enqueueErrors).toMatchObject([{ reason: "MEMORY_FULL" }]);
  await free();
  const error =
    "enqueue: These jobs were not enqueued, because the server has already processed a request with this `retry_id` without them. Send them again with a new `retry_id`.";
  const enqueueErrors = [expect.objectContaining({ reason: "REQUEST_ID_REUSED" })];
  expect(await send(server, frame)).toEqual({ ...first, error, enqueueErrors });
  expect((await send(server, { ...frame, retryId: "next" })).enqueueOutcomes).toEqual([EnqueueOutcome.PENDING]);
  await server.stop();
});

it("a request that is repeated after the payload limit was lowered is not reported as too large", async () => {
  const job = { queue: "work", payloadJson: JSON.stringify("x".repeat(2000)) };
  const reasons = async (server: TestServer, id: string) => {
    const { frameError, enqueueErrors } = await send(server, { retryId: id, enqueues: [job] });
    const { json } = await server.rest.post("enqueue", { queue: "work", payload: "x".repeat(2000), request_id: id });
    return [(frameError ?? enqueueErrors[0])?.reason, json.reason];
  };
  const first = await start();
  expect(await reasons(first, "stored")).toEqual([undefined, undefined]);
  await first.stop();
  const second = await serve({ "max-payload-size": "1024", "read-view": "false" }, first.dir);
  expect(await reasons(second, "stored")).toEqual(["REQUEST_ID_REUSED", "REQUEST_ID_REUSED"]);
  expect(await reasons(second, "new")).toEqual(["PAYLOAD_TOO_LARGE", "PAYLOAD_TOO_LARGE"]);
  await second.stop();
});
