// Plays the cases that start real proxies or driver processes of their own, with every SDK. A proof adds the
// cases that wait for a minute.
import { describe, expect, test } from "vitest";
import { scaled } from "../../tools/scale.js";
import { readPage } from "../docs/pages.js";
import { Bed } from "./bed.js";
import { isAboutDeployment, readCases } from "./case.js";
import { haproxySite, nginxSite, type ProxyOptions } from "./real-proxies.js";
import { playCases, sdkNames } from "./suite.js";

const cases = readCases().filter(isAboutDeployment);
const quickCases = cases.filter(({ tags }) => !tags.includes("slow"));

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
  expect(shown).toHaveLength(2);
  for (const block of shown) expect(tested).toContain(block);
});

describe.concurrent.each(sdkNames())("%s", (driver) => {
  test("passes the cases about proxies, networks and processes", { timeout: 1_800_000 }, async () => {
    const bed = await Bed.start({ nodes: 1, shards: 1 });
    try {
      const { passed, wrong } = await playCases(bed, driver, scaled(quickCases, cases));
      expect(wrong).toEqual([]);
      expect(passed).toBeGreaterThan(0);
    } finally {
      await bed.close();
    }
  });
});
