import { ManualClock, repeat } from "@corvo/protocol";
import { afterEach, expect, it } from "vitest";
import { Budget, createRestHandler } from "../src/index.js";
import { enqueueBytes, routes, type Served, serve } from "./harness.js";
import { until } from "./healthy.js";
import { RawHttp1 } from "./http1.js";

const enqueue = "/corvo.v1.WorkerService/Enqueue";
let served: Served;
afterEach(() => served.listener.close({ graceMs: 0 }));

async function serveAll(hot: boolean, limits = {}): Promise<void> {
  const all = { messageBytesMax: 50_000, bufferedBytesMax: 100_000, ...limits };
  const budget = new Budget(all.bufferedBytesMax);
  const clock = new ManualClock();
  const rest = createRestHandler({
    routes: routes(hot),
    limits: all,
    budget,
    clock,
  });
  served = await serve({ hot, limits: all, budget, clock, http: (req, res) => void rest.handle(req, res) });
}

/** Sends the head and all but the last bytes of a body. */
async function begin(path: string, type: string, bytes: number, sent = bytes - 10): Promise<RawHttp1> {
  const raw = await RawHttp1.open(served.port);
  raw.write(`POST ${path} HTTP/1.1\r\nHost: t\r\nContent-Type: ${type}\r\nContent-Length: ${bytes}\r\n\r\n`);
  const body = Buffer.alloc(sent, " ");
  if (type.includes("grpc")) body.writeUIntBE(bytes - 5, 0, 5); // an envelope
  raw.write(body);
  return raw;
}

const surfaces: [name: string, hot: boolean, path: string, type: string][] = [
  ["REST", true, "/api/v1/enqueue", "application/json"],
  ["Connect", true, enqueue, "application/proto"],
  ["Connect through connect-node", false, enqueue, "application/proto"],
  ["gRPC-Web", true, enqueue, "application/grpc-web+proto"],
];

it.each(surfaces)("%s: bodies that are refused for lack of memory take none", async (_name, hot, path, type) => {
  await serveAll(hot);
  const held: RawHttp1[] = [];
  for (const bytes of [48_000, 48_000]) {
    const before = served.listener.bufferedBytes;
    held.push(await begin(path, type, bytes));
    await until(() => served.listener.bufferedBytes >= before + bytes - 10);
  }
  for (let i = 0; i < 20; i++) {
    const refused = await begin(path, type, 40_000);
    expect(String((await refused.response())?.body)).toMatch(/receiving.{1,3}too.{1,3}many|^$/);
    refused.destroy();
  }
  expect(served.listener.bufferedBytes).toBeLessThan(100_000);
  for (const raw of held) raw.destroy();
  await until(() => served.listener.bufferedBytes === 0);
  const raw = await RawHttp1.open(served.port);
  const body = enqueueBytes("mail");
  raw.write(
    `POST ${enqueue} HTTP/1.1\r\nHost: t\r\nContent-Type: application/proto\r\nContent-Length: ${body.length}\r\n\r\n`,
    body,
  );
  expect((await raw.response())?.status).toBe(200);
  raw.destroy();
});

it.each(surfaces)("%s: a body that comes byte by byte is given up", async (_name, hot, path, type) => {
  await serveAll(hot, { requestTimeoutMs: 3000, requestProgressBytes: 1000 });
  const raw = await begin(path, type, 40_000, 100);
  const stopDrip = repeat(served.clock, 250, () => raw.write(" "));
  const answered = raw.response();
  expect(await served.passUntil(answered)).toBeLessThan(30_000);
  stopDrip();
  const response = await answered;
  expect(response?.status === 200 || [408, 504].includes(response?.status ?? 0)).toBe(true);
  await until(() => served.listener.bufferedBytes === 0);
  raw.destroy();
});
