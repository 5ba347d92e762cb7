import { expect, test } from "vitest";
import { readCases } from "./case.js";
import { plants, writePatch } from "./plants.js";
import { table } from "./report.js";
import { driverNames, runSuite, type Suite, sdkNames } from "./suite.js";

test("there are cases for what clients rely on, each with a name of its own", () => {
  const names = readCases().map(({ name }) => name);
  expect(names.length).toBeGreaterThanOrEqual(250);
  expect(names.filter((name, i) => names.indexOf(name) !== i)).toEqual([]);
});

/** `npm run prove -- sdks` has every driver play all cases, on one node and on three. */
const proves = process.env.CORVO_SDK_SECONDS !== undefined;

async function expectKept(suite: Suite): Promise<void> {
  const outcomes = await runSuite(suite);
  console.log(table(outcomes));
  expect(outcomes.flatMap(({ driver, wrong }) => wrong.map((one) => ({ driver, ...one })))).toEqual([]);
  expect(outcomes.map(({ passed }) => passed)).not.toContain(0);
}

// With a share of 3, seven protocols play each case at least twice together.
test("every SDK and every protocol keeps to all cases", { timeout: 900_000 }, () =>
  expectKept({ drivers: driverNames(), share: proves ? 1 : 3 }),
);

test(
  `on three nodes, too: ${proves ? "all cases" : "those that kill the leader"}`,
  { timeout: proves ? 3_600_000 : 600_000 },
  () =>
    expectKept({
      nodes: 3,
      ...(proves ? { drivers: driverNames() } : { drivers: sdkNames(), text: "cluster: " }),
    }),
);

test.each(Object.entries(plants))(
  "a case passes, and fails when its SDK has the bug %s",
  { timeout: 300_000 },
  async (_, plant) => {
    const suite = { drivers: [plant.sdk], text: plant.noticedBy };
    expect(await runSuite(suite)).toMatchObject([{ passed: 1, wrong: [] }]);
    const wrong = [{ name: plant.noticedBy, why: expect.stringMatching(plant.why) }];
    expect(await runSuite({ ...suite, plant })).toMatchObject([{ passed: 0, wrong }]);
  },
);

test("a bug is not planted in code that has changed", () => {
  const plant = { ...plants["new-request-id"], right: "a line that is gone" };
  expect(() => writePatch(plant)).toThrow(/cannot be planted: sdks\/go\/client.go has .* 0 times/);
  expect(() => writePatch({ ...plant, right: "func " })).toThrow(/cannot be planted: .* \d\d times/);
});
