import { afterEach, describe, expect, it } from "vitest";
import { createRestHandler, RpcError } from "../src/index.js";
import { DATA, END_HEADERS, END_STREAM, envelope, frame, HEADERS, post, RawHttp2 } from "./frames.js";
import { enqueueBytes, routes, type Served, serve } from "./harness.js";
import { until } from "./healthy.js";
import { RawHttp1 } from "./http1.js";

const enqueue = "/corvo.v1.WorkerService/Enqueue";
const types = ["application/proto", "application/json", "application/grpc", "application/grpc-web+proto"];
let served: Served;
afterEach(() => served.listener.close({ graceMs: 0 }));

const authenticate = (header: (name: string) => string | undefined) =>
  header("x-api-key") === "right" ? "somebody" : new RpcError("unauthenticated", "UNAUTHENTICATED", "missing API key");

/** An error in all protocols: in the status, the trailers or the body. */
const refusal = /unauthenticated|UNAUTHENTICATED|grpc-status\W*16|missing%20API%20key|missing API key/;

/** With REST on other paths, and one memory budget for both. */
async function serveAll(hot: boolean, limits = {}): Promise<void> {
  const rest = createRestHandler({
    routes: routes(hot),
    authenticate,
  });
  served = await serve({ hot, authenticate, limits, http: (req, res) => void rest.handle(req, res) });
}

describe.each([{ hot: true }, { hot: false }])("a caller who may not call, hot=$hot", ({ hot }) => {
  it.each([...types, "REST"])("is refused before any of its body is read: %s over HTTP/1.1", async (type) => {
    await serveAll(hot);
    const raw = await RawHttp1.open(served.port);
    const [path, contentType] = type === "REST" ? ["/api/v1/enqueue", "application/json"] : [enqueue, type];
    const chunks: Buffer[] = [];
    raw.socket.on("data", (chunk: Buffer) => chunks.push(chunk));
    raw.write(
      `POST ${path} HTTP/1.1\r\nHost: t\r\nContent-Type: ${contentType}\r\nContent-Length: 8000000\r\nExpect: 100-continue\r\n\r\n`,
    );
    await until(() => refusal.test(Buffer.concat(chunks).toString()));
    expect(Buffer.concat(chunks).toString()).not.toContain("100 Continue");
    expect(served.listener.bufferedBytes).toBe(0);
    expect(served.started).toEqual([]);
    raw.destroy();
  });

  it.each([...types, "REST"])("is refused before any of its body is read: %s over HTTP/2", async (type) => {
    await serveAll(hot);
    const raw = await RawHttp2.open(served.port);
    const more = [["expect", "100-continue"]] as const;
    raw.write(
      frame(
        HEADERS,
        END_HEADERS,
        1,
        type === "REST" ? post("/api/v1/enqueue", "application/json", more) : post(enqueue, type, more),
      ),
    );
    await raw.body(1);
    const said = Buffer.concat(raw.frames.map((one) => one.payload)).toString("latin1");
    // Header names and values may be Huffman-coded, so an error of gRPC is recognized by its missing body.
    if (type !== "application/grpc") expect(said).toMatch(refusal);
    expect(raw.frames.filter((one) => one.stream === 1 && one.type === HEADERS)).toHaveLength(
      type === "application/grpc" ? 2 : 1,
    );
    expect(served.started).toEqual([]);
    raw.destroy();
  });
});

describe("bodies that have not ended", () => {
  const begun = (type: string): Buffer[] => {
    const message = enqueueBytes("mail", "x".repeat(40_000));
    return [
      frame(HEADERS, END_HEADERS, 1, post(enqueue, type, [["x-api-key", "right"]])),
      frame(DATA, 0, 1, (type.includes("grpc") ? envelope(message) : message).subarray(0, 16_000)),
    ];
  };

  it("share one budget, whatever protocol they come in", async () => {
    await serveAll(false, { messageBytesMax: 50_000, bufferedBytesMax: 50_000 });
    const open: RawHttp2[] = [];
    for (const [i, type] of ["application/proto", "application/grpc-web+proto", "application/grpc"].entries()) {
      const raw = await RawHttp2.open(served.port);
      open.push(raw);
      raw.write(...begun(type));
      await until(() => served.listener.bufferedBytes >= 16_000 * (i + 1));
    }
    const raw = await RawHttp2.open(served.port);
    raw.write(...begun("application/proto"));
    expect((await raw.body(1)).toString()).toContain("receiving too many requests at once");
    for (const one of [...open, raw]) one.destroy();
    await until(() => served.listener.bufferedBytes === 0);
  });

  it("are asked for once the caller may call", async () => {
    await serveAll(true);
    for (const path of [enqueue, "/api/v1/enqueue"]) {
      const raw = await RawHttp1.open(served.port);
      const type = path === enqueue ? "application/proto" : "application/json";
      const body = path === enqueue ? enqueueBytes("mail") : Buffer.from('{"queue":"mail"}');
      const chunks: Buffer[] = [];
      raw.socket.on("data", (chunk: Buffer) => chunks.push(chunk));
      raw.write(
        `POST ${path} HTTP/1.1\r\nHost: t\r\nX-API-Key: right\r\nContent-Type: ${type}\r\nContent-Length: ${body.length}\r\nExpect: 100-continue\r\n\r\n`,
      );
      await until(() => Buffer.concat(chunks).toString().startsWith("HTTP/1.1 100 Continue\r\n\r\n"));
      raw.write(body);
      expect((await raw.response())?.status).toBe(path === enqueue ? 200 : 201);
      raw.destroy();
    }
    const raw = await RawHttp2.open(served.port);
    const fields = [
      ["x-api-key", "right"],
      ["expect", "100-continue"],
    ] as const;
    raw.write(frame(HEADERS, END_HEADERS, 1, post(enqueue, "application/proto", fields)));
    await raw.find((one) => one.stream === 1 && one.type === HEADERS);
    raw.write(frame(DATA, END_STREAM, 1, enqueueBytes("mail")));
    expect((await raw.body(1)).length).toBeGreaterThan(0);
    raw.destroy();
  });
});
