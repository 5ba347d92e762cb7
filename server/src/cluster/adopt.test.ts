// Tests the handshake with which the leader adds a waiting node, including its errors and the rotation of keys.

import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { formats } from "@corvo/protocol/formats";
import { TlsLinks } from "@corvo/raft";
import { expect, onTestFinished, test } from "vitest";
import { resolveServerOptions } from "../config/options.js";
import { adopt, waitToBeAdded } from "./adopt.js";

test("an address at which another program answers is refused without the text of OpenSSL", async () => {
  const other = createServer().listen(0, "127.0.0.1");
  onTestFinished(() => void other.close());
  await once(other, "listening");
  const address = `127.0.0.1:${(other.address() as AddressInfo).port}`;
  const add = () => Promise.reject(new Error("nothing may be added"));
  await expect(adopt(address, [Buffer.alloc(32)], add)).rejects.toThrow(
    /^the address belongs to a node that is already in a cluster, a node with a different cluster key, or another application$/,
  );
});

test("a waiting node is reached if it has only the leader's second cluster key", async () => {
  const keys = [1, 2].map((byte) => Buffer.alloc(32, byte));
  const links = new TlsLinks({ credentials: { keys: [keys[1]] } });
  links.accept("corvo-adopt", (socket) => socket.once("data", () => socket.end()));
  const listener = await links.listen("127.0.0.1:0", () => ({ bytes() {}, closed() {} }));
  onTestFinished(() => listener.close());
  const adopting = adopt(listener.address, keys, () => expect.unreachable());
  await expect(adopting).rejects.toThrow("the connection was closed");
});

test.each([":9000", "192.0.2.1:9000"])("a node without a cluster key does not wait at %s", async (bind) => {
  const options = resolveServerOptions({ bootstrap: "false", "raft-bind": bind }, {});
  const log = { info: () => expect.unreachable() };
  await expect(waitToBeAdded(options, 8080, log as never, new AbortController().signal)).rejects.toThrow(
    "set CORVO_CLUSTER_KEY",
  );
});

test("a waiting node rejects a leader of another cluster protocol, and goes on waiting", async () => {
  const keys = [Buffer.alloc(32, 1)];
  const defaults = resolveServerOptions({}, {});
  const options = { ...defaults, cluster: { ...defaults.cluster, keys, peerBind: { host: "127.0.0.1", port: 0 } } };
  const listening = Promise.withResolvers<string>();
  const log = { info: (_: string, { bind }: { bind: string }) => listening.resolve(bind), warn() {} };
  const stop = new AbortController();
  const waiting = waitToBeAdded(options, 8080, log as never, stop.signal).catch(() => {});
  onTestFinished(async () => {
    stop.abort();
    await waiting;
  });
  const peerAddress = await listening.promise;
  const newer = formats.peerProtocol + 1;
  const greetings = { 1: peerAddress, [newer]: JSON.stringify({ peerAddress, peerProtocol: newer }) };
  for (const [protocol, greeting] of Object.entries(greetings)) {
    const socket = new TlsLinks({ credentials: { keys } }).connect(peerAddress, "corvo-adopt")!;
    socket.end(`${greeting}\n`);
    expect(JSON.parse(await text(socket))).toEqual({
      rejection: expect.stringContaining(`the cluster uses protocol ${protocol}.`),
    });
  }
  await expect(adopt(peerAddress, keys, ({ name }) => Promise.reject(new Error(name)))).rejects.toThrow(options.nodeId);
});
