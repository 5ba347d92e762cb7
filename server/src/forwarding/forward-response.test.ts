// Tests that a relayed response counts towards the limit on unread data, and that a truncated one is detected.

import { once } from "node:events";
import { connect, constants, type ServerHttp2Stream } from "node:http2";
import { ManualClock } from "@corvo/protocol";
import { TlsLinks } from "@corvo/raft";
import { Budget, Listener, type NodeHandler, resetStream } from "@corvo/transport";
import { expect, onTestFinished, test, vi } from "vitest";
import { askLeader } from "../cluster/ask-leader.js";
import type { Cluster } from "../cluster/cluster.js";
import { PeerHttp } from "../cluster/peer-http.js";
import { forwardCall } from "./forward-call.js";
import { forwardStream } from "./forward-stream.js";

/** Starts a leader that begins each response with this many bytes. The test writes the rest to `streams`. */
async function leaderWith(firstBytes: number) {
  const links = new TlsLinks({ credentials: { keys: [new Uint8Array(32)] } });
  const clock = new ManualClock();
  const http = new PeerHttp(links, clock);
  const port = await links.listen("127.0.0.1:0", () => ({ bytes() {}, closed() {} }));
  onTestFinished(async () => {
    await http.close();
    await port.close();
  });
  const streams: ServerHttp2Stream[] = [];
  http.on("/", (stream) => {
    // This imitates Node's response object. Otherwise Node would send END_STREAM before a reset.
    stream.on("error", () => {}).respond({ ":status": 200 }, { waitForTrailers: true });
    stream.write(Buffer.alloc(firstBytes));
    streams.push(stream);
  });
  const leader = { peerAddress: port.address };
  return { cluster: { clock, http, leader, whenLeader: async () => leader } as unknown as Cluster, streams };
}

const forwarders: Record<string, (cluster: Cluster) => NodeHandler> = {
  call: (cluster) => (req, res) =>
    void forwardCall(cluster, new Budget(100_000), 60_000, {
      req,
      res,
      isRpc: false,
      admit: async () => ({}),
      retryable: (body) => ({ headers: {}, body, mayRetry: () => false }),
      count() {},
    }),
  stream: (cluster) => (req, res) => void forwardStream(cluster, req, res, false, () => {}),
};

/**
 * Sends a request to a follower that allows 250,000 unread bytes, and reads only the response headers. `closed`
 * resolves with the limits that the follower has reported as exceeded.
 */
async function askWithoutReading(forward: NodeHandler): Promise<{ closed: Promise<string[]> }> {
  const abuse: string[] = [];
  const listener = new Listener({
    routes: [],
    http: forward,
    onError: (cause) => void abuse.push(String(cause)),
    observe: { abuse: (why) => abuse.push(why) },
    limits: { messageBytesMax: 250_000, bufferedBytesMax: 250_000, readerTimeoutMs: 3_600_000 },
  });
  const { port } = await listener.listen(0);
  const client = connect(`http://127.0.0.1:${port}`, { settings: { initialWindowSize: 0 } }).on("error", () => {});
  onTestFinished(async () => {
    client.destroy();
    await listener.close({ graceMs: 0 });
  });
  await once(client, "localSettings");
  const stream = client.request({ ":path": "/a" }).on("error", () => {});
  const closed = new Promise<string[]>((resolve) => stream.resume().on("close", () => resolve(abuse)));
  await once(stream, "response");
  return { closed };
}

test.each(["call", "stream"])("what waits in the leader's stream counts as unread for a %s", async (kind) => {
  const { cluster, streams } = await leaderWith(100_000);
  const { closed } = await askWithoutReading(forwarders[kind](cluster));
  streams[0].write(Buffer.alloc(200_000));
  expect(await closed).toEqual(["unread responses"]);
});

test("small chunks count there with their objects", async () => {
  const { cluster, streams } = await leaderWith(100_000);
  const { closed } = await askWithoutReading(forwarders.stream(cluster));
  const [stream] = streams;
  for (let i = 0; i < 1000 && !stream.destroyed; i++) await new Promise((sent) => stream.write("x", sent));
  expect(await closed).toEqual(["unread responses"]);
});

test("a small chunk from a member does not keep what was read together with it", async () => {
  const { cluster } = await leaderWith(1);
  const stream = cluster.http.request(cluster.leader!.peerAddress, { ":path": "/a" }).on("error", () => {});
  const [chunk] = await once(stream, "data");
  expect(chunk.buffer.byteLength).toBe(1);
});

const cuts: Record<string, (stream: ServerHttp2Stream) => void> = {
  "a reset without an error": (stream) => stream.destroy(),
  "a reset": (stream) => resetStream(stream),
  "a lost connection": (stream) => stream.session?.destroy(),
};

test.each(Object.keys(cuts))("a short answer that ends with %s is lost", async (how) => {
  const { cluster, streams } = await leaderWith(1);
  const { signal } = new AbortController();
  const asked = askLeader(cluster.http, cluster.leader!.peerAddress, { ":path": "/a" }, new Uint8Array(), signal);
  await vi.waitUntil(() => streams[0]?.writableLength === 0, { timeout: 60_000, interval: 5 });
  cuts[how](streams[0]);
  expect(await asked).toBe("lost");
});

test.each(Object.keys(cuts).flatMap((how) => Object.keys(forwarders).map((kind) => [kind, how])))(
  "a long answer of a %s that ends with %s is cut for the client, too",
  async (kind, how) => {
    const { cluster, streams } = await leaderWith(100_000);
    const listener = new Listener({ routes: [], http: forwarders[kind](cluster), onError() {} });
    const client = connect(`http://127.0.0.1:${(await listener.listen(0)).port}`).on("error", () => {});
    onTestFinished(async () => {
      client.destroy();
      await listener.close({ graceMs: 0 });
    });
    const stream = client.request({ ":path": "/a" }).on("error", () => {});
    let bytes = 0;
    stream.on("data", (part: Buffer) => {
      bytes += part.length;
      if (bytes === 100_000) cuts[how](streams[0]);
    });
    await new Promise((resolve) => stream.on("close", resolve));
    expect(stream.rstCode).toBe(constants.NGHTTP2_REFUSED_STREAM);
  },
);
