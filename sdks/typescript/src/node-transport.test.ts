import { once } from "node:events";
import { createServer } from "node:http2";
import { type AddressInfo, connect, createServer as createRelay, type Socket } from "node:net";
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

/** A GOAWAY frame without an error. */
const goAway = Buffer.from([0, 0, 8, 7, 0, 0, 0, 0, 0, 0x7f, 0xff, 0xff, 0xff, 0, 0, 0, 0]);

test.each<[string, (socket: Socket) => void]>([
  ["closed", (socket) => socket.end()],
  ["reset", (socket) => socket.resetAndDestroy()],
  ["ended by GOAWAY", (socket) => socket.end(goAway)],
])("calls go on after a connection was %s during its PING", async (_, disconnect) => {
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
      frame.length === 17 && frame[3] === 6 && ++pings % 2 === 1 ? disconnect(client) : upstream.write(frame),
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
    // A call in each turn of the event loop meets every state that the connection passes through.
    const calls: Promise<unknown>[] = [];
    for (let turn = 0; turn < 10; turn++) {
      calls.push(client.enqueue({}), client.ack({}));
      await new Promise(setImmediate);
    }
    await Promise.all(calls);
    await new Promise(setImmediate);
    vi.setSystemTime(Date.now() + 11_000);
  }
  expect(pings).toBeGreaterThan(1);
});
