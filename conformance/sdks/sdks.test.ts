import { expect, test } from "vitest";
import { readCases } from "./case.js";
import { plants } from "./plants.js";
import { table } from "./report.js";
import { driverNames, runSuite, sdkNames } from "./suite.js";

test("there are cases for what clients rely on, each with a name of its own", () => {
  const names = readCases().map(({ name }) => name);
  expect(names.length).toBeGreaterThanOrEqual(250);
  expect(names.filter((name, i) => names.indexOf(name) !== i)).toEqual([]);
});

/** Seven protocols play each case at least twice together; `npm run prove -- sdks` has them play all. */
const share = process.env.CORVO_SDK_SECONDS === undefined ? 3 : 1;

test("every SDK and every protocol keeps to all cases", { timeout: 900_000 }, async () => {
  const outcomes = await runSuite({ drivers: driverNames(), share });
  console.log(table(outcomes));
  expect(outcomes.flatMap(({ driver, wrong }) => wrong.map((one) => ({ driver, ...one })))).toEqual([]);
});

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
