import { once } from "node:events";
import { createServer } from "node:http2";
import { type AddressInfo, connect, createServer as createRelay } from "node:net";
import { createClient } from "@connectrpc/connect";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { expect, onTestFinished, test, vi } from "vitest";
import { openTransport } from "./node-transport.js";

/** An EnqueueResponse with the job ID `j`. */
const added = Buffer.from([10, 1, 106]);

test("a connection stays usable after long requests were cancelled", async () => {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const urls = [`http://127.0.0.1:${(server.address() as AddressInfo).port}`];
  const { transport, close } = openTransport({ urls, tls: {} });
  onTestFinished(() => {
    close();
    server.close();
  });
  const client = createClient(WorkerService, transport);
  for (let i = 0; i < 3; i++) {
    const cancel = new AbortController();
    const call = client.enqueue({ payloadJson: "1".repeat(4_000_000) }, { signal: cancel.signal }).catch(() => {});
    const [stream] = await once(server, "stream");
    await once(stream, "readable");
    cancel.abort();
    await call;
  }
  server.on("stream", (stream) => {
    stream.resume().respond({ "content-type": "application/proto" });
    stream.end(added);
  });
  await expect(client.enqueue({})).resolves.toMatchObject({ jobId: "j" });
});

test.each(["end", "resetAndDestroy"] as const)(
  "calls go on after a connection has closed during its PING: %s",
  async (how) => {
    const server = createServer().listen(0, "127.0.0.1");
    server.on("session", (session) => session.on("error", () => {}));
    server.on("stream", (stream) => {
      stream.resume().respond({ "content-type": "application/proto" });
      stream.end(added);
    });
    let pings = 0;
    const relay = createRelay((client) => {
      const upstream = connect((server.address() as AddressInfo).port, "127.0.0.1");
      for (const socket of [client, upstream]) socket.on("error", () => {});
      upstream.pipe(client.on("close", () => upstream.destroy()));
      client.on("data", (frame) =>
        frame.length === 17 && frame[3] === 6 && ++pings % 2 === 1 ? client[how]() : upstream.write(frame),
      );
    }).listen(0, "127.0.0.1");
    await Promise.all([once(server, "listening"), once(relay, "listening")]);
    const { transport, close } = openTransport({
      urls: [`http://127.0.0.1:${(relay.address() as AddressInfo).port}`],
      tls: {},
    });
    vi.useFakeTimers({ toFake: ["Date"] });
    onTestFinished(() => {
      vi.useRealTimers();
      close();
      relay.close();
      server.close();
    });
    const client = createClient(WorkerService, transport);
    for (let silence = 0; silence < 4; silence++) {
      await Promise.all([client.enqueue({}), client.ack({})]);
      await new Promise((resolve) => setImmediate(resolve));
      vi.setSystemTime(Date.now() + 11_000);
    }
    expect(pings).toBeGreaterThan(1);
  },
);
