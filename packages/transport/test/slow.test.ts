import { readFileSync } from "node:fs";
import { connect as connectHttp2 } from "node:http2";
import { connect as connectTcp, type Socket } from "node:net";
import { Code, ConnectError, createClient } from "@connectrpc/connect";
import { createConnectTransport } from "@connectrpc/connect-node";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import type { NodeResponse } from "../src/calls/http.js";
import { RpcError, transportLimits } from "../src/index.js";
import {
  DATA,
  END_HEADERS,
  END_STREAM,
  envelope,
  frame,
  GOAWAY,
  HEADERS,
  post,
  RawHttp2,
  RST_STREAM,
  SETTINGS,
  uint32,
} from "./frames.js";
import { enqueueBytes, frameBytes, noTimeouts, type Served, serve } from "./harness.js";
import { until } from "./healthy.js";
import { RawHttp1, request1 } from "./http1.js";

const enqueue = "/corvo.v1.WorkerService/Enqueue";
const lifecycle = "/corvo.v1.WorkerService/StreamLifecycle";
let served: Served;
afterEach(() => served.listener.close({ graceMs: 0 }));

const tcp = async (port: number): Promise<Socket> => {
  const socket = connectTcp({ port, host: "127.0.0.1" });
  socket.on("error", () => {});
  await new Promise((resolve) => socket.once("connect", resolve));
  return socket;
};
const closed = (socket: Socket): Promise<unknown> => new Promise((resolve) => socket.once("close", resolve).resume());

describe("what is slow is ended by our limits", () => {
  const { headersTimeoutMs, idleTimeoutMs, keepaliveMs, keepaliveTimeoutMs, readerTimeoutMs, requestTimeoutMs } =
    transportLimits;

  /** Moves the clock until the event has happened, which must be soon after the limit. */
  async function expectAfter(limitMs: number, event: Promise<unknown>): Promise<void> {
    const passedMs = await served.passUntil(event);
    expect(passedMs).toBeGreaterThanOrEqual(limitMs);
    expect(passedMs).toBeLessThan(1.25 * limitMs + 5000);
  }

  it("a connection that says nothing", async () => {
    served = await serve();
    await expectAfter(headersTimeoutMs, closed(await tcp(served.port)));
  });

  it.each([
    ["one letter", "P"],
    ["a request line", "POST / HTTP/1.1\r\n"],
    ["headers that trickle", "POST / HTTP/1.1\r\nHost: t\r\nX-A: "],
  ])("headers that do not end: %s", async (_name, start) => {
    // Once the protocol is known, this limit is enforced by Node's own timer, in real time.
    served = await serve({ limits: { headersTimeoutMs: 100 } });
    const socket = await tcp(served.port);
    socket.write(start);
    const trickle = setInterval(() => {
      if (start.endsWith("X-A: ")) socket.write("a");
      if (start === "P" || served.listener.bufferedConnections > 0) served.clock.advance(25);
    }, 10);
    await closed(socket);
    clearInterval(trickle);
    await until(() => served.listener.connections === 0);
  });

  it("an HTTP/2 connection without a call", async () => {
    served = await serve();
    const raw = await RawHttp2.open(served.port);
    await expectAfter(idleTimeoutMs, raw.untilClosed());
  });

  it("an HTTP/2 peer that does not answer a PING", async () => {
    served = await serve();
    const session = connectHttp2(served.url);
    session.on("error", () => {});
    await new Promise((resolve) => session.once("remoteSettings", resolve));
    const silent = await tcp(served.port);
    silent.write(
      Buffer.concat([
        Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"),
        frame(SETTINGS, 0, 0),
        frame(HEADERS, END_HEADERS, 1, post(lifecycle, "application/connect+proto")),
      ]),
    );
    await expectAfter(keepaliveMs + keepaliveTimeoutMs, closed(silent));
    expect(served.abuse).toEqual(["keepalive"]);
    expect(session.closed).toBe(false);
    session.destroy();
    await until(() => served.listener.calls === 0);
  });

  it("an HTTP/2 peer that is silent after its GOAWAY", async () => {
    served = await serve();
    const silent = await tcp(served.port);
    silent.write(
      Buffer.concat([
        Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"),
        frame(SETTINGS, 0, 0),
        frame(HEADERS, END_HEADERS, 1, post(lifecycle, "application/connect+proto")),
        frame(GOAWAY, 0, 0, Buffer.alloc(8)),
      ]),
    );
    await expectAfter(keepaliveMs + idleTimeoutMs, closed(silent));
    expect(served.abuse).toEqual(["keepalive"]);
    await until(() => served.listener.calls === 0);
  });

  it.each(["application/proto", "application/grpc"])("a body that does not come, %s", async (type) => {
    served = await serve();
    const raw = await RawHttp2.open(served.port);
    raw.write(frame(HEADERS, END_HEADERS, 1, post(enqueue, type)), frame(DATA, 0, 1, Buffer.from([0])));
    await expectAfter(requestTimeoutMs, raw.body(1));
    const body = await raw.body(1);
    if (type === "application/proto") expect(body.toString()).toContain("deadline_exceeded");
    raw.destroy();
    await until(() => served.listener.calls === 0);
  });

  it("a body over HTTP/1.1 that does not come", async () => {
    served = await serve();
    const raw = await RawHttp1.open(served.port);
    raw.write(
      `POST ${enqueue} HTTP/1.1\r\nHost: t\r\nContent-Type: application/proto\r\nContent-Length: 1000\r\n\r\nabc`,
    );
    const response = raw.response();
    await expectAfter(requestTimeoutMs, response);
    expect([408, 504]).toContain((await response)?.status);
    await served.passUntil(raw.untilClosed());
  });

  describe("an HTTP/1.1 connection that the server does not read", () => {
    const endless = "GET / HTTP/1.1\r\nHost: t\r\n\r\n";
    const body = Buffer.alloc(1_000_000);
    const upload = (headers = "Host: t\r\n") => [
      `POST / HTTP/1.1\r\n${headers}Content-Length: ${body.length}\r\n\r\n`,
      body,
    ];
    let responses: NodeResponse[];
    let raw: RawHttp1;

    beforeEach(async () => {
      responses = [];
      // The handler neither reads nor responds, and no other timeout can close the connection.
      served = await serve({ http: (_, res) => void responses.push(res), limits: { ...noTimeouts, requestTimeoutMs } });
      raw = await RawHttp1.open(served.port);
    });

    async function connectionsAfter(ms: number): Promise<number> {
      await served.pass(ms);
      return served.listener.connections;
    }

    it.each([
      ["its handler", upload()],
      ["Node, which rejects it for having no host,", upload("")],
    ])("is closed if a request is pipelined and %s leaves its body unread", async (_name, pipelined) => {
      raw.write(endless, ...pipelined);
      await until(() => responses.length > 0);
      raw.socket.end();
      expect(await connectionsAfter(requestTimeoutMs - 1000)).toBe(1);
      expect(await connectionsAfter(requestTimeoutMs)).toBe(0);
      expect(served.abuse).toEqual(["pipelining"]);
    });

    it("stays open while earlier responses finish", async () => {
      raw.write(endless, endless, ...upload());
      await until(() => responses.length === 3);
      await served.pass(0.75 * requestTimeoutMs);
      responses[0]!.end();
      await raw.response();
      expect(await connectionsAfter(0.75 * requestTimeoutMs)).toBe(1);
    });

    it("stays open if its pipelined requests have been read", async () => {
      raw.write(endless, endless);
      await until(() => responses.length === 2);
      expect(await connectionsAfter(2 * requestTimeoutMs)).toBe(1);
    });

    it("stays open without pipelining, even after a request with an unknown expectation", async () => {
      raw.write("GET / HTTP/1.1\r\nHost: t\r\nExpect: nothing\r\n\r\n");
      expect((await raw.response())?.status).toBe(417);
      raw.write(...upload());
      await until(() => responses.length === 1);
      expect(await connectionsAfter(2 * requestTimeoutMs)).toBe(1);
    });

    it.runIf(process.platform === "linux")("gets TCP keepalives, which notice a client that has vanished", async () => {
      raw.write(endless);
      await until(() => responses.length === 1);
      const hex = (port: number) => port.toString(16).toUpperCase().padStart(4, "0");
      // The columns are the two addresses, the state, the queues and the timer, where 02 stands for keepalive.
      const row = new RegExp(`:${hex(served.port)} \\w+:${hex(raw.socket.localPort!)} \\w+ \\S+ (\\w+):`);
      await expect.poll(() => row.exec(readFileSync("/proc/net/tcp", "latin1"))?.[1]).toBe("02");
    });
  });

  it.each([{ hot: true }, { hot: false }])(
    "half a message of a stream, not a stream that is quiet between two, hot=$hot",
    async ({ hot }) => {
      served = await serve({ hot });
      const raw = await RawHttp2.open(served.port);
      const headers = post(lifecycle, "application/connect+proto");
      raw.write(frame(HEADERS, END_HEADERS, 1, headers), frame(DATA, 0, 1, envelope(frameBytes(1n))));
      const whole = envelope(frameBytes(1n));
      raw.write(
        frame(HEADERS, END_HEADERS, 3, headers),
        frame(DATA, 0, 3, whole),
        frame(DATA, 0, 3, whole.subarray(0, 6)),
      );
      await expectAfter(requestTimeoutMs, raw.body(3));
      expect((await raw.body(3)).toString()).toContain("deadline_exceeded");
      await served.pass(2 * requestTimeoutMs);
      raw.write(frame(DATA, END_STREAM, 1, envelope(frameBytes(2n))));
      expect((await raw.body(1)).subarray(-7)).toEqual(envelope(Buffer.from("{}"), 2));
      raw.destroy();
    },
  );

  it("a caller that does not read its stream: the handler waits, then the stream is reset", async () => {
    served = await serve({ limits: { sendBufferBytes: 50_000 } });
    // A window of zero bytes: every response waits in the server.
    const raw = await RawHttp2.open(served.port, Buffer.from([0, 4, 0, 0, 0, 0]));
    raw.write(frame(HEADERS, END_HEADERS, 1, post(lifecycle, "application/connect+proto")));
    for (let i = 0; i < 100; i++) raw.write(frame(DATA, 0, 1, envelope(frameBytes(BigInt(i), 30_000))));
    const reset = raw.find((f) => f.type === RST_STREAM && f.stream === 1);
    await expectAfter(readerTimeoutMs, reset);
    expect(await reset).toBeDefined();
    expect(served.abuse).toEqual(["slow reader"]);
    await until(() => served.listener.calls === 0);
    raw.destroy();
  });

  it("a caller that does not read its one answer", async () => {
    served = await serve();
    const raw = await RawHttp2.open(served.port, Buffer.from([0, 4, 0, 0, 0, 0]));
    raw.write(
      frame(HEADERS, END_HEADERS, 1, post(enqueue, "application/proto")),
      frame(DATA, END_STREAM, 1, enqueueBytes("mail")),
    );
    const reset = raw.find((f) => f.type === RST_STREAM && f.stream === 1);
    await expectAfter(readerTimeoutMs, reset);
    expect(await reset).toBeDefined();
    await until(() => served.listener.calls === 0);
    raw.destroy();
  });

  it("a call whose deadline has passed", async () => {
    served = await serve();
    const raw = await RawHttp1.open(served.port);
    raw.write(...request1(enqueue, "application/proto", enqueueBytes("q", "wait"), "Connect-Timeout-Ms: 30000\r\n"));
    const response = raw.response();
    await expectAfter(30_000, response);
    expect((await response)?.status).toBe(504);
  });

  it("but not a client whose server was suspended", async () => {
    served = await serve();
    const [http1, http2] = [await RawHttp1.open(served.port), await RawHttp2.open(served.port)];
    const call = async (id: number): Promise<void> => {
      http1.write(...request1(enqueue, "application/proto", enqueueBytes("mail")));
      expect((await http1.response())?.status).toBe(200);
      http2.write(
        frame(HEADERS, END_HEADERS, id, post(enqueue, "application/proto")),
        frame(DATA, END_STREAM, id, enqueueBytes("mail")),
      );
      expect(String(await http2.body(id))).toContain("mail");
    };
    await call(1);
    http2.socket.pause(); // The server's PING stays unanswered.
    for (let i = 0; i < 5; i++) {
      served.clock.jump(10 * idleTimeoutMs);
      await served.pass(0);
    }
    http2.socket.resume();
    await call(3);
    expect(served.abuse).toEqual([]);
  });
});

describe("what is too much is refused", () => {
  it("unfinished messages beyond the budget, until there is room again", async () => {
    served = await serve({ limits: { messageBytesMax: 100_000, bufferedBytesMax: 100_000 } });
    const raw = await RawHttp2.open(served.port);
    const headers = post(lifecycle, "application/connect+proto");
    const half = envelope(Buffer.alloc(15_000), 0, 90_000);
    for (const id of [1, 3, 5, 7, 9, 11, 13])
      raw.write(frame(HEADERS, END_HEADERS, id, headers), frame(DATA, 0, id, half));
    await raw.find((f) => f.type === DATA && f.stream === 13);
    expect((await raw.body(13)).toString()).toContain("OVERLOADED");
    expect(served.listener.bufferedBytes).toBeLessThanOrEqual(100_000);
    raw.write(frame(RST_STREAM, 0, 1, uint32(8)), frame(RST_STREAM, 0, 3, uint32(8)));
    await until(() => served.listener.bufferedBytes < 80_000);
    raw.write(
      frame(HEADERS, END_HEADERS, 15, post(enqueue, "application/proto")),
      frame(DATA, END_STREAM, 15, enqueueBytes("mail")),
    );
    expect((await raw.body(15)).toString()).toContain("mail");
    raw.destroy();
    await until(() => served.listener.bufferedBytes === 0);
  });

  it("pipelined requests", async () => {
    served = await serve({ limits: { pipelinedRequestsMax: 10 } });
    const raw = await RawHttp1.open(served.port);
    for (let i = 0; i < 50; i++) raw.write(...request1(enqueue, "application/proto", enqueueBytes("q", "wait")));
    await raw.untilClosed();
    expect(served.abuse[0]).toBe("pipelining");
    await until(() => served.listener.calls === 0);
  });

  it("connections", async () => {
    served = await serve({ limits: { connectionsMax: 5 } });
    const five = await Promise.all(Array.from({ length: 5 }, () => RawHttp1.open(served.port)));
    await until(() => served.listener.connections === 5);
    await closed(await tcp(served.port));
    expect(served.abuse).toEqual(["connections"]);
    five[0]!.destroy();
    await until(() => served.listener.connections === 4);
    const raw = await RawHttp1.open(served.port);
    raw.write(...request1(enqueue, "application/proto", enqueueBytes("mail")));
    expect((await raw.response())?.status).toBe(200);
    for (const one of [...five, raw]) one.destroy();
  });

  it("headers over HTTP/1.1, by bytes and by number", async () => {
    served = await serve({ limits: { headersMax: 20 } });
    for (const more of [
      `X-Big: ${"a".repeat(40_000)}\r\n`,
      Array.from({ length: 30 }, (_, i) => `X-${i}: 1\r\n`).join(""),
    ]) {
      const raw = await RawHttp1.open(served.port);
      raw.write(...request1(enqueue, "application/proto", enqueueBytes("mail"), more));
      expect((await raw.response())?.status).toBe(431);
      await raw.untilClosed();
    }
  });

  it("an announced body is not waited for: Expect gets the refusal instead of 100", async () => {
    served = await serve();
    const raw = await RawHttp1.open(served.port);
    raw.write(
      `POST ${enqueue} HTTP/1.1\r\nHost: t\r\nContent-Type: application/proto\r\nContent-Length: 99999999\r\nExpect: 100-continue\r\n\r\n`,
    );
    expect((await raw.response())?.status).toBe(429);
    const other = await RawHttp1.open(served.port);
    const message = enqueueBytes("mail");
    other.write(
      `POST ${enqueue} HTTP/1.1\r\nHost: t\r\nContent-Type: application/proto\r\nContent-Length: ${message.length}\r\nExpect: 100-continue\r\n\r\n`,
    );
    other.write(message);
    expect((await other.response())?.status).toBe(200);
    raw.destroy();
    other.destroy();
  });
});

describe("the door", () => {
  it("an upgrade to h2c is answered over HTTP/1.1", async () => {
    served = await serve();
    const raw = await RawHttp1.open(served.port);
    raw.write(
      ...request1(
        enqueue,
        "application/proto",
        enqueueBytes("mail"),
        "Connection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\nHTTP2-Settings: AAMAAABkAAQAoAAAAAIAAAAA\r\n",
      ),
    );
    expect((await raw.response())?.status).toBe(200);
    raw.destroy();
  });

  it("a first chunk may be cut anywhere", async () => {
    served = await serve();
    for (const cut of [1, 2, 3, 4, 20]) {
      const socket = await tcp(served.port);
      socket.setNoDelay(true);
      const bytes = Buffer.concat([Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"), frame(SETTINGS, 0, 0)]);
      socket.write(bytes.subarray(0, cut));
      await new Promise((resolve) => setTimeout(resolve, 10));
      socket.write(bytes.subarray(cut));
      const first = await new Promise<Buffer>((resolve) => socket.once("data", resolve));
      expect(first[3], `cut at ${cut}`).toBe(SETTINGS);
      socket.destroy();
    }
  });

  it.each([{ hot: true }, { hot: false }])(
    "authentication comes first and leaves its principal, hot=$hot",
    async ({ hot }) => {
      for (const late of [false, true]) {
        served = await serve({
          hot,
          authenticate: (header, path, peer) => {
            const key = header("x-api-key");
            const who =
              key === "good"
                ? `${key} at ${path} from ${peer}`
                : new RpcError("unauthenticated", "UNAUTHORIZED", "missing API key");
            return late ? Promise.resolve(who) : who;
          },
        });
        const client = createClient(WorkerService, createConnectTransport({ baseUrl: served.url, httpVersion: "2" }));
        await expect(
          client.enqueue({ queue: "principal" }, { headers: { "x-api-key": "good" } }),
        ).resolves.toMatchObject({
          jobId: `good at ${enqueue} from 127.0.0.1`,
        });
        const error = await client.enqueue({ queue: "principal" }).catch(ConnectError.from);
        expect(error).toMatchObject({ code: Code.Unauthenticated, rawMessage: "missing API key" });
        const read = async () => {
          for await (const _ of client.streamLifecycle((async function* () {})())) expect.unreachable();
        };
        await expect(read()).rejects.toMatchObject({ code: Code.Unauthenticated });
        expect(served.started).toEqual(["enqueue"]);
        await served.listener.close({ graceMs: 0 });
      }
    },
  );

  it("one frame of a stream as an ordinary POST", async () => {
    served = await serve();
    const raw = await RawHttp1.open(served.port);
    raw.write(
      ...request1(lifecycle, "application/json", Buffer.from('{"requestId":"7","queues":["mail"],"fetch_count":3}')),
    );
    const answer = await raw.response();
    expect([answer?.status, answer?.headers["content-type"], JSON.parse(answer!.body.toString())]).toEqual([
      200,
      "application/json",
      { requestId: "7", error: "xxx" },
    ]);
    raw.write(...request1(lifecycle, "application/json", Buffer.from('{"workerId":"refuse"}')));
    const refused = await raw.response();
    expect([refused?.status, JSON.parse(refused!.body.toString())]).toMatchObject([
      429,
      { code: "resource_exhausted", message: "too many open lifecycle streams" },
    ]);
    raw.write(...request1(lifecycle, "application/json", Buffer.from('{"workerId":"end"}')));
    expect((await raw.response())?.status).toBe(501);
    raw.write(...request1(lifecycle, "application/proto", frameBytes(9n)));
    expect((await raw.response())?.body).toEqual(Buffer.from([8, 9]));
    raw.destroy();
    const http2 = await RawHttp2.open(served.port);
    http2.write(
      frame(HEADERS, END_HEADERS, 1, post(lifecycle, "application/json")),
      frame(DATA, END_STREAM, 1, Buffer.from('{"requestId":"8"}')),
    );
    expect(JSON.parse((await http2.body(1)).toString())).toEqual({ requestId: "8" });
    http2.destroy();
  });
});

describe.each([{ hot: true }, { hot: false }])("goodbye, hot=$hot", ({ hot }) => {
  it("running calls finish, streams are told, nobody new comes in", async () => {
    served = await serve({ hot });
    const transport = createConnectTransport({ baseUrl: served.url, httpVersion: "2" });
    const client = createClient(WorkerService, transport);
    const running = client.enqueue({ queue: "mail", payloadJson: "hold" });
    const h1 = await RawHttp1.open(served.port);
    h1.write(...request1(enqueue, "application/proto", enqueueBytes("mail", "hold")));
    const seen: bigint[] = [];
    const events = (async () => {
      try {
        for await (const event of client.subscribe({ lastEventId: 3n, queues: ["stay"] })) seen.push(event.seq);
      } catch (e) {
        return [seen.length, ConnectError.from(e).code];
      }
      return [seen.length, "ended"];
    })();
    const idle = await RawHttp1.open(served.port);
    idle.write(...request1(enqueue, "application/proto", enqueueBytes("mail")));
    await idle.response();
    await until(() => served.started.length === 4);
    await until(() => seen.length === 3);
    const closing = served.listener.close({ graceMs: 60_000 });
    expect(await events).toEqual([3, Code.Unavailable]);
    served.release();
    await closing;
    await expect(running).resolves.toMatchObject({ jobId: "mail" });
    expect((await h1.response())?.status).toBe(200);
    await idle.untilClosed();
    await expect(RawHttp1.open(served.port)).rejects.toMatchObject({ code: "ECONNREFUSED" });
    expect(served.listener.calls).toBe(0);
  });

  it("clients that never end their side do not hold it up, although the clock stands still", async () => {
    served = await serve({ hot, limits: { messageBytesMax: 1000 } });
    await tcp(served.port);
    const halfOpen = connectTcp({ port: served.port, host: "127.0.0.1", allowHalfOpen: true }).on("error", () => {});
    for (const part of request1(enqueue, "application/proto", enqueueBytes("mail"))) halfOpen.write(part);
    await new Promise((resolve) => halfOpen.once("data", resolve));
    const refused = await RawHttp1.open(served.port);
    refused.write(request1(enqueue, "application/proto", Buffer.alloc(100_000))[0]);
    expect((await refused.response())?.status).toBe(429);
    const streaming = await RawHttp2.open(served.port);
    streaming.write(
      frame(HEADERS, END_HEADERS, 1, post(lifecycle, "application/connect+proto")),
      frame(DATA, 0, 1, envelope(frameBytes(1n))),
    );
    await streaming.find(({ type }) => type === DATA);
    await served.listener.close({ graceMs: 60_000 });
    expect(String(await streaming.body(1))).toContain("unavailable");
    halfOpen.destroy();
  });

  it("what does not finish in its grace is cut", async () => {
    served = await serve({ hot });
    const client = createClient(WorkerService, createConnectTransport({ baseUrl: served.url, httpVersion: "2" }));
    const stuck = client.enqueue({ queue: "mail", payloadJson: "wait" }).catch(ConnectError.from);
    await until(() => served.started.length === 1);
    expect(await served.passUntil(served.listener.close({ graceMs: 5000 }))).toBeGreaterThanOrEqual(5000);
    expect(await stuck).toBeInstanceOf(ConnectError);
    await until(() => served.listener.calls === 0);
  });
});
