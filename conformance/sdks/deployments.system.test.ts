// Plays the cases that start real proxies or driver processes of their own. A proof plays all of them with every SDK.
// An ordinary run plays a sample, and leaves out the cases that wait for a minute.
import { describe, expect, test } from "vitest";
import { scaled } from "../../tools/scale.js";
import { readPage } from "../docs/pages.js";
import { Bed } from "./bed.js";
import { type Case, isAboutDeployment, needsCluster, readCases } from "./case.js";
import { haproxySite, nginxSite, type ProxyOptions } from "./real-proxies.js";
import { node20Driver, playCases, sdkNames } from "./suite.js";

const cases = readCases().filter(isAboutDeployment);
const sdks = sdkNames();

/**
 * Every SDK plays one row of each case about signals and processes, and works behind one proxy. The SDKs take turns with
 * the other cases, of which one row is played.
 */
function sampleFor(sdk: string): Case[] {
  const turn = sdks.indexOf(sdk);
  const quick = cases.filter(({ tags }) => !tags.includes("slow"));
  const isForAll = ({ name }: Case) => /^(processes:|proxies: a producer and a worker work)/.test(name);
  const isOwnRow = ({ row, rows }: Case) => row === Math.round((turn * (rows - 1)) / (sdks.length - 1));
  const others = quick.filter((one) => !isForAll(one) && !needsCluster(one) && one.row === 0);
  return [...quick.filter(isForAll).filter(isOwnRow), ...others.filter((_, i) => i % sdks.length === turn)];
}

test("docs/guides/proxies.md shows only configurations that a case runs", () => {
  const page = readPage("docs/guides/proxies.md").text;
  const shown = [...page.matchAll(/^```(?:nginx|haproxy)\n(.*?)\n```$/gms)].map(([, block]) => block);
  const example = { servers: ["10.0.0.1:8080", "10.0.0.2:8080", "10.0.0.3:8080"], certificates: "/etc/ssl/corvo" };
  const tested = cases
    .flatMap(({ given }) => (given.proxy ? [given.proxy as unknown as ProxyOptions] : []))
    .map((options) =>
      options.program === "nginx"
        ? nginxSite(options, { ...example, listen: options.tls ? "443" : "80" })
        : haproxySite(options, { ...example, listen: ":8080" }),
    );
  expect(shown).toHaveLength(3);
  for (const block of shown) expect(tested).toContain(block);
});

describe.concurrent.each(scaled(sdks, [...sdks, node20Driver]))("%s", (driver) => {
  test("passes the cases about proxies, networks and processes", { timeout: 1_800_000 }, async () => {
    const bed = await Bed.start({ nodes: 1, shards: 1 });
    try {
      const { passed, wrong } = await playCases(bed, driver, scaled(sampleFor(driver), cases));
      expect(wrong).toEqual([]);
      expect(passed).toBeGreaterThan(0);
    } finally {
      await bed.close();
    }
  });
});
