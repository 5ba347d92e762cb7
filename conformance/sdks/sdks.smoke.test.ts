// Shows that the whole product works: each SDK plays a sample of the cases against three real server processes, and
// then keeps working while the leader is killed. The system tests and the proofs play the other cases.
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { Bed } from "./bed.js";
import { hasStep, isAboutDeployment, needsCluster, readCases } from "./case.js";
import { playCases } from "./suite.js";

const cases = readCases().filter((one) => !isAboutDeployment(one) && one.tags.every((tag) => tag === "sdk"));
const ordinary = cases.filter((one) => !needsCluster(one));
const firstOfEachFile = [...Map.groupBy(ordinary, ({ name }) => name.split(":")[0]).values()].map(([first]) => first);
const failover = cases.find((one) => hasStep(one, "killLeader") && hasStep(one, "work"))!;

let bed: Bed;
beforeAll(async () => {
  bed = await Bed.start({ nodes: 3, shards: 1 });
});
afterAll(() => bed?.close());

const sdks = ["typescript", "go", "python"];

describe.each(sdks)("the SDK for %s on three nodes", (sdk) => {
  test("passes the first case of every third feature", async () => {
    const sample = firstOfEachFile.filter((_, index) => sdks[index % sdks.length] === sdk);
    expect(sample.length).toBeGreaterThan(4);
    expect(await playCases(bed, sdk, sample)).toMatchObject({ wrong: [], passed: sample.length });
  });

  test("runs each job once although the leader is killed", async () => {
    expect(await playCases(bed, sdk, [failover])).toMatchObject({ wrong: [], passed: 1 });
  });
});
