import { setImmediate } from "node:timers/promises";
import { afterEach, expect, it } from "vitest";
import { Budget, uncountedBytesMax } from "../src/limits/memory-budget.js";
import { DATA, END_HEADERS, envelope, frame, HEADERS, PING, post, RawHttp2, RST_STREAM } from "./frames.js";
import { enqueueBytes, type Served, serve } from "./harness.js";
import { until } from "./healthy.js";
import { RawHttp1 } from "./http1.js";

const limits = { messageBytesMax: 50_000, bufferedBytesMax: 50_000 };
const enqueue = "/corvo.v1.WorkerService/Enqueue";
const oneByte = frame(DATA, 0, 1, Buffer.from("x"));
let served: Served;
afterEach(async () => {
  await served.listener.close({ graceMs: 0 });
  await until(() => served.listener.bufferedBytes === 0);
  expect(served.errors).toEqual([]);
});

async function begin(path: string, type: string): Promise<RawHttp2> {
  const raw = await RawHttp2.open(served.port);
  raw.write(frame(HEADERS, END_HEADERS, 1, post(path, type)));
  return raw;
}

it("complete messages of gRPC count while their requests do not end", async () => {
  served = await serve({ limits });
  const raw = await RawHttp2.open(served.port);
  const message = envelope(enqueueBytes("mail", "x".repeat(15_000)));
  for (const id of [1, 3, 5, 7])
    raw.write(frame(HEADERS, END_HEADERS, id, post(enqueue, "application/grpc")), frame(DATA, 0, id, message));
  expect(await raw.find(({ type }) => type === HEADERS)).toBeDefined();
  await until(() => served.listener.bufferedBytes >= 45_000);
  expect(served.started).toEqual([]);
  raw.destroy();
});

it("a small frame does not keep what was read together with it", async () => {
  const kept: number[] = [];
  let isServed = false;
  served = await serve({
    http(request) {
      isServed = true;
      request.on("data", (one: Buffer) => kept.push(one.buffer.byteLength));
    },
  });
  const raw = await begin("/other", "text/plain");
  await until(() => isServed);
  const unknown = frame(0x77, 0, 0, Buffer.alloc(10_000));
  raw.write(...new Array(5).fill([oneByte, unknown]).flat());
  await until(() => kept.length === 5);
  expect(kept.slice(1)).toEqual([1, 1, 1, 1]);
  raw.destroy();
});

it.each(["with", "after"])(
  "many small frames that come %s their headers and are not read end their stream",
  async (when) => {
    let isServed = false;
    served = await serve({
      limits,
      http() {
        isServed = true;
      },
    });
    const raw = await RawHttp2.open(served.port);
    const headers = frame(HEADERS, END_HEADERS, 1, post("/other", "text/plain"));
    if (when === "after") {
      raw.write(headers);
      await until(() => isServed);
    }
    raw.write(...(when === "with" ? [headers] : []), ...new Array(1000).fill(oneByte));
    expect(await raw.find(({ type }) => type === RST_STREAM)).toBeDefined();
    raw.destroy();
  },
);

it("many small chunks that nobody reads end their connection", async () => {
  served = await serve({ limits, http: () => {} });
  const raw = await RawHttp1.open(served.port);
  raw.write("POST /other HTTP/1.1\r\nHost: t\r\nTransfer-Encoding: chunked\r\n\r\n");
  // Node joins the chunks that it reads together, so each one is sent in its own turn of the event loop.
  for (let i = 0; i < 1000; i++) {
    raw.write("1\r\nx\r\n");
    await setImmediate();
  }
  expect(await raw.response()).toBeUndefined();
});

it.each([{ hot: true }, { hot: false }])(
  "a small request passes when others have all room, hot=$hot",
  async ({ hot }) => {
    const budget = new Budget(limits.bufferedBytesMax);
    served = await serve({ hot, limits, budget });
    const others = budget.part(undefined, "");
    expect(others.set(limits.bufferedBytesMax)).toBe(true);
    const init = {
      method: "POST",
      headers: { "content-type": "application/proto" },
      body: new Uint8Array(enqueueBytes("mail", "{}")),
    };
    expect((await fetch(`http://127.0.0.1:${served.port}${enqueue}`, init)).status).toBe(200);
    others.set(0);
  },
);

it("small frames that wait for the rest of their message count as objects", async () => {
  served = await serve({ hot: false });
  const raw = await begin(enqueue, "application/proto");
  let sent = 0;
  for (; served.listener.bufferedBytes === 0; sent++) {
    const ping = Buffer.from(String(sent).padStart(8));
    raw.write(oneByte, frame(PING, 0, 0, ping));
    await raw.find(({ type, payload }) => type === PING && ping.equals(payload));
  }
  expect(sent).toBeLessThan(uncountedBytesMax / 100);
  raw.destroy();
});

it("the JSON text of a message counts while its stream is open, however short the decoded message is", async () => {
  served = await serve({ hot: false });
  const raw = await begin("/corvo.v1.WorkerService/StreamLifecycle", "application/grpc+json");
  const message = envelope(Buffer.from(`{${" ".repeat(60_000)}}`));
  for (let at = 0; at < message.length; at += 16_000) raw.write(frame(DATA, 0, 1, message.subarray(at, at + 16_000)));
  await raw.find(({ type }) => type === DATA);
  expect(served.listener.bufferedBytes).toBeGreaterThan(60_000 - uncountedBytesMax);
  raw.destroy();
});
