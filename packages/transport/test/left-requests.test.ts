import { EventEmitter, once } from "node:events";
import { connect, constants } from "node:http2";
import { BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { expect, it, onTestFinished } from "vitest";
import { Budget, type Call, createRestHandler, type MessageSink, type Route } from "../src/index.js";
import { serve } from "./harness.js";

const { enqueue, subscribe, streamLifecycle } = WorkerService.method;
const text = "x".repeat(100_000);
/** Field 2 takes short strings in the requests of all three methods, so the message repeats it. */
const field = new BinaryWriter().tag(2, WireType.LengthDelimited).string(text.slice(0, 100)).finish();
const message = Buffer.concat(Array(1000).fill(field));
const enveloped = Buffer.concat([Buffer.alloc(5), message]);
enveloped.writeUInt32BE(message.length, 1);

type Work = (call: Call, out?: MessageSink) => Promise<void>;

/** Sends a request to a handler that does `work`. Resolves when its caller has left and the server has closed the call. */
async function sendAndLeave(hot: boolean, path: string, type: string, body: Buffer, work: Work): Promise<Budget> {
  const events = new EventEmitter();
  const handle: Work = (call, out) => {
    call.onAbort(() => events.emit("aborted"));
    events.emit("started");
    return work(call, out);
  };
  const routes: Route[] = [
    { method: enqueue, hot, handler: { kind: "unary", handle: (call) => handle(call).then(() => new Uint8Array(0)) } },
    { method: subscribe, hot, handler: { kind: "server_stream", handle: (call, _, out) => handle(call, out) } },
    {
      method: streamLifecycle,
      hot,
      handler: { kind: "bidi", open: (call, out) => ({ message: () => handle(call, out), end() {} }) },
    },
  ];
  const budget = new Budget(10_000_000);
  const rest = createRestHandler({ routes, budget });
  const { url, listener } = await serve({ routes, budget, http: (req, res) => void rest.handle(req, res) });
  const session = connect(url).on("error", () => {});
  onTestFinished(async () => {
    session.destroy();
    await listener.close({ graceMs: 0 });
  });
  const stream = session.request({ ":method": "POST", ":path": path, "content-type": type, te: "trailers" });
  stream.on("error", () => {}).end(body);
  await once(events, "started");
  stream.close(constants.NGHTTP2_CANCEL);
  await once(events, "aborted");
  await new Promise((resolve) => session.ping(resolve));
  return budget;
}

const pathOf = (name: string): string => `/corvo.v1.WorkerService/${name}`;
const streams = [true, false].flatMap((hot) =>
  ["Subscribe", "StreamLifecycle"].map((name) => [pathOf(name), "application/grpc", hot, enveloped] as const),
);
const nextTurn = () => new Promise((resolve) => setImmediate(resolve));

it.each([
  ["/api/v1/enqueue", "application/json", true, Buffer.from(`{"queue":"q","payload":"${text}"}`)],
  [pathOf("Enqueue"), "application/proto", true, message],
  [pathOf("Enqueue"), "application/proto", false, message],
  [pathOf("Enqueue"), "application/grpc", true, enveloped],
  ...streams,
] as const)("%s as %s, native: %s: a request counts until its handler has settled", async (path, type, hot, body) => {
  let settle = (): void => {};
  const work = () => new Promise<void>((resolve) => (settle = resolve));
  const budget = await sendAndLeave(hot, path, type, body, work);
  expect(budget.used).toBeGreaterThanOrEqual(text.length);
  settle();
  await nextTurn();
  expect(budget.used).toBe(0);
});

it.each(streams)("%s as %s, native: %s: a wait for room ends when the caller leaves", async (path, type, hot, body) => {
  let settled = false;
  const budget = await sendAndLeave(hot, path, type, body, async (_call, out) => {
    for (let i = 0; i < 10; i++) await out!.send(new Uint8Array(1_000_000));
    settled = true;
  });
  await nextTurn();
  expect([settled, budget.used]).toEqual([true, 0]);
});
