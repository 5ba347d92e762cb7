import { connect } from "node:http2";
import { promisify } from "node:util";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { expect, it, onTestFinished } from "vitest";
import type { BidiHandler } from "../src/index.js";
import { envelope } from "./frames.js";
import { serve } from "./harness.js";
import { until } from "./healthy.js";

it("a stream reads on when a long message has begun while its handler was busy", async () => {
  const lengths: number[] = [];
  let release = (): void => {};
  const open: BidiHandler["open"] = () => ({
    message(bytes) {
      lengths.push(bytes.length);
      return new Promise<void>((resolve) => (release = resolve));
    },
    end() {},
  });
  const method = WorkerService.method.streamLifecycle;
  const served = await serve({
    routes: [{ method, hot: true, handler: { kind: "bidi", open } }],
    limits: { messageBytesMax: 1_000_000 },
  });
  const session = connect(`http://127.0.0.1:${served.port}`);
  onTestFinished(async () => {
    session.destroy();
    await served.listener.close({ graceMs: 0 });
  });
  const path = "/corvo.v1.WorkerService/StreamLifecycle";
  const stream = session.request({ ":method": "POST", ":path": path, "content-type": "application/grpc" });
  stream.on("error", () => {}).write(envelope(Buffer.alloc(0)));
  await until(() => lengths.length === 1);
  // One unknown field of 200,000 bytes.
  const long = envelope(Buffer.concat([Buffer.from([0xfa, 0x7f, 0xc0, 0x9a, 0x0c]), Buffer.alloc(200_000)]));
  await new Promise((resolve) => stream.write(long.subarray(0, 100_000), resolve));
  await promisify((done: (error: Error | null) => void) => session.ping(done))();
  release();
  stream.write(long.subarray(100_000));
  await expect.poll(() => lengths).toEqual([0, 200_005]);
});
