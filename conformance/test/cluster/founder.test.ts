import { randomBytes } from "node:crypto";
import { rmSync } from "node:fs";
import { beforeEach, expect, test, vi } from "vitest";
import { cleanUpFromHere } from "../../../server/test/clean-up.js";
import { dataDirOf } from "./faults.js";
import { documented, leaderOf, nodesOf, settled, until, voting } from "./nodes.js";

beforeEach(cleanUpFromHere);

vi.setConfig({ testTimeout: 120_000 });

test("a founder that is killed when the cluster has formed, and loses its data, joins again with --bootstrap", async () => {
  const key = { CORVO_CLUSTER_KEY: randomBytes(32).toString("hex") };
  const nodes = await nodesOf(documented);
  const [founder, ...others] = nodes;
  await founder.start(key);
  const id = await founder.rest.add("kept");
  await Promise.all(others.map((node) => node.start(key)));
  await voting(nodes);
  await founder.kill();
  const killedMs = performance.now();
  const leader = await leaderOf(others);
  expect(performance.now() - killedMs).toBeLessThan(10_000);

  rmSync(dataDirOf(founder), { recursive: true });
  await founder.start(key);
  expect(founder.process.lines.join("\n")).toContain("joins its former one");
  await voting(nodes);
  await settled(nodes);
  expect((await leader.status())?.nodes).toHaveLength(3);
  expect((await founder.rest.get(`jobs/${id}`)).status).toBe(200);
});

test("a founder without its data and without the key of its cluster founds no other one", async () => {
  const [founder, second] = await nodesOf(documented);
  await founder.start();
  await second.start();
  await until(async () => (await second.status())?.nodes.length === 2);
  await founder.kill();
  rmSync(dataDirOf(founder), { recursive: true });
  await expect(founder.start()).rejects.toThrow(
    /this node has no data. To join that cluster again, use --bootstrap=false/,
  );
});
