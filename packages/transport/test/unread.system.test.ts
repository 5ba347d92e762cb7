import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { afterEach, expect, it } from "vitest";
import { type BidiHandler, Budget, type ServerStreamHandler } from "../src/index.js";
import {
  DATA,
  END_HEADERS,
  END_STREAM,
  envelope,
  frame,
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

const mb = 1_000_000;
const noWindow = Buffer.from([0, 4, 0, 0, 0, 0]);
let served: Served;
const clients: RawHttp2[] = [];
afterEach(async () => {
  for (const client of clients.splice(0)) client.destroy();
  await until(() => served.listener.calls === 0);
  await served.listener.close({ graceMs: 0 });
});

async function serveTenants(hot: boolean): Promise<void> {
  served = await serve({
    hot,
    limits: { messageBytesMax: 10 * mb, bufferedBytesMax: 10 * mb, ...noTimeouts },
    authenticate: (header) => header("x-api-key"),
    budget: new Budget(10 * mb, (principal) => [String(principal)]),
  });
}

async function connect(settings?: Uint8Array): Promise<RawHttp2> {
  const client = await RawHttp2.open(served.port, settings);
  clients.push(client);
  return client;
}

const isReset = (client: RawHttp2): boolean => client.frames.some(({ type }) => type === RST_STREAM);

/** Opens streams, each with a response of this size. */
function ask(client: RawHttp2, tenant: string, streams: number, bytes: number): void {
  const headers = post("/corvo.v1.WorkerService/StreamLifecycle", "application/connect+proto", [["x-api-key", tenant]]);
  for (let id = 1; id < 2 * streams; id += 2)
    client.write(frame(HEADERS, END_HEADERS, id, headers), frame(DATA, 0, id, envelope(frameBytes(1n, bytes))));
}

it.each([{ hot: true }, { hot: false }])(
  "who leaves many responses unread loses them, not who leaves a large one, hot=$hot",
  async ({ hot }) => {
    await serveTenants(hot);
    const beta = await connect(noWindow);
    ask(beta, "beta", 1, 3 * mb);
    const acme = await connect(noWindow);
    ask(acme, "acme", 30, mb);
    await served.passUntil(() => acme.frames.filter(({ type }) => type === RST_STREAM).length >= 23);
    beta.write(frame(SETTINGS, 0, 0, Buffer.from([0, 4, ...uint32(4 * mb)])));
    let bytes = 0;
    await beta.find((one) => one.type === DATA && (bytes += one.payload.length) > 3 * mb);
    expect(beta.frames.some(({ type }) => type === RST_STREAM)).toBe(false);
    expect(served.errors).toEqual([]);
  },
);

it.each([
  { hot: true, unary: true },
  { hot: true, unary: false },
  { hot: false, unary: true },
  { hot: false, unary: false },
])(
  "long responses are checked as they are written, without the timer, hot=$hot unary=$unary",
  async ({ hot, unary }) => {
    const handler = { kind: "unary", handle: () => new Uint8Array(9 * mb) } as const;
    const own = unary ? { routes: [{ method: WorkerService.method.fetch, hot, handler }] } : {};
    const limits = { messageBytesMax: 10 * mb, bufferedBytesMax: 10 * mb };
    served = await serve({ hot, limits, ...own });
    const client = await connect(noWindow);
    const headers = post("/corvo.v1.WorkerService/Fetch", "application/proto");
    // The bytes of earlier tests count too, so the first check may come with the first response.
    if (unary) for (let id = 1; id < 12; id += 2) client.write(frame(HEADERS, END_HEADERS | END_STREAM, id, headers));
    else ask(client, "acme", 6, 9 * mb);
    await client.find(({ type }) => type === RST_STREAM);
    expect(served.abuse).toContain("unread responses");
  },
);

it("callers without a credential are one client, however many names they have", async () => {
  let strangers = 0;
  served = await serve({
    hot: true,
    limits: { messageBytesMax: 10 * mb, bufferedBytesMax: 10 * mb, ...noTimeouts },
    authenticate: (header) =>
      header("x-api-key") === "beta" ? { name: "beta" } : { anonymous: true, name: strangers++ },
    budget: new Budget(10 * mb, (principal) => [String((principal as { name?: unknown } | undefined)?.name)]),
  });
  const beta = await connect(noWindow);
  ask(beta, "beta", 1, 3 * mb);
  for (let i = 0; i < 12; i++) ask(await connect(noWindow), "none", 1, mb);
  await served.passUntil(() => clients.filter(isReset).length >= 5 || isReset(beta));
  expect(isReset(beta)).toBe(false);
});

it.each([{ hot: true }, { hot: false }])("a connection that is not read is closed, hot=$hot", async ({ hot }) => {
  await serveTenants(hot);
  const beta = await connect();
  const acme = await connect();
  acme.socket.pause();
  ask(acme, "acme", 50, mb);
  await served.passUntil(() => served.abuse.length > 0 && served.listener.connections === 1);
  await until(() => served.listener.calls === 0);
  ask(beta, "beta", 1, 1000);
  expect(await beta.find(({ type }) => type === DATA)).toBeDefined();
  expect(served.errors).toEqual([]);
});

/** A request of HTTP/1.1 to WorkerService. */
function request(method: string, body: Uint8Array): Buffer {
  const head = `POST /corvo.v1.WorkerService/${method} HTTP/1.1\r\nHost: t\r\nContent-Type: application/proto`;
  return Buffer.concat([Buffer.from(`${head}\r\nContent-Length: ${body.length}\r\n\r\n`), body]);
}

it.each([
  ["the native path", request("StreamLifecycle", frameBytes(1n, mb))],
  ["another handler", Buffer.from("GET /long HTTP/1.1\r\nHost: t\r\n\r\n")],
])("responses of %s count while they wait behind an earlier one", async (_name, long) => {
  served = await serve({
    limits: { messageBytesMax: 10 * mb, bufferedBytesMax: 10 * mb, ...noTimeouts },
    http: (_request, response) => void setImmediate(() => response.end(Buffer.alloc(mb))),
  });
  const raw = await RawHttp1.open(served.port);
  raw.write(request("Enqueue", enqueueBytes("mail", "wait")), ...new Array(20).fill(long));
  await served.passUntil(raw.untilClosed());
  expect(served.abuse).toEqual(["unread responses"]);
});

it("a stream of connect-node that is not read is reset", async () => {
  served = await serve({ hot: false });
  const client = await connect(noWindow);
  ask(client, "acme", 1, 500_000);
  await served.passUntil(() => isReset(client));
  expect(served.errors).toEqual([]);
});

it.each([
  [20, 100_000],
  [20_000, 10],
])("%i responses of %i bytes count while they wait for connect-node", async (count, bytes) => {
  const open: BidiHandler["open"] = (_call, out) => ({
    message() {
      for (let i = 0; i < count; i++) void out.send(Buffer.alloc(bytes));
    },
    end() {},
  });
  served = await serve({
    routes: [{ method: WorkerService.method.streamLifecycle, hot: false, handler: { kind: "bidi", open } }],
    limits: { messageBytesMax: mb, bufferedBytesMax: mb, ...noTimeouts },
  });
  const client = await connect(noWindow);
  ask(client, "acme", 1, 0);
  await served.passUntil(() => isReset(client));
  expect([served.abuse, served.errors]).toEqual([["unread responses"], []]);
});

/** A stream of 1,000 messages of 10 bytes, each in its own write. Their bytes reach no limit. */
async function serveSmallWrites(hot: boolean): Promise<void> {
  const handle: ServerStreamHandler["handle"] = async (call, _request, out) => {
    for (let i = 0; i < 1000; i++) {
      await out.send(Buffer.alloc(10));
      await new Promise(setImmediate);
    }
    await new Promise<void>((resolve) => call.onAbort(resolve));
  };
  served = await serve({
    routes: [{ method: WorkerService.method.subscribe, hot, handler: { kind: "server_stream", handle } }],
    limits: { messageBytesMax: mb, bufferedBytesMax: mb, ...noTimeouts },
  });
}

it.each([
  ["application/grpc", true],
  ["application/grpc-web+proto", false],
])("small writes of %s count with their objects while they wait in a stream", async (type, hot) => {
  await serveSmallWrites(hot);
  const client = await connect(noWindow);
  const headers = post("/corvo.v1.WorkerService/Subscribe", type);
  client.write(frame(HEADERS, END_HEADERS, 1, headers), frame(DATA, END_STREAM, 1, envelope(Buffer.alloc(0))));
  await served.passUntil(() => isReset(client));
  expect([served.abuse, served.errors]).toEqual([["unread responses"], []]);
});

it.each([{ hot: true }, { hot: false }])("small writes count behind an earlier response, hot=$hot", async ({ hot }) => {
  await serveSmallWrites(hot);
  const raw = await RawHttp1.open(served.port);
  const subscribe = request1(
    "/corvo.v1.WorkerService/Subscribe",
    "application/connect+proto",
    envelope(Buffer.alloc(0)),
  );
  raw.write(...subscribe, ...subscribe);
  await served.passUntil(raw.untilClosed());
  expect([served.abuse, served.errors]).toEqual([["unread responses"], []]);
});

it("a stream of connect-node that is reset while responses wait is no error of the server", async () => {
  const open: BidiHandler["open"] = (_call, out) => ({
    message() {
      for (let i = 0; i < 5; i++) void out.send(Buffer.alloc(100_000));
    },
    end() {},
  });
  served = await serve({
    routes: [{ method: WorkerService.method.streamLifecycle, hot: false, handler: { kind: "bidi", open } }],
  });
  const client = await connect(noWindow);
  ask(client, "acme", 1, 0);
  await client.find(({ type }) => type === HEADERS);
  client.write(frame(RST_STREAM, 0, 1, uint32(8)));
  await until(() => served.listener.calls === 0);
  expect(served.errors).toEqual([]);
});
