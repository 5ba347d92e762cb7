import { once } from "node:events";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { createClient } from "@connectrpc/connect";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { expect, onTestFinished, test } from "vitest";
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
