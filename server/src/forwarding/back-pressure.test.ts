// Tests that waiting for a stream to drain leaks no listeners, and ends when the stream closes.

import { PassThrough } from "node:stream";
import { expect, test } from "vitest";
import { whenDrained } from "./back-pressure.js";

test("waiting for a slow reader again and again leaves no listener behind, and ends with the stream", async () => {
  const stream = new PassThrough({ highWaterMark: 1 });
  const listeners = () => stream.listenerCount("close") + stream.listenerCount("drain");
  const before = listeners();
  for (let i = 0; i < 20; i++) {
    expect(stream.write("part")).toBe(false);
    const room = whenDrained(stream);
    stream.read();
    await room;
  }
  expect(listeners()).toBe(before);
  stream.write("part");
  const ended = whenDrained(stream);
  stream.destroy();
  await ended;
});
