import { setImmediate as nextTurn } from "node:timers/promises";
import { create, toBinary } from "@bufbuild/protobuf";
import { LifecycleStreamResponseSchema, WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { describe, expect, it, onTestFinished } from "vitest";
import { type Call, hasRoomForResponse, type MessageSink, rejected } from "../src/index.js";
import { queueConversion } from "../src/json/conversion-queue.js";
import { DATA, END_HEADERS, END_STREAM, envelope, frame, HEADERS, post, RawHttp2 } from "./frames.js";
import { serve } from "./harness.js";

const mib = 1024 * 1024;

/** Sends a response of about this size, and then uses its memory for something else, like the engine. */
function send(out: MessageSink, requestId: number, bytes: number): void {
  const response = create(LifecycleStreamResponseSchema, { requestId: BigInt(requestId), error: "x".repeat(bytes) });
  const message = toBinary(LifecycleStreamResponseSchema, response);
  void out.send(message);
  message.fill(0);
}

/** Keeps the line of a namespace busy for now, with as much as may wait for its client. */
const fillLine = (principal: unknown) =>
  Promise.all([4, 32].map((size) => queueConversion(size * mib, principal, nextTurn)));

/** The messages of a stream in JSON whose handler does this with its only request, and the end of the stream. */
async function messagesOf(hot: boolean, run: (out: MessageSink, call: Call) => void) {
  const open = (call: Call, out: MessageSink) => ({ message: () => run(out, call), end() {} });
  const served = await serve({
    routes: [{ method: WorkerService.method.streamLifecycle, hot, handler: { kind: "bidi", open } }],
    limits: { messageBytesMax: mib },
  });
  const client = await RawHttp2.open(served.port);
  onTestFinished(async () => {
    client.destroy();
    await served.listener.close({ graceMs: 0 });
  });
  client.write(
    frame(HEADERS, END_HEADERS, 1, post("/corvo.v1.WorkerService/StreamLifecycle", "application/connect+json")),
    frame(DATA, END_STREAM, 1, envelope(Buffer.from("{}"))),
  );
  const body = await client.body(1);
  const messages = [];
  for (let at = 0; at < body.length; at += 5 + body.readUInt32BE(at + 1))
    messages.push(JSON.parse(body.toString("utf8", at + 5, at + 5 + body.readUInt32BE(at + 1))));
  expect(served.errors).toEqual([]);
  return { end: messages.pop(), sizes: messages.map(({ requestId, error }) => [Number(requestId), error.length]) };
}

describe.each([true, false])("a stream in JSON, hot=%s", (hot) => {
  it("converts long messages in the line of its caller, and keeps their order up to its end", async () => {
    const principal = { client: "worker", namespace: "streams" };
    const sizes = [10, 200_000, 10, 100_000, 10].map((bytes, i) => [i + 1, bytes]);
    const room: boolean[] = [];
    const got = await messagesOf(hot, (out, call) => {
      call.identified!(principal);
      void fillLine(principal);
      room.push(hasRoomForResponse(principal));
      for (const [id, bytes] of sizes) send(out, id, bytes);
      room.push(hasRoomForResponse(principal));
    });
    expect(room).toEqual([true, false]);
    expect(got).toEqual({ sizes, end: {} });
  });

  it("converts only so many shorter ones at once", async () => {
    const principal = { client: "worker", namespace: "streams" };
    let room: boolean | undefined;
    const got = await messagesOf(hot, (out, call) => {
      call.identified!(principal);
      void fillLine(principal);
      for (let id = 1; id <= 20; id++) send(out, id, 60_000);
      room = hasRoomForResponse(principal);
    });
    expect(room).toBe(false);
    expect(got.sizes).toEqual(Array.from({ length: 20 }, (_, i) => [i + 1, 60_000]));
  });

  it("ends with an error at once", async () => {
    const got = await messagesOf(hot, (out) => {
      send(out, 1, 10);
      send(out, 2, 200_000);
      out.end(rejected("UNAUTHENTICATED", "revoked"));
    });
    expect(got).toMatchObject({ sizes: [[1, 10]], end: { error: { message: "revoked" } } });
  });
});
