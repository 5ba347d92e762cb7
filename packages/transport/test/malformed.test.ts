import { type ClientHttp2Session, connect as connectHttp2 } from "node:http2";
import { afterAll, afterEach, beforeAll, describe, expect, it } from "vitest";
import { codeName } from "../src/index.js";
import { envelope } from "./frames.js";
import { frameBytes, type Served, serve } from "./harness.js";
import { until } from "./healthy.js";
import { RawHttp1, request1 } from "./http1.js";
import { type Case, cases, enqueue, info, lifecycle, ok } from "./malformed-cases.js";

/** The error over HTTP/2. */
async function call(
  session: ClientHttp2Session,
  { path, type, headers, body, verb = "POST" }: Case,
): Promise<string | number> {
  const stream = session.request({
    ":method": verb,
    ":path": path,
    ...(type && { "content-type": type, te: "trailers" }),
    ...headers,
  });
  stream.on("error", () => {});
  stream.end(body === undefined ? undefined : Buffer.from(body));
  let status = 0;
  let answered = "";
  let trailer: string | undefined;
  stream.on("response", (h) => {
    status = h[":status"]!;
    answered = h["content-type"] ?? "";
    trailer = h["grpc-status"] as string | undefined;
  });
  stream.on("trailers", (h) => {
    trailer = h["grpc-status"] as string | undefined;
  });
  const chunks: Buffer[] = [];
  stream.on("data", (chunk: Buffer) => chunks.push(chunk));
  await new Promise((resolve) => stream.on("close", resolve));
  return said(status, answered, Buffer.concat(chunks), trailer);
}

function said(status: number, type: string, body: Buffer, grpcStatus?: string): string | number {
  if (grpcStatus !== undefined) return codeName(Number(grpcStatus));
  if (type.startsWith("application/grpc-web")) {
    for (let at = 0; at + 5 <= body.length; at += 5 + body.readUInt32BE(at + 1)) {
      if (body[at] === 0x80) return codeName(Number(/grpc-status: (\d+)/.exec(body.subarray(at + 5).toString())?.[1]));
    }
    return "no end";
  }
  if (type.startsWith("application/connect+")) {
    for (let at = 0; at + 5 <= body.length; at += 5 + body.readUInt32BE(at + 1)) {
      if (body[at] === 2)
        return (JSON.parse(body.subarray(at + 5).toString()) as { error?: { code: string } }).error?.code ?? "ok";
    }
    return "no end";
  }
  if (status === 200) return "ok";
  return type === "application/json" ? (JSON.parse(body.toString()) as { code: string }).code : status;
}

describe.each([{ hot: true }, { hot: false }])("what is malformed gets a typed answer, hot=$hot", ({ hot }) => {
  let served: Served;
  let session: ClientHttp2Session;
  beforeAll(async () => {
    served = await serve({ hot, compression: false });
    session = connectHttp2(served.url);
  });
  afterAll(async () => {
    session.destroy();
    await served.listener.close({ graceMs: 0 });
  });
  afterEach(async () => {
    await until(() => served.listener.calls === 0 && served.listener.bufferedBytes === 0);
  });

  it.each(cases)("$name", async (one) => {
    const got = await call(session, one);
    expect(got).toBe(hot ? one.code : (one.slow ?? one.code));
    await expect(
      call(session, { name: "", path: enqueue, type: "application/proto", body: ok, code: "" }),
    ).resolves.toBe("ok");
  });

  // Over HTTP/1.1 on one connection: a response that leaves the connection in a wrong state breaks the next one.
  it("the same over HTTP/1.1, one after the other on one connection", async () => {
    let raw = await RawHttp1.open(served.port);
    for (const { name, path, type, headers, body, verb = "POST", code, slow } of cases) {
      if (type?.startsWith("application/grpc") || path === lifecycle) continue;
      const lines = Object.entries({ ...(type && { "Content-Type": type }), ...headers }).map(
        ([n, v]) => `${n}: ${v}\r\n`,
      );
      raw.write(
        `${verb} ${path} HTTP/1.1\r\nHost: test\r\n${lines.join("")}Content-Length: ${body?.length ?? 0}\r\n\r\n`,
        body ?? Buffer.alloc(0),
      );
      const response = await raw.response();
      expect(response, name).toBeDefined();
      expect(said(response!.status, response!.headers["content-type"] ?? "", response!.body), name).toBe(
        hot ? code : (slow ?? code),
      );
      if (response!.headers.connection === "close") raw = await RawHttp1.open(served.port);
    }
    raw.destroy();
  });

  it("says what it would accept", async () => {
    const raw = await RawHttp1.open(served.port);
    raw.write(...request1(enqueue, "text/plain", ok));
    const unsupported = await raw.response();
    expect([unsupported?.status, unsupported?.headers["accept-post"]]).toEqual([
      415,
      "application/proto, application/json, application/grpc, application/grpc+proto, application/grpc+json, application/grpc-web, application/grpc-web+proto, application/grpc-web+json",
    ]);
    raw.write(`GET ${enqueue} HTTP/1.1\r\nHost: test\r\n\r\n`);
    const notAllowed = await raw.response();
    expect([notAllowed?.status, notAllowed?.headers.allow]).toEqual([405, "POST"]);
    raw.write(...request1(lifecycle, "application/connect+proto", envelope(frameBytes(1n))));
    const version = await raw.response();
    expect([version?.status, version?.headers.connection]).toEqual([505, "close"]);
    await raw.untilClosed();
  });

  it("a host that is longer than any name is refused", async () => {
    const raw = await RawHttp1.open(served.port);
    raw.write(
      `POST ${enqueue} HTTP/1.1\r\nHost: ${"a".repeat(300)}\r\nContent-Type: application/grpc-web\r\nContent-Length: 0\r\n\r\n`,
    );
    expect((await raw.response())?.status).toBe(400);
    raw.destroy();
  });

  it("strange request lines and hosts do no harm", async () => {
    for (const head of [
      `POST ${enqueue} HTTP/1.0\r\n`,
      `POST ${enqueue}?a=b#c HTTP/1.1\r\nHost: [::::\r\n`,
      `GET ${info}?encoding=proto&message=%% HTTP/1.1\r\nHost: a b\r\n`,
      `GET ${info}?encoding=proto HTTP/1.0\r\n`,
      `POST http://[/ HTTP/1.1\r\nHost: test\r\n`,
    ]) {
      const raw = await RawHttp1.open(served.port);
      raw.write(`${head}Content-Type: application/grpc-web\r\nContent-Length: 0\r\n\r\n`);
      await raw.response();
      raw.destroy();
    }
    for (const path of ["*", "", "//", "http://[", "/\u0000"])
      await call(session, { name: "", path: path === "" ? "/" : path, type: "application/proto", code: "" }).catch(
        () => {},
      );
    await expect(
      call(session, { name: "", path: enqueue, type: "application/proto", body: ok, code: "" }),
    ).resolves.toBe("ok");
  });
});
