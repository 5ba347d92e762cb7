// Plays the cases that need only a single server. Each SDK plays all of them on one shard, and the drivers of single protocols
// play a sample. A proof plays all of them with every driver, adds HTTP/1.1, and repeats them in another namespace
// on four shards. The other cases are played by `deployments.system.test.ts` and `cluster.system.test.ts`.
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { proving, scaled } from "../../tools/scale.js";
import { Bed } from "./bed.js";
import { type Case, isAboutDeployment, readCases } from "./case.js";
import { plants, writePatch } from "./plants.js";
import { playCases, protocolNames } from "./suite.js";

const cases = readCases().filter((one) => !isAboutDeployment(one));
const protocols = protocolNames();

/** Returns the cases that a driver plays. The protocols' samples are offset, so that they cover different cases. */
function casesFor(driver: string): Case[] {
  if (proving || !protocols.includes(driver)) return cases;
  return cases.filter(
    ({ name }, i) =>
      i % (2 * protocols.length) === protocols.indexOf(driver) ||
      (driver === "rest http/1.1" && name.startsWith("flow-")),
  );
}

test("there are cases for what clients rely on, each with a name of its own", () => {
  const names = readCases().map(({ name }) => name);
  expect(names.length).toBeGreaterThanOrEqual(250);
  expect(names.filter((name, i) => names.indexOf(name) !== i)).toEqual([]);
});

// Some cases wait in real time, so three groups of drivers run side by side. Each needs its own server, because cases
// move its clock and break its network.
const groups = [
  { group: "TypeScript", drivers: ["typescript"] },
  { group: "Go and the protocols", drivers: ["go", ...protocols] },
  { group: "Python", drivers: ["python"] },
];
const setups = scaled([1], [1, 4]).flatMap((shards) => groups.map((group) => ({ ...group, shards })));

describe.concurrent.each(setups)("$group, shards: $shards", ({ drivers, shards }) => {
  let bed: Bed;
  beforeAll(async () => {
    bed = await Bed.start({ nodes: 1, shards });
  });
  afterAll(() => bed?.close());

  test.each(drivers)("%s passes its cases", { concurrent: false, timeout: 1_200_000 }, async (driver) => {
    const { passed, wrong } = await playCases(bed, driver, casesFor(driver));
    expect(wrong).toEqual([]);
    expect(passed).toBeGreaterThan(0);
  });

  const overHttp1 = proving && shards === 1 ? drivers.filter((driver) => !protocols.includes(driver)) : [];
  test.each(overHttp1)(
    "%s passes its cases over HTTP/1.1",
    { concurrent: false, timeout: 1_200_000 },
    async (driver) => {
      const { passed, wrong } = await playCases(bed, driver, cases, { http1: true });
      expect(wrong).toEqual([]);
      expect(passed).toBeGreaterThan(0);
    },
  );

  // The first test has shown that the same case passes without the bug.
  const ownPlants = Object.entries(plants).filter(([, { sdk }]) => drivers.includes(sdk));
  test.each(ownPlants)("a case fails when its SDK has the bug %s", { concurrent: false }, async (_, plant) => {
    const noticing = cases.filter(({ name }) => name === plant.noticedBy);
    const { wrong } = await playCases(bed, plant.sdk, noticing, { plant });
    expect(wrong).toEqual([{ name: plant.noticedBy, why: expect.stringMatching(plant.why) }]);
  });
});

test("a bug is not planted in code that has changed", () => {
  const plant = { ...plants["new-request-id"], right: "a line that is gone" };
  expect(() => writePatch(plant)).toThrow(/cannot be planted: sdks\/go\/.*frames.go has .* 0 times/);
  expect(() => writePatch({ ...plant, right: "err" })).toThrow(/cannot be planted: .* \d\d+ times/);
});
