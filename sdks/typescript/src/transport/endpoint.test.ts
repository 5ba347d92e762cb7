import { once } from "node:events";
import { createServer as createHttp1Server } from "node:http";
import { constants, createServer, type IncomingHttpHeaders, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo, Server, Socket } from "node:net";
import { type CallOptions, createClient } from "@connectrpc/connect";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { expect, onTestFinished, test, vi } from "vitest";
import { toCorvoError } from "../core/errors.js";
import { connect } from "../index.js";
import { type Connecting, openTransport } from "./node-transport.js";

type Answer = (stream: ServerHttp2Stream, headers: IncomingHttpHeaders, socket: Socket) => void;
const proto = { "content-type": "application/proto" };

async function clientFor(server: Server, options: Partial<Connecting> = {}) {
  await once(server.listen(0, "127.0.0.1"), "listening");
  const urls = [`http://127.0.0.1:${(server.address() as AddressInfo).port}/base`];
  const { routes, close } = openTransport({ urls, tls: {}, transport: "auto", ...options });
  onTestFinished(() => {
    close();
    server.close();
  });
  return createClient(WorkerService, routes.transport);
}

function clientOf(answer: Answer, options?: Partial<Connecting>) {
  const server = createServer();
  let socket: Socket;
  server.on("connection", (opened) => (socket = opened));
  server.on("stream", (stream: ServerHttp2Stream, headers) => {
    stream.on("error", () => {});
    stream.resume().on("end", () => answer(stream, headers, socket));
  });
  return clientFor(server, options);
}

const reasonOf = (call: Promise<unknown>) =>
  call.then(
    () => "none",
    (thrown) => toCorvoError(thrown).reason,
  );
const responds =
  (status: number, type: string, body: string): Answer =>
  (stream) => {
    stream.respond({ ":status": status, "content-type": type });
    stream.end(body);
  };
/** Sends the beginning of a response, which is a valid message by itself. */
const breaks =
  (cut: Answer, bytes = [0xf8, 0x7f, 1]): Answer =>
  (stream, ...rest) => {
    stream.respond(proto);
    stream.write(Buffer.from(bytes), () => setTimeout(() => cut(stream, ...rest), 10));
  };

test.each<[string, string, Answer, CallOptions?]>([
  ["a refusal", "NOT_FOUND", responds(404, "application/json", '{"code":"not_found","message":"no"}')],
  ["an error of a proxy", "UNAVAILABLE", responds(502, "text/html", "<html>")],
  ["a proxy without a route", "UNAVAILABLE", responds(404, "text/html", "<html>")],
  ["a request that is too large for a proxy", "TOO_LARGE", responds(413, "text/html", "<html>")],
  ["a web page", "UNAVAILABLE", responds(200, "text/html", "<html>")],
  ["a damaged message", "UNAVAILABLE", responds(200, "application/proto", "\n\u007f")],
  ["a refused stream", "UNAVAILABLE", (stream) => stream.close(constants.NGHTTP2_REFUSED_STREAM)],
  ["a connection lost before the response", "UNAVAILABLE", (_, __, socket) => socket.destroy()],
  ["a reset within the response", "UNAVAILABLE", breaks((stream) => stream.destroy(new Error("broken")))],
  ["a reset without an error within the response", "UNAVAILABLE", breaks((stream) => stream.destroy())],
  ["a reset without an error before the response", "UNAVAILABLE", (stream) => stream.destroy(), { timeoutMs: 5000 }],
  ["a reset without an error after the headers", "UNAVAILABLE", breaks((stream) => stream.destroy(), [])],
  ["a connection lost within the response", "UNAVAILABLE", breaks((_, __, socket) => socket.destroy())],
  ["silence", "TIMEOUT", () => {}, { timeoutMs: 50 }],
])("%s has the reason %s", async (_, reason, answer, options) => {
  const client = await clientOf(answer);
  expect(await reasonOf(client.ack({}, options))).toBe(reason);
});

test("an empty response has added no job, unless the call was only to be checked", async () => {
  const server = createServer((_, response) => response.writeHead(200, proto).end());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const client = connect({ url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, tries: 1 });
  onTestFinished(() => {
    client.close();
    server.close();
  });
  expect(await reasonOf(client.enqueue("q", 1))).toBe("UNAVAILABLE");
  expect(await reasonOf(client.enqueue("q", 1, { requestId: "own" }))).toBe("UNAVAILABLE");
  expect(await reasonOf(client.enqueueMany([{ job: "q", payload: 1 }]))).toBe("UNAVAILABLE");
  expect(await reasonOf(client.validateOnly().enqueue("q", 1))).toBe("none");
});

test("a call has the credentials and the path of the URL, and returns the headers of its response", async () => {
  let seen: IncomingHttpHeaders = {};
  const answer: Answer = (stream, headers) => {
    seen = headers;
    stream.respond({ ...proto, "corvo-log-index": "7" }, { endStream: true });
  };
  const client = await clientOf(answer, { apiKey: "key\n", namespace: "acme", bearerToken: async () => "token" });
  let index: string | null = null;
  await client.ack({}, { headers: { "x-own": "1" }, onHeader: (h) => (index = h.get("corvo-log-index")) });
  expect(index).toBe("7");
  expect(seen).toMatchObject({ "x-api-key": "key", authorization: "Bearer token", "x-corvo-no-stale-reads": "1" });
  expect(seen).toMatchObject({ "x-own": "1", ":path": "/base/corvo.v1.WorkerService/Ack" });
});

test.each(["auto", "http1"] as const)(
  "with the transport %s, a server with only HTTP/1.1 gets each call once",
  async (transport) => {
    const paths: unknown[] = [];
    let prefaces = 0;
    const server = createHttp1Server((request, response) => {
      paths.push(request.url);
      if (paths.length < 3) response.writeHead(200, proto).end();
      else response.writeHead(200, { ...proto, "content-length": 9 }).write("\n\0", () => response.destroy());
    });
    server.on("connection", (socket) => socket.once("data", (bytes) => (prefaces += Number(bytes.includes("PRI *")))));
    const client = await clientFor(server, { transport });
    for (const reason of ["none", "none", "UNAVAILABLE"]) expect(await reasonOf(client.ack({}))).toBe(reason);
    expect(paths).toEqual(Array(3).fill("/base/corvo.v1.WorkerService/Ack"));
    expect(prefaces > 0).toBe(transport === "auto");
  },
);

test("a forward proxy gets the whole URL and its own credential", async () => {
  const proxy = createHttp1Server((_, response) => response.writeHead(200, proto).end());
  const client = await clientFor(proxy, { urls: ["http://corvo.invalid:81"] });
  vi.stubEnv("http_proxy", `http://ada:s%40cret@127.0.0.1:${(proxy.address() as AddressInfo).port}`);
  onTestFinished(() => void vi.unstubAllEnvs());
  const [[{ url, headers }]] = await Promise.all([once(proxy, "request"), client.ack({})]);
  expect(url).toBe("http://corvo.invalid:81/corvo.v1.WorkerService/Ack");
  expect(headers).toMatchObject({ host: "corvo.invalid:81", "proxy-authorization": `Basic ${btoa("ada:s@cret")}` });
});

test("a connection stays usable after long requests were cancelled", async () => {
  const server = createServer();
  const client = await clientFor(server);
  for (let i = 0; i < 3; i++) {
    const cancel = new AbortController();
    const call = client.enqueue({ payloadJson: "1".repeat(4_000_000) }, { signal: cancel.signal }).catch(() => {});
    const [stream] = await once(server, "stream");
    await once(stream, "readable");
    cancel.abort();
    await call;
  }
  server.on("stream", (stream: ServerHttp2Stream) => stream.resume().respond(proto, { endStream: true }));
  expect(await reasonOf(client.ack({}))).toBe("none");
});

test("a call can set its own user agent, and an invalid header is not blamed on the connection", async () => {
  let seen: IncomingHttpHeaders = {};
  const client = await clientOf((stream, headers) => {
    seen = headers;
    stream.respond(proto, { endStream: true });
  });
  await client.ack({}, { headers: { "User-Agent": "shop" } });
  expect.soft(seen["user-agent"]).toBe("shop");
  await expect(client.ack({}, { headers: { "x-own": "a\nb" } })).rejects.toThrow(TypeError);
});

test("an invalid transport is named with its source", () => {
  expect(() => connect({ transport: "h3" as "auto" })).toThrow('Invalid transport "h3": use auto or http1.');
  vi.stubEnv("CORVO_FOLLOW_LEADER", "no");
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(() => connect()).toThrow('Invalid CORVO_FOLLOW_LEADER "no": use true or false.');
});

test("a credential that is no header value is not left out", async () => {
  const client = await clientOf(responds(200, "application/proto", ""), { namespace: "a\nb" });
  await expect(client.enqueue({})).rejects.toThrow("The x-corvo-namespace header contains an invalid character");
});
