import { DATA, END_HEADERS, envelope, frame, HEADERS, headerBlock, PING, post, RawHttp2 } from "./frames.js";
import { frameBytes, serve } from "./harness.js";

/**
 * Program of `native-session.test.ts`, to be run with --expose-gc. Clients begin the trailers of a request and do not finish them, so
 * that the server ends their sessions. Garbage is collected directly after each end, before Node frees the streams.
 */
const { gc } = globalThis as unknown as { gc(): void };
const clients = 20;
let ended = 0;
const done = new Promise<void>((resolve) => {
  const abuse = (): void => {
    process.nextTick(gc);
    if (++ended === 2 * clients) resolve();
  };
  void serve({ limits: { keepaliveMs: 20, keepaliveTimeoutMs: 20 }, observe: { abuse } }).then(attack);
});

const open = post("/corvo.v1.WorkerService/StreamLifecycle", "application/connect+proto");
const begun = frame(HEADERS, 0, 1, headerBlock([["x-after", "a".repeat(100)]]));

async function attack({ port }: { port: number }): Promise<void> {
  for (let i = 0; i < clients; i++) {
    // nghttp2 ends a session in which another frame interrupts a header block.
    const interrupts = await answered(port, 0);
    interrupts.write(begun, frame(PING, 0, 0, Buffer.alloc(8)));
    // A write is in progress when the session ends.
    const readsNothing = await answered(port, 8_000_000);
    readsNothing.socket.pause();
    readsNothing.write(begun);
  }
}

/** A call whose response has begun. */
async function answered(port: number, bytes: number): Promise<RawHttp2> {
  const raw = await RawHttp2.open(port);
  raw.write(frame(HEADERS, END_HEADERS, 1, open), frame(DATA, 0, 1, envelope(frameBytes(1n, bytes))));
  await raw.find((f) => f.type === DATA);
  return raw;
}

await done;
setImmediate(() => {
  gc();
  process.stdout.write(`ended ${ended} sessions\n`, () => process.exit());
});
