import type { ServerResponse } from "node:http";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { ManualClock } from "@corvo/protocol";
import { afterEach, describe, expect, it } from "vitest";
import { createRestHandler, type NodeHandler, RpcError, restError } from "../src/index.js";
import { DATA, END_HEADERS, END_STREAM, frame, HEADERS, post, RawHttp2, uint32, WINDOW_UPDATE } from "./frames.js";
import { enqueueBytes, routes, type Served, serve } from "./harness.js";
import { until } from "./healthy.js";
import { RawHttp1 } from "./http1.js";

const enqueue = "/corvo.v1.WorkerService/Enqueue";
/** A transfer may pause for so long. */
const patienceMs = 6000;
let served: Served;
afterEach(() => served.listener.close({ graceMs: 0 }));

/** Reads a body to its end, as the upload of an archive does, and says how long it was. */
const upload: NodeHandler = async (req, res) => {
  let bytes = 0;
  const answer = (status: number): void =>
    void (res as ServerResponse)
      .writeHead(status, { "content-length": String(String(bytes).length) })
      .end(String(bytes));
  try {
    for await (const chunk of req) bytes += (chunk as Buffer).length;
    answer(200);
  } catch (cause) {
    if (cause instanceof RpcError) answer(restError(cause, { errorCode: "" }).status);
  }
};

async function serveAll(hot: boolean): Promise<void> {
  const limits = { requestTimeoutMs: patienceMs, requestProgressBytes: 1 };
  const clock = new ManualClock();
  const rest = createRestHandler({
    routes: routes(hot),
    limits,
    clock,
  });
  served = await serve({ hot, limits, clock, http: (req, res) => void (rest.handle(req, res) || upload(req, res)) });
}

const bodies: [name: string, path: string, type: string, body: Uint8Array][] = [
  ["an upload", "/upload", "application/octet-stream", Buffer.alloc(10)],
  ["an RPC", enqueue, "application/proto", enqueueBytes("mail", "x")],
  ["a REST call", "/api/v1/enqueue", "application/json", Buffer.from('{"queue":"mail"}')],
];

describe.each([{ hot: true }, { hot: false }])("hot=$hot", ({ hot }) => {
  it.each(bodies)(
    "%s that moves is not cut, however long it takes; one that stalls is",
    async (_name, path, type, body) => {
      await serveAll(hot);
      const http1 = await RawHttp1.open(served.port);
      const stalled1 = await RawHttp1.open(served.port);
      for (const raw of [http1, stalled1])
        raw.write(
          `POST ${path} HTTP/1.1\r\nHost: t\r\nContent-Type: ${type}\r\nContent-Length: ${body.length}\r\n\r\n`,
        );
      const http2 = await RawHttp2.open(served.port);
      for (const stream of [1, 3])
        http2.write(frame(HEADERS, END_HEADERS, stream, post(path, type)), frame(DATA, 0, stream, body.subarray(0, 1)));
      stalled1.write(body.subarray(0, 1));
      const parts = 8;
      for (let part = 0; part < parts; part++) {
        const at = Math.floor((part * body.length) / parts);
        const next = Math.floor(((part + 1) * body.length) / parts);
        http1.write(body.subarray(at, next));
        http2.write(frame(DATA, part === parts - 1 ? END_STREAM : 0, 1, body.subarray(Math.max(1, at), next)));
        if (part < parts - 1) await served.pass(patienceMs / 3);
      }
      const ok = path === "/api/v1/enqueue" ? 201 : 200;
      expect((await http1.response())?.status).toBe(ok);
      expect((await http2.body(1)).toString()).not.toMatch(/deadline|REQUEST_TIMEOUT/);
      expect(http2.frames.some((one) => one.stream === 1 && one.type === HEADERS)).toBe(true);
      expect([408, 504]).toContain((await stalled1.response())?.status);
      expect((await http2.body(3)).toString()).toMatch(/deadline_exceeded|REQUEST_TIMEOUT|^1$/);
      await served.passUntil(stalled1.untilClosed());
      http1.destroy();
      http2.destroy();
      await until(() => served.listener.connections === 0);
    },
  );
});

it("an answer that is read slowly is not cut", async () => {
  const handler = { kind: "unary", handle: () => new Uint8Array(3_000_000) } as const;
  served = await serve({
    routes: [{ method: WorkerService.method.enqueue, hot: true, handler }],
    limits: { readerTimeoutMs: patienceMs },
  });
  // Nothing may be sent before the reader says so.
  const raw = await RawHttp2.open(served.port, Buffer.from([0, 4, 0, 0, 0, 0]));
  raw.write(frame(HEADERS, END_HEADERS | END_STREAM, 1, post(enqueue, "application/proto")));
  await raw.find((one) => one.stream === 1 && one.type === HEADERS);
  for (let part = 0; part < 6; part++) {
    await served.pass(patienceMs / 3);
    raw.write(frame(WINDOW_UPDATE, 0, 1, uint32(500_000)));
  }
  expect((await raw.body(1)).length).toBe(3_000_000);
  expect(served.abuse).toEqual([]);
  raw.destroy();
});
