// Plays the cases on three nodes. A proof divides all of them among the drivers, on one shard and on four. An
// ordinary run uses one shard and a sample of the cases that need a cluster.
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { scaled, seedOr } from "../../tools/scale.js";
import { Bed } from "./bed.js";
import { type Case, hasStep, isAboutDeployment, needsCluster, readCases } from "./case.js";
import { driverNames, playCases, protocolNames, sdkNames } from "./suite.js";

const cases = readCases().filter((one) => needsCluster(one) || !isAboutDeployment(one));

/**
 * The TypeScript SDK plays each case that kills the leader (of those that differ only in a verb, the one for `ack`), and
 * the other SDKs play the worker's. All of them follow a leader, and avoid a URL that leads to another server.
 * Only the TypeScript SDK works behind HAProxy.
 */
function isSampled(one: Case, driver: string): boolean {
  const { verb = "ack", url = "another server" } = one.given;
  if (isAboutDeployment(one)) return driver === "typescript" && one.given.http2 === true && one.given.fail === "hang";
  if (hasStep(one, "follower")) return url === "another server";
  return hasStep(one, "killLeader") && verb === "ack" && (driver === "typescript" || hasStep(one, "work"));
}

/**
 * Returns a driver's share of the cases in a proof. One SDK needs minutes for all of them, so the SDKs take turns, and
 * so do the protocols. The seed decides who begins, so repeated proofs reach every pair of a driver and a case.
 */
function shareOf(driver: string, shards: number): Case[] {
  const isProtocol = (name: string) => protocolNames().includes(name);
  const peers = driverNames().filter((name) => isProtocol(name) === isProtocol(driver));
  return cases.filter((_, i) => peers[(i + seedOr(0) + shards) % peers.length] === driver);
}

describe.each(scaled([1], [1, 4]))("shards: %i", (shards) => {
  let bed: Bed;
  beforeAll(async () => {
    bed = await Bed.start({ nodes: 3, shards });
  });
  afterAll(() => bed?.close());

  test.each(scaled(sdkNames(), driverNames()))("%s passes its cases on three nodes", async (driver) => {
    const sample = cases.filter((one) => isSampled(one, driver));
    const { passed, wrong } = await playCases(bed, driver, scaled(sample, shareOf(driver, shards)));
    expect(wrong).toEqual([]);
    expect(passed).toBeGreaterThan(0);
  });
});
