import { constants, type Http2ServerRequest } from "node:http2";
import { afterEach, expect, test } from "vitest";
import { END_HEADERS, END_STREAM, frame, HEADERS, post, RawHttp2, RST_STREAM, uint32 } from "./frames.js";
import { type Served, serve } from "./harness.js";

let served: Served;
afterEach(() => served.listener.close({ graceMs: 0 }));

const request = (id: number, more: [string, string][] = []): Buffer =>
  frame(HEADERS, END_HEADERS | END_STREAM, id, post("/", "text/plain", more));
const firstTypeOf = async (raw: RawHttp2, id: number) => (await raw.find(({ stream }) => stream === id))?.type;

test("a connection stays usable after many cancelled responses", async () => {
  const long = Buffer.alloc(16_000_000);
  served = await serve({ http: (req) => void (req as Http2ServerRequest).stream.end(long) });
  const raw = await RawHttp2.open(served.port, Buffer.from([0, 4, 0, 0, 0, 0]));
  for (let id = 1; id < 40; id += 2) {
    raw.write(request(id));
    expect(await firstTypeOf(raw, id)).toBe(HEADERS);
    raw.write(frame(RST_STREAM, 0, id, uint32(constants.NGHTTP2_CANCEL)));
  }
});

test("the size of headers is limited before the client has acknowledged the SETTINGS", async () => {
  served = await serve({ limits: { headerBytesMax: 1000 } });
  const raw = await RawHttp2.open(served.port);
  // All fields without this value count 262 bytes.
  raw.write(request(1, [["x", "a".repeat(739)]]), request(3, [["x", "a".repeat(738)]]));
  expect([await firstTypeOf(raw, 1), await firstTypeOf(raw, 3)]).toEqual([RST_STREAM, HEADERS]);
});
