import { expect, test } from "vitest";
import { cleanUps } from "../../server/test/clean-up.js";
import { temporaryDirectory } from "../../server/test/harness.js";
import { startProcess } from "../../server/test/process.js";
import { Rest } from "../../server/test/rest.js";
import { documented, leaderOf, nodesOf, voting } from "../test/cluster/nodes.js";
import { accountTable, Busy } from "./busy.js";
import { busyBugs } from "./busy-bugs.js";
import { FaultyProxy } from "./proxy.js";
import { killLeaders, storm } from "./storm.js";
import { sdkNames } from "./suite.js";

const seconds = Number(process.env.CORVO_SDK_SECONDS ?? 5);

async function startBusy(...args: Parameters<typeof Busy.start>): Promise<Busy> {
  const busy = await Busy.start(...args);
  cleanUps.push(() => busy.close());
  return busy;
}

test(`three nodes, leaders killed, a failing network: each SDK does each job once (${seconds} s)`, {
  timeout: 600_000 + seconds * 2000,
}, async () => {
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

  const over = AbortSignal.timeout(seconds * 1000);
  const [killed] = await Promise.all([
    killLeaders(nodes, over),
    storm(nets, over),
    ...all.map((busy) => busy.add(over)),
  ]);

  const { rest } = await leaderOf(nodes);
  const accounts = await Promise.all(all.map((busy) => busy.account(rest, 60_000)));
  const cuts = nets.reduce((sum, net) => sum + net.cuts, 0);
  console.log(`${accountTable(accounts)}\n${killed} leaders killed, ${cuts} connections cut or deaf`);
  const wrong = accounts.flatMap(({ sdk, wrong }) => wrong.slice(0, 50).map((line) => `${sdk}: ${line}`));
  expect(wrong.length, wrong.join("\n")).toBe(0);
  const advertised = (await rest.get("cluster/status")).json.nodes.map(
    (node: { client_url: string }) => node.client_url,
  );
  expect(advertised.sort()).toEqual(nets.map(({ url }) => url).sort());
  expect([killed, cuts, ...accounts.map(({ jobs }) => jobs)]).not.toContain(0);
  await Promise.all(all.map((busy) => busy.stop()));
});

const bugs = busyBugs.map((bug, i) => ({ ...bug, sdk: sdkNames()[i % sdkNames().length] }));

test.each(bugs)(
  "the account shows that the SDK for $sdk $what",
  { timeout: 300_000 },
  async ({ sdk, shown, leavesOpen, ...bug }) => {
    const server = await startProcess(temporaryDirectory());
    const rest = new Rest(server.port);
    cleanUps.push(() => rest.close());
    const busy = await startBusy(sdk, server.url, bug);
    await busy.add(AbortSignal.timeout(500));
    const { wrong } = await busy.account(rest, leavesOpen ? 4000 : 60_000);
    expect(wrong).toContainEqual(expect.stringMatching(shown));
  },
);
