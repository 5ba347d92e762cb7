// Tests the handshake with which the leader adds a waiting node, including its errors and the rotation of keys.

import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { TlsLinks } from "@corvo/raft";
import { expect, onTestFinished, test } from "vitest";
import { resolveServerOptions } from "../config/options.js";
import { adopt } from "./adopt.js";

test("an address at which another program answers is refused without the text of OpenSSL", async () => {
  const other = createServer().listen(0, "127.0.0.1");
  onTestFinished(() => void other.close());
  await once(other, "listening");
  const address = `127.0.0.1:${(other.address() as AddressInfo).port}`;
  const add = () => Promise.reject(new Error("nothing may be added"));
  await expect(adopt(address, resolveServerOptions({}, {}), add)).rejects.toThrow(
    /^the address belongs to a node that is already in a cluster, a node with a different cluster key, or another application$/,
  );
});

test("a waiting node is reached if it has only the leader's second cluster key", async () => {
  const keys = [1, 2].map((byte) => Buffer.alloc(32, byte));
  const links = new TlsLinks({ credentials: { keys: [keys[1]] } });
  links.accept("corvo-adopt", (socket) => socket.once("data", () => socket.end()));
  const listener = await links.listen("127.0.0.1:0", () => ({ bytes() {}, closed() {} }));
  onTestFinished(() => listener.close());
  const options = resolveServerOptions({}, {});
  const adopting = adopt(listener.address, { ...options, cluster: { ...options.cluster, keys } }, () =>
    expect.unreachable(),
  );
  await expect(adopting).rejects.toThrow("the connection was closed");
});
