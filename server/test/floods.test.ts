import { subscribe, unsubscribe } from "node:diagnostics_channel";
import type { Socket } from "node:net";
import { create, toBinary } from "@bufbuild/protobuf";
import { EnqueueRequestSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { beforeAll, describe, expect, it } from "vitest";
import {
  DATA,
  END_HEADERS,
  END_STREAM,
  frame,
  HEADERS,
  post,
  RawHttp2,
  RST_STREAM,
  uint32,
} from "../../packages/transport/test/frames.js";
import { besides, until } from "../../packages/transport/test/healthy.js";
import { RawHttp1 } from "../../packages/transport/test/http1.js";
import { serve, type TestServer } from "./harness.js";

let server: TestServer;
beforeAll(async () => {
  server = await serve();
  await server.rpc.worker.enqueue({ queue: "before" }); // Its connection stays open.
});

const rest = "/api/v1/enqueue";
const rpc = "/corvo.v1.WorkerService/Enqueue";
const proto = "application/proto";
const good = toBinary(EnqueueRequestSchema, create(EnqueueRequestSchema, { queue: "q" }));

async function flood(raw: RawHttp2, bite: (i: number) => Buffer, bitesMax: number): Promise<void> {
  for (let i = 0; i < bitesMax && !raw.closed; i++) {
    if (!raw.socket.write(bite(i)))
      await new Promise((resolve) => raw.socket.once("drain", resolve).once("close", resolve));
    await new Promise((resolve) => setImmediate(resolve));
  }
  await raw.untilClosed();
}

/** Runs an attack beside a healthy client, and waits until the server has closed every socket of the attacker. */
async function attack(run: () => Promise<void>): Promise<void> {
  const sockets: Socket[] = [];
  const onSocket = (message: unknown): number => sockets.push((message as { socket: Socket }).socket);
  await besides(server.url, async () => {
    subscribe("net.server.socket", onSocket);
    await run().finally(() => unsubscribe("net.server.socket", onSocket));
  });
  expect(sockets).not.toEqual([]);
  await until(() => sockets.every(({ closed }) => closed));
}

describe("floods end their own connection only", () => {
  const open = async (run: (raw: RawHttp2) => Promise<void>): Promise<void> => {
    await attack(async () => {
      const raw = await RawHttp2.open(server.port);
      raw.onFrame = () => {};
      await run(raw);
      expect(raw.closed).toBe(true);
    });
    expect(server.lines.some((line) => line.includes("internal error"))).toBe(false);
  };

  it("rapid reset of enqueues", async () => {
    const headers = post(rpc, proto);
    await open((raw) =>
      flood(
        raw,
        (i) =>
          Buffer.concat(
            Array.from({ length: 100 }, (_, k) => 1 + 2 * (100 * i + k)).flatMap((id) => [
              frame(HEADERS, END_HEADERS, id, headers),
              frame(DATA, END_STREAM, id, good),
              frame(RST_STREAM, 0, id, uint32(8)),
            ]),
          ),
        200,
      ),
    );
    expect(server.lines.some((line) => line.includes("why=rapid reset"))).toBe(true);
    // The server has not merely refused these calls.
    const { queues } = await server.rpc.queue.listQueues({});
    expect(queues.map(({ name }) => name)).toContain("q");
  });

  it("rapid reset of long polls: none of them sleeps on", async () => {
    const fetch = Buffer.from("0a04706f6c6c", "hex"); // queues: "poll"
    const headers = post("/corvo.v1.WorkerService/Fetch", proto);
    await open((raw) =>
      flood(
        raw,
        (i) =>
          Buffer.concat(
            Array.from({ length: 50 }, (_, k) => 1 + 2 * (50 * i + k)).flatMap((id) => [
              frame(HEADERS, END_HEADERS, id, headers),
              frame(DATA, END_STREAM, id, fetch),
              frame(RST_STREAM, 0, id, uint32(8)),
            ]),
          ),
        200,
      ),
    );
    await server.whenFetchesWait(0);
    const id = await server.rest.add("poll");
    expect((await server.rest.job(id)).state).toBe("pending");
  });

  it("connections that say nothing, half a request, or leave in the middle", async () => {
    await attack(async () => {
      const raws = await Promise.all(Array.from({ length: 60 }, () => RawHttp1.open(server.port)));
      for (const [i, raw] of raws.entries()) {
        if (i % 3 === 0) raw.write("POST /api/v1/enqueue HT");
        if (i % 3 === 1) raw.write(`POST ${rest} HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1000\r\n\r\n{"queue":`);
      }
      await server.rpc.worker.getServerInfo({});
      for (const raw of raws) raw.destroy();
    });
  });
});
