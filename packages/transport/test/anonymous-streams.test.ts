import { type ClientHttp2Session, type ClientHttp2Stream, connect } from "node:http2";
import { afterEach, describe, expect, it } from "vitest";
import { Budget, createHealth, OpenLimit, RpcError, reflectionRoutes } from "../src/index.js";
import { END_HEADERS, END_STREAM, envelope, frame, HEADERS, headerBlock, RawHttp2, RST_STREAM } from "./frames.js";
import { noTimeouts, routes, type Served, serve } from "./harness.js";
import { until } from "./healthy.js";

const watch = "/grpc.health.v1.Health/Watch";
const reflection = "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo";
const stream = "/corvo.v1.WorkerService/StreamLifecycle";
const listServices = envelope(Buffer.from([0x3a, 0]));
const anybody = { anonymous: true };
let served: Served;
const sessions: ClientHttp2Session[] = [];
afterEach(async () => {
  leave();
  await served.listener.close({ graceMs: 0 });
});

function leave(): void {
  for (const session of sessions.splice(0)) session.destroy();
}

async function serveAll(streamsMax: number, limits = {}): Promise<void> {
  const own = routes(true);
  const streams = new OpenLimit("open streams", streamsMax);
  served = await serve({
    routes: [...own, ...createHealth([], streams).routes, ...reflectionRoutes([own[0]!.method.parent], streams)],
    limits: { anonymousStreamsMax: 40, ...limits },
    // What a client holds is counted by its address.
    budget: new Budget(2 ** 28, (_principal, peer) => [peer]),
    authenticate: (header, path) => {
      if (!path.startsWith("/corvo.")) return anybody;
      return header("x-api-key") === "right" ? "somebody" : new RpcError("unauthenticated", "", "missing API key");
    },
  });
}

/** Opens streams that stay open, and says how many do. */
async function open(path: string, count: number, session = client(), headers = {}): Promise<number> {
  const opened = await Promise.all(
    Array.from({ length: count }, () => {
      const request = session.request({
        ":method": "POST",
        ":path": path,
        "content-type": "application/grpc",
        te: "trailers",
        ...headers,
      });
      if (path === watch) request.end(Buffer.alloc(5));
      else request.write(path === reflection ? listServices : Buffer.alloc(5));
      return isOpen(request);
    }),
  );
  return opened.filter(Boolean).length;
}

function isOpen(request: ClientHttp2Stream): Promise<boolean> {
  return new Promise((resolve) => {
    request.on("data", () => resolve(true));
    for (const event of ["error", "end", "close"]) request.on(event, () => resolve(false));
  });
}

function client(): ClientHttp2Session {
  const session = connect(served.url);
  session.on("error", () => {});
  sessions.push(session);
  return session;
}

describe("calls that need no credential", () => {
  it("have small requests", async () => {
    await serveAll(1000);
    const check = (bytes: number) =>
      fetch(`${served.url}/grpc.health.v1.Health/Check`, {
        method: "POST",
        headers: { "content-type": "application/proto" },
        body: Buffer.alloc(bytes, Buffer.from([0x78, 0])), // unknown fields
      });
    expect([(await check(60_000)).status, (await check(1_000_000)).status]).toEqual([200, 429]);
  });
});

describe("streams that need no credential", () => {
  it("are few on connections of strangers, on however many they come", async () => {
    await serveAll(1000);
    for (let i = 0; i < 4; i++) {
      expect(await open(watch, 30)).toBe(20); // of 40, the half that one address may have
      await until(() => served.listener.calls === 20); // they have ended those of the connection before
    }
    leave();
    await until(() => served.listener.calls === 0);
    expect(await open(watch, 20)).toBe(20);
  });

  it("make room for others without ending their connection", async () => {
    await serveAll(1000, { resetsBurst: 10, resetsPerSecond: 1 });
    const [shared, key] = [client(), { "x-api-key": "right" }];
    expect(await open(stream, 1, shared, key)).toBe(1);
    expect([await open(watch, 20, shared), await open(watch, 20)]).toEqual([20, 20]);
    await until(() => served.listener.calls <= 21);
    expect(await open(stream, 1, shared, key)).toBe(1);
  });

  it.each([watch, reflection])("are few on other connections, too: %s", async (path) => {
    await serveAll(10);
    const session = client();
    const key = { "x-api-key": "right" };
    expect(await open(stream, 100, session, key)).toBe(100); // these are not limited here
    expect(await open(path, 30, session, key)).toBe(10);
  });
});

it.each([
  ["after a while", {}],
  ["when all of them take too much memory", { messageBytesMax: 1000, bufferedBytesMax: 1000, ...noTimeouts }],
])("an answer that nobody reads is ended %s, whatever made it", async (_when, limits) => {
  served = await serve({ limits, http: (_request, response) => void response.end(Buffer.alloc(2000)) });
  const raw = await RawHttp2.open(served.port, Buffer.from([0, 4, 0, 0, 0, 0])); // a window of 0 bytes
  raw.write(
    frame(
      HEADERS,
      END_HEADERS | END_STREAM,
      1,
      headerBlock([
        [":method", "GET"],
        [":scheme", "http"],
        [":authority", "t"],
        [":path", "/docs"],
      ]),
    ),
  );
  await raw.find((one) => one.stream === 1 && one.type === HEADERS);
  await served.passUntil(() => raw.frames.some((one) => one.stream === 1 && one.type === RST_STREAM));
  raw.destroy();
});
