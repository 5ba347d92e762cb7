import { expect, test } from "vitest";
import { cleanUps } from "../../server/test/clean-up.js";
import { temporaryDirectory } from "../../server/test/harness.js";
import { startProcess } from "../../server/test/process.js";
import { Rest } from "../../server/test/rest.js";
import { leaderOf, threeVoters } from "../test/cluster/nodes.js";
import { accountTable, Busy } from "./busy.js";
import { busyBugs } from "./plants.js";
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
  const nodes = await threeVoters();
  const nets = await Promise.all(nodes.map((node) => FaultyProxy.listen(() => node.port)));
  cleanUps.push(...nets.map((net) => () => net.close()));
  const urls = nets.map(({ port }) => `http://127.0.0.1:${port}`).join(",");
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
  expect(accounts.filter(({ wrong }) => wrong.length > 0)).toEqual([]);
  expect([killed, cuts, ...accounts.map(({ jobs }) => jobs)]).not.toContain(0);
  await Promise.all(all.map((busy) => busy.stop()));
});

const bugs = busyBugs.map((bug, i) => ({ ...bug, sdk: sdkNames()[i % sdkNames().length] }));

test.each(bugs)(
  "the account shows that the SDK for $sdk $what",
  { timeout: 300_000 },
  async ({ sdk, shown, ...bug }) => {
    const server = await startProcess(temporaryDirectory());
    const rest = new Rest(server.port);
    cleanUps.push(() => rest.close());
    const busy = await startBusy(sdk, server.url, bug);
    await busy.add(AbortSignal.timeout(500));
    const { wrong } = await busy.account(rest, 3000);
    expect(wrong).toContainEqual(expect.stringMatching(shown));
  },
);
