// Tests the memory limits and the retries of unary requests that are forwarded to the leader.

import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { Readable } from "node:stream";
import { setTimeout as delay } from "node:timers/promises";
import { create, toBinary } from "@bufbuild/protobuf";
import { LifecycleStreamResponseSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { TlsLinks } from "@corvo/raft";
import { Budget, Listener } from "@corvo/transport";
import { afterAll, expect, test, vi } from "vitest";
import { slowWork } from "../../../packages/transport/test/slow-work.js";
import { Rest } from "../../test/rest.js";
import { runningClock } from "../../test/running-clock.js";
import type { Cluster } from "../cluster/cluster.js";
import { PeerHttp } from "../cluster/peer-http.js";
import { type ForwardedCall, forwardCall, readBody } from "./forward-call.js";

const clock = runningClock();
const budget = new Budget(100_000);
/** In this cluster, calls wait for a leader until the test says that there is none. */
const waiting: (() => void)[] = [];
const cluster = {
  whenLeader: () => new Promise<undefined>((resolve) => waiting.push(() => resolve(undefined))),
} as unknown as Cluster;
/** Starts a server that forwards each call, and returns its port. */
async function follower(cluster: Cluster, mayRetry = true, headers = {}, waitMs = 60_000): Promise<number> {
  const listener = new Listener({
    routes: [],
    http: () => {},
    onError: (cause) => {
      throw cause;
    },
    placement: {
      active: true,
      isHere: () => false,
      decide: () => Promise.resolve(false),
      forward: (req, res) =>
        void forwardCall({ ...cluster, clock }, budget, waitMs, {
          req,
          res,
          isRpc: false,
          admit: async () => ({}),
          retryable: (body) => ({ headers, body, mayRetry: () => mayRetry }),
          count: () => {},
        }),
    },
  });
  ends.push(() => listener.close({ graceMs: 100 }));
  return (await listener.listen(0)).port;
}
const ends: (() => unknown)[] = [];
afterAll(async () => {
  for (const end of ends.reverse()) await end();
});

/** Creates a node that forwards calls to itself, as if it were also the leader. */
async function peer() {
  const links = new TlsLinks({ credentials: { keys: [new Uint8Array(32)] } });
  const http = new PeerHttp(links, clock);
  const listener = await links.listen("127.0.0.1:0", () => ({ bytes() {}, closed() {} }));
  ends.push(
    () => listener.close(),
    () => http.close(),
  );
  return { http, listener };
}

test("bodies that are kept for another try count in the budget until their calls end", async () => {
  const rest = new Rest(await follower(cluster));
  const kept = [rest.post("a", "x".repeat(40_000)), rest.post("a", "x".repeat(40_000))];
  while (waiting.length < 2) await delay(1);
  expect(budget.used).toBe(80_000);
  const rejected = await rest.post("a", "x".repeat(40_000));
  expect([rejected.status, rejected.json.code]).toEqual([429, "OVERLOADED"]);
  for (const end of waiting) end();
  expect((await Promise.all(kept)).map(({ status, json }) => [status, json.code])).toEqual(
    Array(2).fill([503, "LEADER_UNAVAILABLE"]),
  );
  while (budget.used > 0) await delay(1);
  rest.close();
});

test("the body of a caller that has left counts until its wait for a leader has ended, which it asks for", async () => {
  const asked: { isWanted: () => boolean; end: (none: undefined) => void }[] = [];
  const whenLeader = (_: number, isWanted: () => boolean) => new Promise((end) => asked.push({ isWanted, end }));
  const socket = connect(await follower({ whenLeader } as unknown as Cluster), "127.0.0.1");
  socket.write(`POST /a HTTP/1.1\r\nHost: t\r\nContent-Length: 40000\r\n\r\n${"x".repeat(40_000)}`);
  while (asked.length === 0) await delay(1);
  socket.resetAndDestroy();
  while (asked[0].isWanted()) await delay(1);
  expect(budget.used).toBe(40_000);
  asked[0].end(undefined);
  while (budget.used > 0) await delay(1);
});

test("a short body waits for the leader although others have all room", async () => {
  const rest = new Rest(await follower({ whenLeader: async () => undefined } as unknown as Cluster));
  const others = budget.part("others", "");
  expect(others.set(100_000)).toBe(true);
  const responses = [await rest.post("a", "x".repeat(4000)), await rest.post("a", "x".repeat(4200))];
  others.set(0);
  expect(responses.map(({ json }) => json.code)).toEqual(["LEADER_UNAVAILABLE", "OVERLOADED"]);
  rest.close();
});

test("a call ends when connections to the leader find nobody who answers", async () => {
  const mute = createServer((socket) => socket.on("error", () => {}).resume()).listen(0, "127.0.0.1");
  await once(mute, "listening");
  const http = new PeerHttp(new TlsLinks({ credentials: { keys: [new Uint8Array(32)] } }), runningClock(20));
  ends.push(
    () => mute.close(),
    () => http.close(),
  );
  const leader = { peerAddress: `127.0.0.1:${(mute.address() as AddressInfo).port}` };
  const rest = new Rest(await follower({ http, whenLeader: async () => leader } as unknown as Cluster, true, {}, 100));
  const response = await rest.post("a", "x");
  expect([response.status, response.json.code]).toEqual([503, "LEADER_UNAVAILABLE"]);
  rest.close();
});

test("a call waits for a leader that was elected while it is still starting", async () => {
  const { http, listener } = await peer();
  let tries = 0;
  const whenLeader = async () => {
    if (++tries === 3) http.on("/", (stream) => stream.respond({ ":status": 201 }, { endStream: true }));
    return { peerAddress: listener.address, clientUrl: "" };
  };
  const rest = new Rest(await follower({ http: (await peer()).http, whenLeader } as unknown as Cluster, false));
  expect((await rest.post("a", "x")).status).toBe(201);
  rest.close();
});

test.each([true, false])("a leader is lost while it executes a call: it may be repeated: %s", async (mayRetry) => {
  const { http, listener } = await peer();
  let calls = 0;
  http.on("/", (stream) => {
    stream.on("error", () => {});
    if (++calls === 1) stream.session?.destroy();
    else stream.respond({ ":status": 201 }, { endStream: true });
  });
  const leader = { peerAddress: listener.address };
  const rest = new Rest(await follower({ http, whenLeader: async () => leader } as unknown as Cluster, mayRetry));
  const { status, json } = await rest.post("a", "x");
  expect([status, json?.code, calls]).toEqual(mayRetry ? [201, undefined, 2] : [504, "OUTCOME_UNKNOWN", 1]);
  rest.close();
});

test.each([
  [{ ":status": 429 }, {}, 504],
  [{ ":status": 401 }, {}, 504],
  [{ ":status": 404 }, {}, 404],
  [{ ":status": 200, "grpc-status": "8" }, {}, 504],
  [{ ":status": 200 }, { frameError: { reason: "OVERLOADED" } }, 504],
  [{ ":status": 200 }, { error: "NOT_LEADER" }, 504],
  [{ ":status": 200 }, { enqueuedJobIds: ["job_1"] }, 200],
])("after a lost try, the next leader's response %j %j has the status %i", async (headers, frame, status) => {
  const { http, listener } = await peer();
  let calls = 0;
  http.on("/", (stream) => {
    stream.on("error", () => {}).resume();
    if (++calls === 1) return stream.session?.destroy();
    stream.respond({ ...headers, "content-type": "application/proto" });
    stream.end(toBinary(LifecycleStreamResponseSchema, create(LifecycleStreamResponseSchema, frame)));
  });
  const whenLeader = async () => ({ peerAddress: listener.address });
  const port = await follower({ http, whenLeader } as unknown as Cluster);
  const post = () => fetch(`http://127.0.0.1:${port}/corvo.v1.WorkerService/StreamLifecycle`, { method: "POST" });
  expect([(await post()).status, (await post()).status]).toEqual([status, headers[":status"]]);
});

test.each([
  [2, 201],
  [5, 400],
])("a call with %i headers of 20 KB gets status %i at its first try", async (count, status) => {
  const { http, listener } = await peer();
  http.on("/", (stream) => stream.on("error", () => {}).respond({ ":status": 201 }, { endStream: true }));
  const whenLeader = vi.fn(async () => ({ peerAddress: listener.address }));
  const headers = Object.fromEntries(Array.from({ length: count }, (_, i) => [`x-${i}`, "a".repeat(20_000)]));
  const rest = new Rest(await follower({ http, whenLeader } as unknown as Cluster, true, headers));
  expect([(await rest.post("a", "x")).status, whenLeader.mock.calls.length]).toEqual([status, 1]);
  rest.close();
});

test("the chunks of a body are copied, not kept: each takes far more memory than its bytes, which are counted", async () => {
  async function* chunks(): AsyncGenerator<Buffer> {
    const sent: Buffer[] = [];
    for (const letter of "abcde") {
      sent.push(Buffer.from(letter));
      yield sent.at(-1)!;
    }
    for (const chunk of sent) chunk.fill(0);
  }
  const call = { req: Object.assign(chunks(), { headers: {} }) } as unknown as ForwardedCall;
  expect(Buffer.from(await readBody(call, new AbortController().signal, () => true)).toString()).toBe("abcde");
});

test.each([
  ["shorter than declared", { headers: { "content-length": "9" } }, "before the whole request had arrived"],
  ["of a stream that was reset", { headers: {}, stream: { aborted: true } }, "before the whole request had arrived"],
  ["declared as too long", { headers: { "content-length": String(2 ** 63) } }, "is larger than the limit"],
])("a body %s is not forwarded", async (_, request, message) => {
  const req = Object.assign(Readable.from([Buffer.from("abc")]), request);
  const call = { req, admit: async () => ({}) } as unknown as ForwardedCall;
  await expect(readBody(call, new AbortController().signal, () => true)).rejects.toThrow(message);
});

test("a call that loses the leader each time is given up at the tenth loss", async () => {
  const { http, listener } = await peer();
  let calls = 0;
  http.on("/", (stream) => {
    calls++;
    stream.on("error", () => {}).session?.destroy();
  });
  const whenLeader = async () => ({ peerAddress: listener.address });
  const rest = new Rest(await follower({ http, whenLeader } as unknown as Cluster));
  const { status, json } = await rest.post("a", "x");
  expect([status, json.code, calls]).toEqual([504, "OUTCOME_UNKNOWN", 10]);
  rest.close();
});

test("calls that have waited for the next leader are sent to it a few at a time", async () => {
  const calls = 50;
  const { work, longestMs } = slowWork(calls);
  const { http, listener } = await peer();
  http.on("/", (stream) => stream.resume().respond({ ":status": 204 }));
  const leader = { peerAddress: listener.address };
  const election = Promise.withResolvers();
  let arrived = 0;
  const whenLeader = () => {
    if (++arrived === calls) election.resolve(leader);
    return election.promise;
  };
  const request: PeerHttp["request"] = (...args) => {
    work();
    return http.request(...args);
  };
  const port = await follower({ http: { request }, leader, whenLeader } as unknown as Cluster);
  const responses = await Promise.all(Array.from({ length: calls }, () => fetch(`http://127.0.0.1:${port}/a`)));
  expect(responses.map(({ status }) => status)).toEqual(Array(calls).fill(204));
  expect(await longestMs).toBeLessThanOrEqual(30);
});
