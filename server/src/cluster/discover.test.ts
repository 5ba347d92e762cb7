// Tests that nodes which discover each other bootstrap exactly one cluster.

import { randomBytes } from "node:crypto";
import { TlsLinks } from "@corvo/raft";
import { expect, it } from "vitest";
import { freePort } from "../../../packages/bench/src/free-port.js";
import { cleanUps } from "../../test/clean-up.js";
import { runningClock } from "../../test/running-clock.js";
import { openLog } from "../util/log.js";
import { discover, type Place, placesOf, respondAsNode } from "./discover.js";

const keys = [randomBytes(32)];
const clock = runningClock(20);
const log = openLog("error", "text");

/** Finds free ports, because the nodes must know each other's address before they listen. */
async function freePlaces(count: number): Promise<Place[]> {
  const first = await freePort(count);
  return Array.from({ length: count }, (_, i) => ({ peerAddress: `127.0.0.1:${first + i}`, url: `http://node-${i}` }));
}

/** Starts node number `i` at these addresses. `waits` resolves when it has asked all of them three times. */
function start(places: readonly Place[], i: number, options: { name?: string; keys?: Uint8Array[] } = {}) {
  const stop = new AbortController();
  cleanUps.push(() => stop.abort());
  let rounds = 0;
  let seeRounds = (_: "waits") => {};
  const waits = new Promise<"waits">((resolve) => {
    seeRounds = resolve;
  });
  const look = async (): Promise<readonly Place[]> => {
    if (++rounds > 3) seeRounds("waits");
    return places;
  };
  const discovery = { name: `node-${i}`, bind: places[i].peerAddress, keys, expect: 3, places: look, clock };
  const found = discover({ ...discovery, ...options }, log, stop.signal);
  found.catch(() => {}); // Stopping the node rejects this promise.
  return { found, waits, stop };
}

async function startMember({ peerAddress }: Place): Promise<void> {
  const links = new TlsLinks({ credentials: { keys } });
  respondAsNode(links, () => `https://member-at-${peerAddress}`);
  const listener = await links.listen(peerAddress, () => ({ bytes: () => {}, closed: () => {} }));
  cleanUps.push(() => listener.close());
}

it("has the lowest of three new nodes found the cluster, and the others join it", async () => {
  const places = await freePlaces(3);
  const [first, second, third] = [0, 1, 2].map((i) => start(places, i));
  expect(await first.found).toEqual([]);
  await startMember(places[0]);
  expect(await second.found).toEqual(["http://node-0"]);
  expect(await third.found).toEqual(["http://node-0"]);
});

it("joins a member with a certificate at the URL that the member names", async () => {
  const places = (await freePlaces(2)).map((place) => ({ ...place, url: "" }));
  await startMember(places[1]);
  expect(await start(places, 0).found).toEqual([`https://member-at-${places[1].peerAddress}`]);
});

it("founds no cluster while only two of three nodes are new", async () => {
  const places = await freePlaces(3);
  const nodes = [start(places, 0), start(places, 1)];
  for (const { found, waits } of nodes) expect(await Promise.race([found, waits])).toBe("waits");
  await startMember(places[2]);
  for (const { found } of nodes) expect(await found).toEqual(["http://node-2"]);
});

it("counts nodes with one name once, and none with another key", async () => {
  const places = await freePlaces(4);
  const nodes = [start(places, 0), start(places, 1, { name: "node-0" }), start(places, 2)];
  start(places, 3, { keys: [randomBytes(32)] });
  for (const { found, waits } of nodes) expect(await Promise.race([found, waits])).toBe("waits");
});

it("stops when it is told to", async () => {
  const places = await freePlaces(2);
  const { found, stop } = start(places, 0);
  stop.abort();
  await expect(found).rejects.toThrow("abort");
});

it("finds the addresses of a name", async () => {
  const places = await placesOf("localhost", 9400, 8080);
  expect(places).toContainEqual({ peerAddress: "127.0.0.1:9400", url: "http://127.0.0.1:8080" });
  expect(await placesOf("no-such-name.invalid", 9400, 8080)).toEqual([]);
});
