import { once } from "node:events";
import { connect } from "node:http2";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import {
  CONTINUATION,
  END_HEADERS,
  END_STREAM,
  frame,
  GOAWAY,
  HEADERS,
  headerBlock,
  PING,
  RawHttp2,
} from "./frames.js";
import { type Served, serve } from "./harness.js";

let served: Served;
beforeEach(async () => {
  served = await serve();
});
afterEach(() => served.listener.close({ graceMs: 0 }));

const get = headerBlock([
  [":method", "GET"],
  [":scheme", "http"],
  [":path", "/"],
  [":authority", "test"],
]);
/** A field that enters HPACK's table. */
const added = (name: string, value: string): Buffer => headerBlock([[name, value]]).fill(0x40, 0, 1);
/** References to the latest entry. */
const repeated = (times: number): Buffer => Buffer.alloc(times, 0x80 + 62);
const request = (stream: number, fields: Buffer): Buffer =>
  frame(HEADERS, END_HEADERS | END_STREAM, stream, Buffer.concat([get, fields]));

describe.each([
  ["a long invalid name", added(`${"a".repeat(4000)} `, "")],
  ["a long invalid value", added("a", `${"a".repeat(4000)}\n`)],
  ["a short invalid name", added(" ", "")],
])("%s that is repeated ends the connection", (_name, entry) => {
  async function expectEnd(raw: RawHttp2, ...frames: Buffer[]): Promise<void> {
    raw.write(...frames, frame(PING, 0, 0, Buffer.from("the last")));
    const last = await raw.find(({ type, payload }) => type === GOAWAY || payload.includes("the last"));
    expect(served.abuse).toEqual(["header blocks"]);
    expect(last?.type).toBe(GOAWAY);
    await raw.untilClosed();
  }

  it("in its first request", async () => {
    const begin = frame(HEADERS, END_STREAM, 1, Buffer.concat([get, entry]));
    await expectEnd(await RawHttp2.open(served.port), begin, frame(CONTINUATION, END_HEADERS, 1, repeated(16_000)));
  });

  it("in many later requests", async () => {
    const raw = await RawHttp2.open(served.port);
    raw.write(request(1, entry));
    expect(String(await raw.body(1))).toContain("not found");
    await expectEnd(raw, ...Array.from({ length: 30 }, (_, i) => request(3 + 2 * i, repeated(400))));
  });
});

it.each([
  ["were sent", Buffer.concat([added("a", "a".repeat(8000)), added("b", "b".repeat(8000))])],
  ["come from the table", Buffer.concat([added("a", "a".repeat(4000)), repeated(3)])],
])("unfinished headers that %s are limited before the SETTINGS are acknowledged", async (_name, fields) => {
  const raw = await RawHttp2.open(served.port);
  raw.write(frame(HEADERS, END_STREAM, 1, get), ...Array(3).fill(frame(CONTINUATION, 0, 1, fields)));
  await raw.untilClosed();
  expect(served.abuse).toEqual(["header blocks"]);
});

it("a client may send the most headers, and a long one, in every request", async () => {
  const client = connect(served.url);
  const headers: Record<string, string> = { ":path": "/", "x-token": "\\".repeat(2900) };
  for (let i = 0; i < 127; i++) headers[`x-${i}`] = "1";
  const statuses = Array.from({ length: 200 }, async () => {
    const [response] = await once(client.request(headers).resume(), "response");
    return response[":status"];
  });
  expect(new Set(await Promise.all(statuses))).toEqual(new Set([404]));
  expect(served.abuse).toEqual([]);
  await new Promise<void>((resolve) => client.close(resolve));
});
