// Frames against the real server, through a small HTTP/2 proxy that shows how each one travelled.
import { once } from "node:events";
import { constants, createServer, connect as dial, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { serveInRealTime } from "../../../../server/test/harness.js";
import { type ConnectOptions, connect } from "../index.js";
import { gate } from "../testing/events.js";

const server = await serveInRealTime();
afterAll(() => server.stop());

async function throughProxy(options: ConnectOptions = {}) {
  const seen = { calls: 0, streamBytes: [] as number[], buffers: false, cutsNextResponse: false, rejectsCalls: false };
  const upstream = dial(server.url);
  const proxy = createServer().on("stream", (near: ServerHttp2Stream, headers) => {
    near.on("error", () => {});
    const isStream = headers["content-type"] === "application/connect+proto";
    if (!isStream) seen.calls++;
    else {
      const index = seen.streamBytes.push(0) - 1;
      near.on("data", (bytes) => (seen.streamBytes[index] += bytes.length));
      if (seen.buffers) return;
    }
    if (!isStream && seen.rejectsCalls) {
      seen.rejectsCalls = false;
      return void near.resume().on("end", () => near.respond({ ":status": 413 }, { endStream: true }));
    }
    const far = upstream.request(headers).on("error", () => {});
    near.on("close", () => far.close(constants.NGHTTP2_CANCEL)).pipe(far);
    far.on("response", (head) => near.closed || near.respond(head)).on("end", () => near.end());
    far.on("data", (bytes) => {
      if (!seen.cutsNextResponse) return near.write(bytes);
      seen.cutsNextResponse = false;
      near.close(constants.NGHTTP2_INTERNAL_ERROR);
    });
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  const client = connect({ url: `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`, ...options });
  onTestFinished(() => {
    client.close();
    upstream.destroy();
    proxy.close();
  });
  /** Enqueues until a job has travelled on a stream. */
  const warmUp = async (): Promise<void> => {
    for (let before = -1; before !== seen.calls; await client.enqueue("warm-up", 1)) before = seen.calls;
  };
  return { client, seen, warmUp };
}

test("the first enqueue is a call, and later ones share a stream that is replaced before 1 MiB", async () => {
  const { client, seen, warmUp } = await throughProxy();
  await client.enqueue("sizes", 1);
  expect(seen.calls).toBe(1);
  await warmUp();
  const { calls } = seen;
  for (let i = 0; i < 7; i++) await client.enqueue("sizes", "x".repeat(200_000 - i));
  expect(seen.calls).toBe(calls + 1); // The first frame of this size is a call.
  expect(seen.streamBytes).toHaveLength(2);
  expect(Math.max(...seen.streamBytes)).toBeLessThan(1024 * 1024);
});

test("a frame whose stream breaks is repeated as a call, and adds its jobs once", async () => {
  const { client, seen, warmUp } = await throughProxy();
  await warmUp();
  const { calls } = seen;
  seen.cutsNextResponse = true;
  const options = {
    priority: "3",
    tags: { é: 1 },
    scheduledAt: new Date(1),
    maxAttempts: 0,
    expireAfterMs: 1e10,
  } as const;
  const added = await Promise.all([client.enqueue("once", 1, options), client.enqueue("once", "😀")]);
  expect(seen.calls).toBe(calls + 1);
  expect(await client.jobs(added.map(({ id }) => id))).toHaveLength(2);
  expect(await client.queue("once")).toMatchObject({ enqueued: 2 });
});

test("a frame whose stream breaks is not split if a proxy then finds it too large", async () => {
  const { client, seen, warmUp } = await throughProxy();
  await warmUp();
  seen.cutsNextResponse = seen.rejectsCalls = true;
  const results = await Promise.all([1, 2].map((n) => client.enqueue("limited", n).catch((error) => error)));
  expect(await client.queue("limited")).toMatchObject({ enqueued: 2 });
  expect(results).toMatchObject(Array(2).fill({ reason: "OUTCOME_UNKNOWN", outcomeUnknown: true }));
});

test("a frame takes no stream until a call of its size has passed, so a proxy's limit gives a definite error", async () => {
  const { client, seen, warmUp } = await throughProxy();
  await warmUp();
  for (let i = 0; i < 2; i++) {
    seen.rejectsCalls = true;
    const large = client.enqueue("large", "x".repeat(20_000));
    await expect(large).rejects.toMatchObject({ reason: "TOO_LARGE", outcomeUnknown: false });
  }
});

test("a proxy that buffers streams gets one empty frame, and no job waits for it", async () => {
  const { client, seen } = await throughProxy();
  seen.buffers = true;
  for (let i = 0; i < 5; i++) await client.enqueue("buffered", "x".repeat(1000));
  expect(seen.calls).toBe(5);
  expect(seen.streamBytes[0]).toBeLessThan(100);
});

test("a job on a stream gets the same error as a call of its own", async () => {
  const { client, warmUp } = await throughProxy();
  await warmUp();
  const fail = (own: object) => client.enqueue("q", 1, { uniqueKey: "k".repeat(256), ...own }).catch((error) => error);
  const [shared, alone] = await Promise.all([fail({}), fail({ requestId: "own" })]);
  expect({ ...shared, message: shared.message }).toEqual({ ...alone, message: alone.message, field: "unique_key" });
});

test("with a token function, each enqueue is sent with the token that it got", async () => {
  const asked = gate();
  let tokens = 0;
  const bearerToken = async () => {
    if (++tokens === 3) asked.open();
    await asked.promise;
    return "";
  };
  const { client, seen } = await throughProxy({ bearerToken });
  await Promise.allSettled([1, 2, 3].map((n) => client.enqueue("tokens", n)));
  expect(seen.calls).toBe(3);
});
