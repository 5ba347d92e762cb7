import { Code, ConnectError } from "@connectrpc/connect";
import { EnqueueOutcome, type LifecycleStreamRequest } from "@corvo/gen/corvo/v1/worker_pb.js";
import { expect, test } from "vitest";
import { CorvoError, type RetryOptions } from "../index.js";
import { gate } from "../testing/events.js";
import { type Answer, fakeClient, never } from "../testing/fake-server.js";

/** Adds every job, with its payload as its ID. */
const added = ({ enqueues }: LifecycleStreamRequest): Answer => ({
  enqueuedJobIds: enqueues.map(({ payloadJson }) => payloadJson),
  enqueueOutcomes: enqueues.map(() => EnqueueOutcome.PENDING),
});

/** `answer` gets the number of each frame, from 1. If it returns nothing, the jobs are added. */
function setUp(
  answer: (
    count: number,
    frame: LifecycleStreamRequest,
    signal: AbortSignal,
  ) => Promise<Answer | undefined> | Answer | undefined,
  options?: RetryOptions,
) {
  const frames: LifecycleStreamRequest[] = [];
  const client = fakeClient(
    { frame: async (frame, signal) => (await answer(frames.push(frame), frame, signal)) ?? added(frame) },
    options,
  );
  const enqueue = (payload: number, own = {}) =>
    client.enqueue("q", payload, own).then(
      ({ id }) => id,
      ({ reason, outcomeUnknown }) => `${reason}${outcomeUnknown ? "?" : ""}`,
    );
  const contents = () => frames.map(({ enqueues }) => enqueues.map(({ payloadJson }) => payloadJson).join());
  return { client, frames, enqueue, contents };
}

const broken = () => Promise.reject(new ConnectError("the connection broke", Code.Unavailable));
const overloaded = { code: "resource_exhausted", reason: "OVERLOADED" };

test("jobs that arrive while two frames are in flight share the next one", async () => {
  const answer = gate<undefined>();
  const { enqueue, contents } = setUp((count) => (count > 1 ? answer.promise : undefined));
  await enqueue(0);
  const calls = [];
  for (const n of [1, 2, 3, 4, 5]) {
    calls.push(enqueue(n));
    await new Promise(setImmediate);
  }
  answer.open(undefined);
  expect(await Promise.all(calls)).toEqual(["1", "2", "3", "4", "5"]);
  expect(contents()).toEqual(["0", "1", "2", "3,4,5"]);
});

test("large jobs do not wait for a free frame, and a caller's next job is sent before the next caller continues", async () => {
  const answer = gate<undefined>();
  const { client, frames } = setUp(() => answer.promise);
  const payload = "x".repeat(40_000);
  const sentBefore: number[] = [];
  const callers = [1, 2, 3].map(async () => {
    await client.enqueue("q", payload);
    sentBefore.push(frames.length);
    await client.enqueue("q", payload);
  });
  while (frames.length < 3) await new Promise(setImmediate);
  answer.open(undefined);
  await Promise.all(callers);
  expect(sentBefore).toEqual([3, 4, 5]);
});

test("a rejected job fails alone, and one that may be retried goes in a new frame", async () => {
  const { REFUSED, SCHEDULED } = EnqueueOutcome;
  const first = {
    enqueueOutcomes: [REFUSED, SCHEDULED, REFUSED],
    enqueuedJobIds: ["2"],
    enqueueErrors: [{ code: "invalid_argument", reason: "TOO_LARGE" }, overloaded],
  };
  const { enqueue, contents, frames } = setUp((count) => (count === 1 ? first : undefined));
  expect(await Promise.all([enqueue(1), enqueue(2), enqueue(3)])).toEqual(["TOO_LARGE", "2", "3"]);
  expect(contents()).toEqual(["1,2,3", "3"]);
  expect(frames[1].retryId).not.toBe(frames[0].retryId);
});

test("a frame with an unknown outcome is resent unchanged, also after an overload and without one of its callers", async () => {
  const abort = new AbortController();
  const { enqueue, frames } = setUp((count) => {
    abort.abort();
    return count === 1 ? broken() : count === 2 ? { frameError: overloaded } : undefined;
  });
  expect(await Promise.all([enqueue(1, { signal: abort.signal }), enqueue(2)])).toEqual(["CANCELLED?", "2"]);
  expect(frames).toEqual(Array(3).fill(frames[0]));
});

test("a frame is resent unchanged if its stream was ended with an error, because it may have been executed before", async () => {
  const shuttingDown = { code: "unavailable", reason: "SHUTTING_DOWN" };
  const retryIds: unknown[] = [];
  const client = fakeClient(
    { frame: async (frame) => (retryIds.push(frame.retryId) === 2 ? { frameError: shuttingDown } : added(frame)) },
    {},
    async ({ request }) => {
      retryIds.push(request.retryId);
      throw new CorvoError("the server is shutting down", shuttingDown);
    },
  );
  await client.enqueue("q", 1, { requestTimeoutMs: 5_000 });
  expect(retryIds).toEqual(Array(3).fill(retryIds[0]));
});

test("a frame is not split if its stream was ended with an error, and its retry is rejected", async () => {
  const retryIds = new Set<string>();
  const frame = async ({ retryId }: LifecycleStreamRequest): Promise<Answer> => {
    retryIds.add(retryId);
    return { frameError: { code: "invalid_argument", reason: "REQUEST_ID_REUSED" } };
  };
  const client = fakeClient({ frame }, {}, async () => {
    throw new CorvoError("the server is shutting down", { code: "unavailable", reason: "SHUTTING_DOWN" });
  });
  const errors = await Promise.all([1, 2].map((n) => client.enqueue("q", n).catch((error) => error)));
  expect(retryIds.size).toBe(1);
  expect(errors).toMatchObject(Array(2).fill({ outcomeUnknown: true }));
});

test("a rejection after an unknown outcome does not claim that nothing happened", async () => {
  const frameError = { code: "unauthenticated", reason: "UNAUTHENTICATED" };
  const { enqueue, frames } = setUp((count) => (count === 1 ? broken() : { frameError }));
  expect(await enqueue(1)).toBe("OUTCOME_UNKNOWN?");
  expect(frames).toHaveLength(2);
});

test("a job whose caller was told that nothing happened is never sent again", async () => {
  const frameError = { ...overloaded, retryAfterMs: 20_000 };
  const { client, enqueue, contents } = setUp(() => ({ frameError }));
  const patient = enqueue(2);
  expect(await enqueue(1, { requestTimeoutMs: 19_000 })).toBe("OVERLOADED");
  client.close();
  expect(await patient).toBe("CANCELLED?");
  expect(contents()).toEqual(["2,1"]);
});

test("a frame that a proxy finds too large is split until the large job is alone", async () => {
  const { enqueue, contents } = setUp((_, { enqueues }) =>
    enqueues.some(({ payloadJson }) => payloadJson === "3") ? Promise.reject(new ConnectError("HTTP 413")) : undefined,
  );
  expect(await Promise.all([1, 2, 3, 4].map((n) => enqueue(n)))).toEqual(["1", "2", "TOO_LARGE", "4"]);
  expect(contents()).toEqual(["1,2,3,4", "1,2", "3,4", "3", "4"]);
});

test("each caller has its own time limit, and a frame is cancelled when its last caller has left", async () => {
  const cancelled = gate();
  const abort = new AbortController();
  const arrived = gate();
  const { enqueue } = setUp((_, __, signal) => {
    arrived.open();
    return never(signal).finally(cancelled.open);
  });
  const patient = enqueue(1, { signal: abort.signal });
  expect(await enqueue(2, { requestTimeoutMs: 20 })).toBe("TIMEOUT?");
  await arrived.promise;
  abort.abort();
  expect(await patient).toBe("CANCELLED?");
  await cancelled.promise;
});

test("a job is tried as often as the client allows", async () => {
  const { enqueue, frames } = setUp(broken, { tries: 3 });
  expect(await enqueue(1)).toBe("UNAVAILABLE?");
  expect(frames).toHaveLength(3);
});
