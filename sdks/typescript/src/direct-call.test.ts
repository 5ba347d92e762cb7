import { once } from "node:events";
import { constants, createServer, type IncomingHttpHeaders, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo, Socket } from "node:net";
import { create, toBinary } from "@bufbuild/protobuf";
import { type CallOptions, createClient } from "@connectrpc/connect";
import { EnqueueResponseSchema, WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { expect, onTestFinished, test } from "vitest";
import { toCorvoError } from "./errors.js";
import { openTransport } from "./node-transport.js";
import type { Credentials } from "./transport-options.js";

type Answer = (stream: ServerHttp2Stream, headers: IncomingHttpHeaders, socket: Socket) => void;
const proto = { "content-type": "application/proto" };

/** `enqueue` is a direct call; `ack` goes through connect-node. */
async function clientOf(answer: Answer, credentials: Credentials = {}) {
  const server = createServer().listen(0, "127.0.0.1");
  let socket: Socket;
  server.on("connection", (opened) => (socket = opened));
  server.on("stream", (stream, headers) => {
    stream.on("error", () => {});
    stream.resume().on("end", () => answer(stream, headers, socket));
  });
  await once(server, "listening");
  const urls = [`http://127.0.0.1:${(server.address() as AddressInfo).port}/base`];
  const { transport, close } = openTransport({ urls, tls: {}, ...credentials });
  onTestFinished(() => {
    close();
    server.close();
  });
  return createClient(WorkerService, transport);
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
  ["a web page", "UNKNOWN", responds(200, "text/html", "<html>")],
  ["a damaged message", "UNAVAILABLE", responds(200, "application/proto", "\n\u007f")],
  ["a refused stream", "UNAVAILABLE", (stream) => stream.close(constants.NGHTTP2_REFUSED_STREAM)],
  ["a connection lost before the response", "UNAVAILABLE", (_, __, socket) => socket.destroy()],
  ["a reset within the response", "UNAVAILABLE", breaks((stream) => stream.destroy(new Error("broken")))],
  ["a reset without an error within the response", "UNAVAILABLE", breaks((stream) => stream.destroy())],
  ["a reset without an error before the response", "UNAVAILABLE", (stream) => stream.destroy(), { timeoutMs: 5000 }],
  ["a reset without an error after the headers", "UNAVAILABLE", breaks((stream) => stream.destroy(), [])],
  ["a connection lost within the response", "UNAVAILABLE", breaks((_, __, socket) => socket.destroy())],
  ["silence", "TIMEOUT", () => {}, { timeoutMs: 50 }],
])("%s has the reason %s, as with connect-node", async (_, reason, answer, options) => {
  const client = await clientOf(answer);
  expect(await reasonOf(client.enqueue({}, options))).toBe(reason);
  expect(await reasonOf(client.ack({}, options))).toBe(reason);
});

test("an empty response has added no job, unless the call was only to be checked", async () => {
  const client = await clientOf(responds(200, "application/proto", ""));
  expect(await reasonOf(client.enqueue({}))).toBe("UNAVAILABLE");
  expect(await reasonOf(client.enqueueBatch({ jobs: [{}] }))).toBe("UNAVAILABLE");
  expect(await reasonOf(client.enqueue({ validateOnly: true }))).toBe("none");
});

test("a direct call has the headers of the others, and returns those of its response", async () => {
  const seen: IncomingHttpHeaders[] = [];
  const answer: Answer = (stream, headers) => {
    seen.push(headers);
    stream.respond({ ...proto, "corvo-log-index": "7" });
    stream.end(seen.length > 1 ? "" : toBinary(EnqueueResponseSchema, create(EnqueueResponseSchema, { jobId: "j" })));
  };
  const client = await clientOf(answer, { apiKey: "key\n", namespace: "acme", bearerToken: async () => "token" });
  let index: string | null = null;
  const options = { timeoutMs: 5000, headers: { "x-own": "1" } };
  const { jobId } = await client.enqueue({}, { ...options, onHeader: (h) => (index = h.get("corvo-log-index")) });
  expect([jobId, index]).toEqual(["j", "7"]);
  await client.ack({}, options);
  const [direct, other] = seen.map((headers) =>
    Object.fromEntries(Object.entries(headers).filter(([name]) => /^(x-|authorization|connect-|content-t)/.test(name))),
  );
  expect(direct).toEqual(other);
  expect(direct).toMatchObject({ "x-api-key": "key", authorization: "Bearer token", "x-corvo-no-stale-reads": "1" });
  expect(seen[0][":path"]).toBe("/base/corvo.v1.WorkerService/Enqueue");
});

test("a credential that is no header value is not left out", async () => {
  const client = await clientOf(responds(200, "application/proto", ""), { namespace: "a\nb" });
  await expect(client.enqueue({})).rejects.toThrow("x-corvo-namespace: invalid header value");
});
