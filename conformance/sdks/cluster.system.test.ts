// Plays cases on three nodes. Each SDK plays all that need a cluster. A proof also divides the other cases among the
// drivers, on one shard and on four.
import { describe, expect, test } from "vitest";
import { longProof, seedOr } from "../../tools/scale.js";
import { Bed } from "./bed.js";
import { type Case, isAboutDeployment, needsCluster, readCases } from "./case.js";
import { driverNames, playCases, protocolNames, sdkNames } from "./suite.js";

const cases = readCases().filter((one) => needsCluster(one) || !isAboutDeployment(one));

/**
 * Returns a driver's share of the cases in a proof. One SDK needs minutes for all of them, so the SDKs take turns, and
 * so do the protocols. The seed decides who begins, so repeated proofs reach every pair of a driver and a case.
 */
function shareOf(driver: string, shards: number): Case[] {
  const isProtocol = (name: string) => protocolNames().includes(name);
  const peers = driverNames().filter((name) => isProtocol(name) === isProtocol(driver));
  return cases.filter((_, i) => peers[(i + seedOr(0) + shards) % peers.length] === driver);
}

async function expectCasesToPass(driver: string, played: Case[], shards: number): Promise<void> {
  const bed = await Bed.start({ nodes: 3, shards });
  try {
    const { passed, wrong } = await playCases(bed, driver, played);
    expect(wrong).toEqual([]);
    expect(passed).toBeGreaterThan(0);
  } finally {
    await bed.close();
  }
}

// The cases mostly wait for elections, so each SDK has its own cluster, and they play side by side.
test.concurrent.each(sdkNames())("%s passes the cases that need a cluster", { timeout: 1_800_000 }, (sdk) =>
  expectCasesToPass(sdk, cases.filter(needsCluster), 1),
);

describe.runIf(longProof).each([1, 4])("shards: %i", (shards) => {
  test.each(driverNames())("%s passes its share of the cases", (driver) =>
    expectCasesToPass(driver, shareOf(driver, shards), shards),
  );
});
