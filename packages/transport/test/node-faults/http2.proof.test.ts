// The faults of Node's HTTP/2 sessions and streams. `plain-node.ts` says how to read a failure.
import { once } from "node:events";
import {
  connect,
  constants,
  createServer,
  Http2ServerRequest,
  Http2ServerResponse,
  type ServerHttp2Stream,
} from "node:http2";
import { Session } from "node:inspector/promises";
import type { Socket } from "node:net";
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, it, onTestFinished } from "vitest";
import {
  DATA,
  END_HEADERS,
  END_STREAM,
  frame,
  HEADERS,
  headerBlock,
  PING,
  post,
  RawHttp2,
  RST_STREAM,
  SETTINGS,
  uint32,
} from "../frames.js";
import { until } from "../healthy.js";
import { Burst, ignore, listen } from "./plain-node.js";

const request = post("/", "text/plain");
const initialWindow = (bytes: number): Buffer => Buffer.concat([Buffer.from([0, 4]), uint32(bytes)]);

/** Connects a raw client whose streams have no flow-control window, and collects the server's streams. */
async function rawHttp2(): Promise<{ raw: RawHttp2; streams: ServerHttp2Stream[] }> {
  const streams: ServerHttp2Stream[] = [];
  const server = createServer({ maxSessionMemory: 1000 });
  server.on("stream", (stream: ServerHttp2Stream) => streams.push(stream.on("error", ignore)));
  const raw = await RawHttp2.open(await listen(server), initialWindow(0));
  onTestFinished(() => raw.destroy());
  return { raw, streams };
}

/** Resolves when the server has handled all frames that the client has sent. */
async function roundTrip(raw: RawHttp2): Promise<void> {
  raw.write(frame(PING, 0, 0, Buffer.alloc(8)));
  await raw.find(({ type }) => type === PING);
  await nextTurn();
}

/** Opens one stream, whose request has not ended. */
async function openStream(headers = request): Promise<{ raw: RawHttp2; stream: ServerHttp2Stream }> {
  const { raw, streams } = await rawHttp2();
  raw.write(frame(HEADERS, END_HEADERS, 1, headers));
  await until(() => streams.length === 1);
  return { raw, stream: streams[0] };
}

const reset = (code: number): Buffer => frame(RST_STREAM, 0, 1, uint32(code));
const queuedBytes = (socket: Socket): number =>
  (socket as unknown as { _handle: { writeQueueSize: number } })._handle.writeQueueSize;

it("UnsentOutput is needed: a blocked socket sends the reused memory of a destroyed stream", async () => {
  const [count, windowBytes] = [40, 500_000];
  const { raw, streams } = await rawHttp2();
  for (let i = 0; i < count; i++) raw.write(frame(HEADERS, END_HEADERS | END_STREAM, 1 + 2 * i, request));
  await until(() => streams.length === count);
  let reused = 0;
  for (const stream of streams) {
    const bytes = Buffer.alloc(2 * windowBytes, "a");
    stream.respond();
    stream.write(bytes, () => {
      bytes.fill("X");
      reused++;
    });
  }
  raw.socket.pause();
  raw.write(frame(SETTINGS, 0, 0, initialWindow(windowBytes)));
  const { socket } = streams[0].session!;
  await until(() => queuedBytes(socket) > 0);
  for (const stream of streams) stream.destroy();
  for (const _turn of [1, 2]) await nextTurn();
  raw.socket.resume();
  const received = (): Buffer[] => raw.frames.filter(({ type }) => type === DATA).map(({ payload }) => payload);
  await until(
    () => reused === count && received().reduce((sum, { length }) => sum + length, 0) === count * windowBytes,
  );
  expect(received().some((payload) => payload.includes("X"))).toBe(true);
});

it("endOnlyWhenComplete is needed: a response that is reset halfway ends like a complete one", async () => {
  const server = createServer().on("stream", (stream: ServerHttp2Stream) => {
    stream.on("error", ignore).respond();
    stream.write("half", () => stream.destroy());
  });
  const session = connect(`http://127.0.0.1:${await listen(server)}`).on("error", ignore);
  onTestFinished(() => session.destroy());
  let ended = false;
  const stream = session.request().on("error", ignore).resume();
  stream.on("end", () => (ended = true));
  await new Promise((closed) => stream.on("close", closed));
  expect(ended).toBe(true);
});

/** Returns a paused stream with unread input and unsent output, which its client has reset with NO_ERROR. */
async function abandonedStream(): Promise<ServerHttp2Stream> {
  const { raw, stream } = await openStream();
  stream.respond();
  stream.pause().write(Buffer.alloc(100_000));
  raw.write(frame(DATA, 0, 1, Buffer.alloc(1)), reset(constants.NGHTTP2_NO_ERROR));
  await roundTrip(raw);
  return stream;
}

it("freeWhenAbandoned is needed: a paused stream that is reset with NO_ERROR keeps its unsent output", async () => {
  const stream = await abandonedStream();
  expect({ closed: stream.closed, destroyed: stream.destroyed }).toEqual({ closed: true, destroyed: false });
});

it("resetStream is needed: close does not free a stream that its peer has closed", async () => {
  const stream = await abandonedStream();
  stream.close(constants.NGHTTP2_CANCEL);
  await nextTurn();
  expect(stream.destroyed).toBe(false);
});

it("isCutOff and wasReset are needed: a request that is reset halfway ends like a complete one", async () => {
  const { raw, stream } = await openStream();
  let hasEnded = false;
  stream.on("end", () => (hasEnded = true)).resume();
  raw.write(frame(DATA, 0, 1, Buffer.from("half")), reset(constants.NGHTTP2_NO_ERROR));
  await roundTrip(raw);
  expect(hasEnded).toBe(true);
});

it("createResponse is needed: an HTTP/2 response does not show that its stream has closed", async () => {
  const { raw, stream } = await openStream();
  const response = new Http2ServerResponse(stream);
  raw.write(reset(constants.NGHTTP2_CANCEL));
  await once(response, "close");
  expect(response.destroyed).not.toBe(true);
});

it("createResponse is needed: the response to a HEAD request that is reset never closes", async () => {
  const head = headerBlock([
    [":method", "HEAD"],
    [":scheme", "http"],
    [":path", "/"],
    [":authority", "localhost"],
  ]);
  const { raw, stream } = await openStream(head);
  let hasClosed = false;
  new Http2ServerResponse(stream).on("close", () => (hasClosed = true));
  raw.write(reset(constants.NGHTTP2_CANCEL));
  await new Promise((closed) => stream.on("close", closed));
  await nextTurn();
  expect(hasClosed).toBe(false);
});

it("createRequest is needed: a request keeps its trailers", async () => {
  const { raw, stream } = await openStream();
  const incoming = new Http2ServerRequest(stream, {}, {}, []);
  raw.write(frame(HEADERS, END_HEADERS | END_STREAM, 1, headerBlock([["x-after", "a"]])));
  await roundTrip(raw);
  expect(incoming.rawTrailers).toEqual(["x-after", "a"]);
});

it("rewriteResponseHeaders is needed: one header that is too long closes the whole session", async () => {
  const { raw, stream } = await openStream();
  const session = stream.session!;
  stream.respond({ "x-long": "a".repeat(100_000) });
  await raw.find(({ type }) => type === RST_STREAM);
  await nextTurn();
  expect(session.closed || session.destroyed).toBe(true);
});

it("detachChunks and detachWaiting are needed: a chunk of one byte keeps a whole read in memory", async () => {
  const { raw, stream } = await openStream();
  const unknownFrame = frame(0x77, 0, 0, Buffer.alloc(16_000));
  raw.write(frame(DATA, 0, 1, Buffer.alloc(1)), unknownFrame);
  const [chunk] = (await once(stream, "data")) as Buffer[];
  expect(chunk.buffer.byteLength).toBeGreaterThan(16_000);
});

it("chunksIn and interceptChunks are needed: a stream keeps an object for each byte that arrives alone", async () => {
  const { raw, stream } = await openStream();
  raw.write(...Array.from({ length: 5000 }, () => frame(DATA, 0, 1, Buffer.alloc(1))));
  await roundTrip(raw);
  expect((stream as unknown as { readableBuffer: Buffer[] }).readableBuffer).toHaveLength(5000);
});

it("waitingMemory is needed: a stream keeps each write, and counts only its bytes", async () => {
  const { stream } = await openStream();
  stream.respond();
  const accepted = Array.from({ length: 5000 }, () => stream.write("a"));
  expect(accepted).not.toContain(false);
  expect(stream.writableLength).toBe(5000);
});

it("nativeQueueBytes is needed: a socket does not count the frames that wait in it", async () => {
  const { raw, stream } = await openStream();
  const { socket } = stream.session!;
  raw.socket.pause();
  raw.write(frame(SETTINGS, 0, 0, initialWindow(30_000_000)));
  stream.respond();
  stream.write(Buffer.alloc(30_000_000));
  await until(() => queuedBytes(socket) > 0);
  expect(socket.writableLength).toBe(0);
});

it("takeSessionInput and feedSession are needed: a session starts all requests of a read without a pause", async () => {
  const burst = new Burst();
  const server = createServer().on("stream", (stream: ServerHttp2Stream) => {
    stream.on("error", ignore);
    burst.count();
  });
  const raw = await RawHttp2.open(await listen(server));
  onTestFinished(() => raw.destroy());
  raw.write(...Array.from({ length: 500 }, (_, i) => frame(HEADERS, END_HEADERS, 1 + 2 * i, request)));
  expect(await burst.size).toBeGreaterThan(200);
});

it("suppressCloseError is needed: Node creates an error for each stream that ends normally", async () => {
  const count = 20;
  let closed = 0;
  const server = createServer().on("stream", (stream: ServerHttp2Stream) => {
    stream.on("close", () => closed++).resume();
    stream.on("end", () => {
      stream.respond();
      stream.write("done");
      stream.end();
    });
  });
  const raw = await RawHttp2.open(await listen(server));
  onTestFinished(() => raw.destroy());
  // Nobody gets these errors, so only the counts of calls show them.
  const inspector = new Session();
  inspector.connect();
  onTestFinished(() => inspector.disconnect());
  await inspector.post("Profiler.enable");
  await inspector.post("Profiler.startPreciseCoverage", { callCount: true });
  for (let i = 0; i < count; i++) raw.write(frame(HEADERS, END_HEADERS | END_STREAM, 1 + 2 * i, request));
  await until(() => closed === count);
  const { result } = await inspector.post("Profiler.takePreciseCoverage");
  const functions = result.filter(({ url }) => url === "node:internal/errors").flatMap(({ functions }) => functions);
  const created = functions
    .filter(({ functionName }) => functionName === "NodeError")
    .map(({ ranges }) => ranges[0].count);
  expect(Math.max(0, ...created)).toBeGreaterThanOrEqual(count);
});
