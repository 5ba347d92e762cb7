// Tests HTTP/2 requests between nodes over real connections, including peers that fail or misbehave.

import { once } from "node:events";
import { type ClientHttp2Stream, constants, type Http2Stream } from "node:http2";
import { buffer, text } from "node:stream/consumers";
import { ManualClock } from "@corvo/protocol";
import { type Listener, TlsLinks } from "@corvo/raft";
import { resetStream } from "@corvo/transport";
import { afterEach, expect, onTestFinished, test } from "vitest";
import { scaled } from "../../../tools/scale.js";
import { PeerHttp } from "./peer-http.js";

const opened: PeerHttp[] = [];
const listeners: Listener[] = [];
afterEach(async () => {
  for (const http of opened.splice(0)) await http.close();
  for (const listener of listeners.splice(0)) await listener.close();
});

const linksWith = (byte: number) => new TlsLinks({ credentials: { keys: [new Uint8Array(32).fill(byte)] } });

async function node(links = linksWith(1)) {
  const clock = new ManualClock();
  const http = new PeerHttp(links, clock);
  opened.push(http);
  const listener = await links.listen("127.0.0.1:0", (link) => ({ bytes: (part) => link.send([part]), closed() {} }));
  listeners.push(listener);
  return { http, links, clock, address: listener.address };
}

async function respond(stream: ClientHttp2Stream): Promise<{ status: number; body: Buffer }> {
  const [headers] = await once(stream, "response");
  return { status: headers[":status"], body: await buffer(stream) };
}

test("a request reaches the handler of its path, and both bodies arrive whole", async () => {
  const [one, two] = [await node(), await node()];
  two.http.on("/peer/", (stream) => stream.respond({ ":status": 500 }, { endStream: true }));
  two.http.on("/peer/copy", (stream, headers) => {
    stream.respond({ ":status": 200, "x-index": headers["x-index"] });
    stream.pipe(stream);
  });
  const large = Buffer.alloc(5_000_000, "corvo");
  const stream = one.http.request(two.address, { ":method": "POST", ":path": "/peer/copy?part=1", "x-index": "7" });
  stream.end(large);
  const { status, body } = await respond(stream);
  expect([status, body.equals(large)]).toEqual([200, true]);
  const unknown = one.http.request(two.address, { ":path": "/elsewhere" });
  expect((await respond(unknown)).status).toBe(421);
});

test("links of Raft and requests share the port", async () => {
  const [one, two] = [await node(), await node()];
  two.http.on("/", (stream) => stream.respond({ ":status": 204 }, { endStream: true }));
  const echoed = await new Promise<string>((resolve) => {
    const link = one.links.dial(two.address, { bytes: (part) => resolve(Buffer.from(part).toString()), closed() {} });
    link.send([Buffer.from("raft")]);
  });
  expect([echoed, (await respond(one.http.request(two.address, { ":path": "/" }))).status]).toEqual(["raft", 204]);
});

test("a process without the key gets no answer", async () => {
  const [stranger, two] = [await node(linksWith(2)), await node()];
  let served = 0;
  two.http.on("/", () => served++);
  const stream = stranger.http.request(two.address, { ":path": "/" });
  await expect(once(stream, "response")).rejects.toThrow();
  expect(served).toBe(0);
});

test("a member that never closes its side of a connection does not keep this node from stopping", async () => {
  const [one, frozen] = [await node(), await node()];
  frozen.links.accept("h2", (socket) => {
    socket.allowHalfOpen = true;
    onTestFinished(() => void socket.destroy());
  });
  const stream = one.http.request(frozen.address, { ":path": "/" }).on("error", () => {});
  await once(stream, "ready");
  stream.session!.close();
  await one.http.close();
});

test("a member that ends breaks its streams, and the next request connects again", async () => {
  const [one, two] = [await node(), await node()];
  const arrived = new Promise<void>((resolve) => two.http.on("/", () => resolve()));
  const waiting = one.http.request(two.address, { ":path": "/" });
  const failed = expect(once(waiting, "response")).rejects.toThrow("was closed");
  await arrived;
  await two.http.close();
  await failed;
  two.http.on("/", (stream) => stream.respond({ ":status": 200 }, { endStream: true }));
  expect((await respond(one.http.request(two.address, { ":path": "/" }))).status).toBe(200);
  expect(() => one.http.request("nonsense", {})).toThrow(
    "nonsense is not a valid address; use host:port, such as node-1:9400",
  );
});

test("a ping measures the way to a member and back, and finds out that nobody answers", async () => {
  const [one, two] = [await node(), await node()];
  expect(await one.http.ping(two.address)).toBeGreaterThan(0);
  await two.http.close();
  await listeners[1].close();
  const pending = one.http.ping(two.address);
  one.clock.advance(1000);
  expect(await pending).toBeUndefined();
});

test("a ping on a connection that ends while it is being opened finds nobody", async () => {
  const [one, two] = [await node(), await node()];
  const { connect } = one.links;
  // The listener runs before the one of the HTTP/2 session.
  one.links.connect = (...target) => connect.apply(one.links, target)?.once("secureConnect", () => one.http.close());
  expect(await one.http.ping(two.address)).toBeUndefined();
});

const closed = (stream: Http2Stream) => new Promise((resolve) => stream.on("error", () => {}).once("close", resolve));

/** Runs `disturb` while a request is open, which must still get its response. */
async function besideRequest(disturb: (send: PeerHttp, serve: PeerHttp, address: string) => Promise<unknown>) {
  const [one, two] = [await node(), await node()];
  two.http.on("/echo", (stream) => {
    stream.on("error", () => {}).respond({ ":status": 200 });
    stream.pipe(stream);
  });
  const open = one.http.request(two.address, { ":method": "POST", ":path": "/echo" });
  await once(open, "response");
  await Promise.all([
    expect(text(open)).resolves.toBe("still there"),
    disturb(one.http, two.http, two.address).then(() => open.end("still there")),
  ]);
}

test("many cancelled requests end no other one", () =>
  besideRequest(async (send, serve, address) => {
    const ends: Promise<unknown>[] = [];
    serve.on("/wait", (stream) => {
      ends.push(closed(stream));
      stream.respond({ ":status": 200 });
    });
    const waiting = Array.from({ length: 1500 }, () => send.request(address, { ":path": "/wait" }));
    await Promise.all(waiting.map((stream) => once(stream, "response")));
    for (const stream of waiting) stream.on("error", () => {}).close(constants.NGHTTP2_CANCEL);
    await Promise.all(ends);
  }));

test("many malformed requests end no other one", () =>
  besideRequest(async (send, _serve, address) => {
    const malformed = () => closed(send.request(address, { ":path": "/", ":authority": "a b" }));
    for (let i = 0; i < scaled(11, 130); i++) await Promise.all(Array.from({ length: 100 }, malformed));
  }));

test.each(["response", "request"])("a connection stays usable after 320 MB were cancelled in a %s", async (part) => {
  const [one, two] = [await node(), await node()];
  const long = Buffer.alloc(16_000_000);
  two.http.on("/", (stream) => {
    stream.on("error", () => {}).respond();
    if (part === "response") stream.write(long);
  });
  for (let i = 0; i < 20; i++) {
    const stream = one.http.request(two.address, { ":method": "POST", ":path": "/" });
    if (part === "request") stream.write(long);
    expect((await once(stream, "response"))[0][":status"]).toBe(200);
    resetStream(stream);
  }
});

test("a connection that rejects a stream for lack of room gets no more, but their number stays limited", async () => {
  const [one, two] = [await node(), await node()];
  const sessions = new Set<unknown>();
  two.http.on("/", (stream) => {
    sessions.add(stream.session);
    resetStream(stream, constants.NGHTTP2_ENHANCE_YOUR_CALM);
  });
  for (let i = 1; i <= 34; i++) {
    const stream = one.http.request(two.address, { ":path": "/" }).on("error", () => {});
    await new Promise((resolve) => stream.once("close", resolve));
    expect(sessions.size).toBe(Math.min(i, 32));
  }
});
