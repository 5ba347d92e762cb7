import assert from "node:assert/strict";
import { DATA, END_HEADERS, envelope, frame, HEADERS, headerBlock, PING, post, RawHttp2 } from "./frames.js";
import { frameBytes, serve } from "./harness.js";

/**
 * Program of `native-session.system.test.ts`, to be run with --expose-gc. Clients begin the trailers of a request and do not finish them, so
 * that the server ends their sessions. Garbage is collected directly after each end, before Node frees the streams.
 */
const { gc } = globalThis as unknown as { gc(): void };
const rounds = Number(process.argv[2]);
let ended = 0;
const abuse = (): void => {
  process.nextTick(gc);
  ended++;
};
const served = await serve({
  limits: { keepaliveMs: 1000, keepaliveTimeoutMs: 1000, readerTimeoutMs: 1000 },
  observe: { abuse },
});
const open = post("/corvo.v1.WorkerService/StreamLifecycle", "application/connect+proto");
const begun = frame(HEADERS, 0, 1, headerBlock([["x-after", "a".repeat(100)]]));

/** Returns a call whose response has begun. */
async function answered(bytes: number): Promise<RawHttp2> {
  const raw = await RawHttp2.open(served.port);
  raw.write(frame(HEADERS, END_HEADERS, 1, open), frame(DATA, 0, 1, envelope(frameBytes(1n, bytes))));
  await raw.find((f) => f.type === DATA);
  return raw;
}

for (let round = 1; round <= rounds; round++) {
  // nghttp2 ends a session in which another frame interrupts a header block.
  const interrupts = await answered(0);
  interrupts.write(begun, frame(PING, 0, 0, Buffer.alloc(8)));
  // A write is in progress when the session ends.
  const readsNothing = await answered(8_000_000);
  readsNothing.socket.pause();
  readsNothing.write(begun);
  // More unread responses would reach `bufferedBytesMax`. The server would then end several sessions for that reason,
  // and report them as one abuse, because they have the same address.
  if (round % 3 !== 0 && round < rounds) continue;
  await served.passUntil(() => ended === 2 * round);
  await served.pass(30_000);
  assert.equal(served.listener.connections, 0, "the server keeps the sockets of sessions that it has ended");
}
gc();
process.stdout.write(`ended ${ended} sessions\n`, () => process.exit());
