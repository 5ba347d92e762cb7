import { connect as connectHttp2 } from "node:http2";
import { afterEach, describe, expect, it } from "vitest";
import { createRestHandler, type FinishedRequest } from "../src/index.js";
import { envelope } from "./frames.js";
import { enqueueBytes, routes, type Served, serve } from "./harness.js";
import { until } from "./healthy.js";
import { RawHttp1 } from "./http1.js";

const enqueue = "/corvo.v1.WorkerService/Enqueue";
let served: Served;
let answered: FinishedRequest[];
let causes: (string | undefined)[];
afterEach(() => served.listener.close({ graceMs: 0 }));

async function serveAll(hot: boolean): Promise<void> {
  answered = [];
  causes = [];
  const onError = (_cause: unknown, _where: string, id?: string): void => void causes.push(id);
  const rest = createRestHandler({ routes: routes(hot), onError });
  const http: NonNullable<Parameters<typeof serve>[0]>["http"] = (req, res) => {
    if (rest.handle(req, res)) return;
    res.statusCode = 404;
    res.end();
  };
  served = await serve({ hot, whole: rest.whole, http, observe: { request: (one) => answered.push(one) }, onError });
}

type Asked = [verb: string, path: string, type: string, body: Uint8Array, status: number];
const nothing = new Uint8Array(0);
const requests: Record<string, Asked> = {
  RPC: ["POST", enqueue, "application/proto", enqueueBytes("mail"), 200],
  "an RPC that fails inside": ["POST", enqueue, "application/proto", enqueueBytes("mail", "crash"), 500],
  "gRPC-Web": ["POST", enqueue, "application/grpc-web+proto", envelope(enqueueBytes("mail")), 200],
  "an RPC by the wrong verb": ["PUT", enqueue, "application/proto", nothing, 405],
  "an RPC of the wrong type": ["POST", enqueue, "text/plain", Buffer.from("a"), 415],
  "a preflight": ["OPTIONS", enqueue, "", nothing, 200],
  REST: ["POST", "/api/v1/enqueue?validate_only=false", "application/json", Buffer.from('{"queue":"mail"}'), 201],
  "REST that fails inside": [
    "POST",
    "/api/v1/enqueue",
    "application/json",
    Buffer.from('{"queue":"mail","payload":"crash"}'),
    500,
  ],
  "REST that is refused": ["POST", "/api/v1/enqueue", "application/json", Buffer.from("{"), 400],
  "REST by the wrong verb": ["PUT", "/api/v1/enqueue", "", nothing, 405],
  "an unknown path": ["GET", "/nowhere", "", nothing, 404],
};

type Ask = (asked: Asked, id?: string) => Promise<{ status: number; id: string | undefined }>;
const overHttp1: Ask = async ([verb, path, type, body], id) => {
  const raw = await RawHttp1.open(served.port);
  const more = `${type && `Content-Type: ${type}\r\n`}${id === undefined ? "" : `X-Request-ID: ${id}\r\n`}`;
  raw.write(`${verb} ${path} HTTP/1.1\r\nHost: t\r\n${more}Content-Length: ${body.length}\r\n\r\n`, body);
  const response = await raw.response();
  raw.destroy();
  return { status: response?.status ?? 0, id: response?.headers["x-request-id"] };
};
const overHttp2: Ask = async ([verb, path, type, body], id) => {
  const session = connectHttp2(served.url);
  const stream = session.request({
    ":method": verb,
    ":path": path,
    ...(type && { "content-type": type }),
    ...(id !== undefined && { "x-request-id": id }),
  });
  if (body.length > 0) stream.write(Buffer.from(body));
  stream.end();
  const headers = await new Promise<Record<string, unknown>>((resolve) => stream.on("response", resolve));
  for await (const _ of stream);
  session.destroy();
  return { status: Number(headers[":status"]), id: headers["x-request-id"] as string | undefined };
};

describe.each([
  { hot: true, version: "1.1", ask: overHttp1 },
  { hot: false, version: "1.1", ask: overHttp1 },
  { hot: true, version: "2", ask: overHttp2 },
  { hot: false, version: "2", ask: overHttp2 },
])("HTTP/$version, hot=$hot", ({ hot, ask }) => {
  it("every answer has an id, the caller's or a new one, and the log knows the request by it", async () => {
    await serveAll(hot);
    const ids = new Set<string>();
    for (const [name, asked] of Object.entries(requests)) {
      const [verb, path, , , status] = asked;
      const given = await ask(asked, "a.caller's/id=1");
      expect([name, given.status, given.id]).toEqual([name, status, "a.caller's/id=1"]);
      const own = await ask(asked);
      expect(own.id, name).toMatch(/^[0-9a-f]{12}-[0-9a-z]+$/);
      ids.add(own.id!);
      await until(() => answered.length === 2 * ids.size);
      expect(answered.at(-1)).toMatchObject({ id: own.id, verb, path: path.split("?")[0], status, peer: "127.0.0.1" });
      if (status === 500) expect(causes.splice(0)).toEqual([given.id, own.id]);
    }
    expect(ids.size).toBe(Object.keys(requests).length);
  });

  it("an id that is not valid is replaced", async () => {
    await serveAll(hot);
    for (const id of ["two words", "x".repeat(129), ""])
      expect((await ask(requests.REST!, id)).id).toMatch(/^[0-9a-f]{12}-/);
    expect((await ask(requests.REST!, "x".repeat(128))).id).toBe("x".repeat(128));
  });

  it("a REST body is JSON by its type, or its type is what curl calls every body", async () => {
    await serveAll(hot);
    const status = async (type: string, body = '{"queue":"mail"}'): Promise<number> =>
      (await ask(["POST", "/api/v1/enqueue", type, Buffer.from(body), 0])).status;
    for (const type of [
      "",
      "application/json",
      "application/json; charset=utf-8",
      "Application/JSON",
      "application/problem+json",
    ])
      expect(await status(type)).toBe(201);
    expect(await status("application/x-www-form-urlencoded")).toBe(201);
    for (const type of [
      "text/plain",
      "text/plain;charset=UTF-8",
      "application/xml",
      "multipart/form-data; boundary=x",
      "application/jsonp",
      "application/proto",
    ])
      expect(await status(type), type).toBe(415);
    expect(await status("text/plain", "")).toBe(400);
  });
});
