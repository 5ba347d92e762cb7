import { expect, test } from "vitest";
import { readCases } from "./case.js";
import { plants } from "./plants.js";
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
  `on three nodes, too: ${proves ? "all cases" : "a leader is killed"}`,
  { timeout: proves ? 3_600_000 : 600_000 },
  () =>
    expectKept({
      nodes: 3,
      ...(proves ? { drivers: driverNames() } : { drivers: sdkNames(), text: "cluster: calls" }),
    }),
);

/** Each SDK has one of the bugs, in turn. */
const planted = Object.entries(plants).map(([name, plant], i) => ({
  name,
  plant,
  sdk: sdkNames()[i % sdkNames().length],
}));

test.each(planted)(
  "the suite notices the bug $name in the SDK for $sdk",
  { timeout: 300_000 },
  async ({ plant, sdk }) => {
    const [outcome] = await runSuite({ drivers: [sdk], text: plant.noticedBy, plant });
    expect(outcome.wrong).not.toEqual([]);
  },
);
