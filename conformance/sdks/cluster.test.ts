// Plays the cases on three nodes. A proof plays all of them with every driver. `npm test` plays those that kill the
// leader: each of them with the TypeScript SDK (of those that differ only in a verb, the one for `ack`), and
// the worker's with the other SDKs.
import { afterAll, beforeAll, expect, test } from "vitest";
import { scaled } from "../../tools/scale.js";
import { Bed } from "./bed.js";
import { hasStep, readCases } from "./case.js";
import { driverNames, playCases, sdkNames } from "./suite.js";

let bed: Bed;
beforeAll(async () => {
  bed = await Bed.start(3);
});
afterAll(() => bed?.close());

const cases = readCases();
const killing = cases.filter((one) => hasStep(one, "killLeader") && (one.given.verb ?? "ack") === "ack");

test.each(scaled(sdkNames(), driverNames()))("%s passes its cases on three nodes", async (driver) => {
  const sample = killing.filter((one) => driver === "typescript" || hasStep(one, "work"));
  const { passed, wrong } = await playCases(bed, driver, scaled(sample, cases));
  expect(wrong).toEqual([]);
  expect(passed).toBeGreaterThan(0);
});
