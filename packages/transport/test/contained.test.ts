import type { ServerResponse } from "node:http";
import { afterEach, describe, expect, it } from "vitest";
import type { NodeHandler } from "../src/index.js";
import {
  DATA,
  END_HEADERS,
  END_STREAM,
  frame,
  HEADERS,
  headerBlock,
  post,
  RawHttp2,
  RST_STREAM,
  uint32,
} from "./frames.js";
import { enqueueBytes, type Served, serve } from "./harness.js";
import { until } from "./healthy.js";
import { RawHttp1, request1 } from "./http1.js";

/** An uncaught exception would end the process. In vitest, it fails the run. */
const enqueue = "/corvo.v1.WorkerService/Enqueue";
const ok = enqueueBytes("mail");
let served: Served;
let failed: { where: string; cause: unknown }[];
afterEach(() => served.listener.close({ graceMs: 0 }));

async function serveAndWatch(http?: NodeHandler): Promise<void> {
  failed = [];
  served = await serve({ ...(http && { http }), observe: { failed: (cause, where) => failed.push({ where, cause }) } });
}

async function servesOthers(): Promise<void> {
  const raw = await RawHttp1.open(served.port);
  raw.write(...request1(enqueue, "application/proto", ok));
  expect((await raw.response())?.status).toBe(200);
  raw.destroy();
}

const request = (verb: string, path: string, ...more: [string, string][]): Buffer =>
  headerBlock([[":method", verb], [":scheme", "http"], [":path", path], [":authority", "test"], ...more]);

describe("a stream that is reset in the same segment as its headers", () => {
  it.each<[string, Buffer, number?]>([
    ["OPTIONS on a method", request("OPTIONS", enqueue)],
    ["GET on a method that takes POST", request("GET", enqueue)],
    ["a content type that is not served", post(enqueue, "text/plain")],
    [
      "CONNECT",
      headerBlock([
        [":method", "CONNECT"],
        [":authority", "test"],
      ]),
    ],
    ["an unknown gRPC method", post("/x.Y/Z", "application/grpc")],
    ["a unary call", post(enqueue, "application/proto")],
    ["a gRPC call", post(enqueue, "application/grpc")],
    ["gRPC-Web", post(enqueue, "application/grpc-web")],
    ["expect: 100-continue", post(enqueue, "application/proto", [["expect", "100-continue"]])],
    ["expect: 100-continue without a body", request("GET", "/healthz", ["expect", "100-continue"]), END_STREAM],
    ["a path outside RPC", request("POST", "/healthz")],
  ])("%s: the connection goes on", async (_name, headers, flags = 0) => {
    await serveAndWatch();
    const raw = await RawHttp2.open(served.port);
    for (const [i, code] of [0, 8].entries())
      raw.write(frame(HEADERS, END_HEADERS | flags, 1 + 2 * i, headers), frame(RST_STREAM, 0, 1 + 2 * i, uint32(code)));
    raw.write(frame(HEADERS, END_HEADERS, 5, post(enqueue, "application/proto")), frame(DATA, END_STREAM, 5, ok));
    expect((await raw.body(5)).length).toBeGreaterThan(0);
    expect(failed).toEqual([]);
    raw.destroy();
  });
});

it.each(["GET", "HEAD", "POST"])("a %s that is reset before its answer ends for its handler, too", async (verb) => {
  let begun = 0;
  let closed = 0;
  await serveAndWatch((_req, res) => {
    begun++;
    res.on("close", () => closed++);
  });
  const raw = await RawHttp2.open(served.port);
  raw.write(frame(HEADERS, END_HEADERS | END_STREAM, 1, request(verb, "/x")));
  await until(() => begun === 1);
  raw.write(frame(RST_STREAM, 0, 1, uint32(8)));
  await until(() => closed > 0);
  expect(closed).toBe(1);
  raw.destroy();
});

describe("an exception in the handling of a connection closes this connection only", () => {
  const thrown = new Error("a fault of the handler");
  const handlers: [string, string, NodeHandler][] = [
    [
      "a listener of the request",
      "data",
      (req) =>
        void req.on("data", () => {
          throw thrown;
        }),
    ],
    [
      "a listener of the response",
      "close",
      (_req, res) => {
        res.on("close", () => {
          throw thrown;
        });
        res.end();
      },
    ],
    [
      "a header that is not valid, written later",
      "writeHead",
      (_req, res) => void setImmediate(() => (res as ServerResponse).writeHead(200, { "x-a": "\n" })),
    ],
    [
      "a second head, written later",
      "writeHead",
      (_req, res) => {
        (res as ServerResponse).writeHead(200);
        void setImmediate(() => (res as ServerResponse).writeHead(200, { "x-a": "b" }));
      },
    ],
  ];

  it.each(handlers)("HTTP/1.1: %s", async (_name, where, handler) => {
    await serveAndWatch(handler);
    const raw = await RawHttp1.open(served.port);
    raw.write("POST /x HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n");
    await raw.untilClosed();
    expect(failed.map((one) => one.where)).toEqual([where]);
    await servesOthers();
  });

  it.each(handlers.filter(([name]) => !name.includes("not valid")))("HTTP/2: %s", async (_name, where, handler) => {
    await serveAndWatch(handler);
    const raw = await RawHttp2.open(served.port);
    raw.write(frame(HEADERS, END_HEADERS, 1, request("POST", "/x")), frame(DATA, 0, 1, Buffer.from("{}")));
    // A response closes when the server has given up waiting for the rest of its request.
    await served.passUntil(raw.untilClosed());
    expect(failed.map((one) => one.where)).toEqual([where]);
    await servesOthers();
  });
});
