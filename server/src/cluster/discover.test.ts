// Tests that nodes which discover each other bootstrap exactly one cluster.

import { expect, it } from "vitest";
import { runningClock } from "../../test/running-clock.js";
import { openLog } from "../util/log.js";
import { discover } from "./discover.js";
import type { Neighbor } from "./identity.js";

const waiting = (name: string): Neighbor => ({ name, clusterId: "", serves: false, url: name, isTrusted: true });
const member = (url: string, clusterId = "A"): Neighbor => ({ ...waiting(""), clusterId, url });
const stranger = (node: Neighbor): Neighbor => ({ ...node, isTrusted: false });

/** Returns what the node `b` decides if it gets these responses, or "waits" if it asks again. */
function decision(...responses: (Neighbor | undefined)[]): Promise<readonly string[] | "waits"> {
  const stop = new AbortController();
  let rounds = 0;
  const ask = async () => {
    if (++rounds > 1) stop.abort("waits");
    return responses;
  };
  const discovery = { name: "b", expect: 3, ask, clock: runningClock(100) };
  return discover(discovery, openLog("error", "text"), stop.signal).catch((reason) => reason);
}

it("has the first of three empty nodes bootstrap the cluster, while the others wait for it", async () => {
  expect(await decision(waiting("b"), waiting("c"), waiting("d"))).toEqual([]);
  expect(await decision(waiting("a"), waiting("b"), waiting("c"))).toBe("waits");
});

it("bootstraps no cluster unless three different nodes with the cluster key are empty", async () => {
  for (const third of [undefined, waiting("c"), stranger(waiting("d"))])
    expect(await decision(waiting("b"), waiting("c"), third)).toBe("waits");
});

it("joins the members that have the cluster key, unless they belong to different clusters", async () => {
  expect(await decision(waiting("b"), member("c"), stranger(member("d", "B")))).toEqual(["c"]);
  expect(await decision(waiting("b"), member("c"), member("d", "B"))).toBe("waits");
});
