// Tests that invalid data from another node is rejected or ignored before it is stored.

import { EventEmitter, once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { ManualClock } from "@corvo/protocol";
import { expect, onTestFinished, test } from "vitest";
import { freePort } from "../../../packages/bench/src/free-port.js";
import { resolveServerOptions } from "../config/options.js";
import { Addresses } from "./addresses.js";
import { joinCluster } from "./join.js";
import { addressesIn, checkedNode } from "./peer-input.js";

const node = { id: 2, name: "b", peerAddress: "b:9000", clientUrl: "", version: "1", engineLevelMax: 1 };

/** Returns the URL of a server that sends this response to every request. */
async function responding(body: string): Promise<string> {
  const server = createServer((_, res) => res.setHeader("connection", "close").end(body)).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test("a node that reports no peer address keeps its known one, and the other addresses are still used", async () => {
  const nodes = [
    { id: "b", address: "" },
    { id: "c", address: "new:9000" },
  ];
  const clock = new ManualClock();
  const options = { ...resolveServerOptions({ join: await responding(JSON.stringify({ nodes })) }, {}), clock };
  const members = [node, { ...node, id: 3, name: "c" }].map((one) => ({ ...one, voter: true, rejoining: false }));
  const events = new EventEmitter();
  const addresses = new Addresses({
    options,
    shard: 1,
    nodes: () => members,
    hasLeader: () => false,
    isConnected: () => false,
    changed: () => events.emit("changed"),
  });
  clock.advance(2000);
  await once(events, "changed");
  expect(members.map((one) => addresses.of(one))).toEqual(["b:9000", "new:9001"]);
});

test.each([[null], ["text"], [{ nodes: 5 }], [{ nodes: [null, { id: "b" }, { id: "b", address: ["b:1"] }] }]])(
  "the status %j has no addresses",
  (status) => expect(addressesIn(status).size).toBe(0),
);

test.each([{ id: 0 }, { id: "2" }, { name: "" }, { peerAddress: ":9000" }, { engineLevelMax: undefined }])(
  "a node with %j is rejected",
  (wrong) => {
    expect(checkedNode({ ...node, unknown: 1 })).toEqual(node);
    expect(() => checkedNode({ ...node, ...wrong })).toThrow(`without a valid ${Object.keys(wrong)[0]}`);
  },
);

test.each(["<html>", "{}", '{"cluster_id":"x","founders":[1],"cluster_key":"y"}'])(
  "a node does not join a server that responds with %s",
  async (body) => {
    const options = resolveServerOptions({ "raft-bind": `127.0.0.1:${await freePort()}` }, {});
    const log = { debug() {}, info() {}, warn() {}, error() {} };
    const joining = joinCluster(options, [await responding(body)], 8080, log, new AbortController().signal);
    await expect(joining).rejects.toThrow(/does not respond like a Corvo node .*Check the address in --join/);
  },
);
