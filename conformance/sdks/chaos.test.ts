import { beforeEach, expect, test } from "vitest";
import { cleanUpFromHere, cleanUps } from "../../server/test/clean-up.js";
import { serveInRealTime } from "../../server/test/harness.js";
import { proofSeconds, proving } from "../../tools/scale.js";
import { documented, leaderOf, nodesOf, voting } from "../test/cluster/nodes.js";
import { accountTable, Busy } from "./busy.js";
import { busyBugs } from "./busy-bugs.js";
import { FaultyProxy } from "./proxy.js";
import { killLeaders, storm } from "./storm.js";
import { sdkNames } from "./suite.js";

async function startBusy(...args: Parameters<typeof Busy.start>): Promise<Busy> {
  const busy = await Busy.start(...args);
  cleanUps.push(() => busy.close());
  return busy;
}

beforeEach(cleanUpFromHere);

test("three nodes, leaders killed, a failing network: each SDK does each job once", async () => {
  const nodes = await nodesOf(documented);
  const nets = await Promise.all(nodes.map((node) => FaultyProxy.listen(() => node.port)));
  cleanUps.push(...nets.map((net) => () => net.close()));
  // Streams go to the address that the leader advertises, so it must be that of its proxy.
  for (const [i, node] of nodes.entries()) node.command += ` --advertise ${nets[i].url}`;
  await nodes[0].start();
  await Promise.all(nodes.slice(1).map((node) => node.start()));
  await voting(nodes);
  const urls = nets.map(({ url }) => url).join(",");
  const all = await Promise.all(sdkNames().map((sdk) => startBusy(sdk, urls)));

  const countCuts = () => nets.reduce((sum, net) => sum + net.cuts, 0);
  const over = new AbortController();
  const killUntilDone = async (): Promise<number> => {
    const killed = await killLeaders(nodes, proofSeconds);
    await expect.poll(countCuts).toBeGreaterThan(0);
    return killed;
  };
  const [killed] = await Promise.all([
    killUntilDone().finally(() => over.abort()),
    storm(nets, over.signal),
    ...all.map((busy) => busy.addUntil(over.signal)),
  ]);

  const { rest } = await leaderOf(nodes);
  const accounts = await Promise.all(all.map((busy) => busy.account(rest)));
  if (proving)
    console.log(`${accountTable(accounts)}\n${killed} leaders killed, ${countCuts()} connections cut or deaf`);
  const wrong = accounts.flatMap(({ sdk, wrong }) => wrong.slice(0, 50).map((line) => `${sdk}: ${line}`));
  expect(wrong.length, wrong.join("\n")).toBe(0);
  const advertised = (await rest.get("cluster/status")).json.nodes.map(
    (node: { client_url: string }) => node.client_url,
  );
  expect(advertised.sort()).toEqual(nets.map(({ url }) => url).sort());
  expect(accounts.map(({ jobs }) => jobs)).not.toContain(0);
  await Promise.all(all.map((busy) => busy.stop()));
});

const bugs = busyBugs.map((bug, i) => ({ ...bug, sdk: sdkNames()[i % sdkNames().length] }));

test.each(bugs)("the account shows that the SDK for $sdk $what", async ({ sdk, shown, stuckJobs, ...bug }) => {
  const server = await serveInRealTime();
  const busy = await startBusy(sdk, server.url, bug);
  await busy.addTenJobs();
  const { wrong } = await busy.account(server.rest, stuckJobs);
  expect(wrong).toContainEqual(expect.stringMatching(shown));
});
