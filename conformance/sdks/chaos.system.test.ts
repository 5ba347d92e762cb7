// The SDKs add and do jobs side by side, directly and through real proxies, while nodes, networks, proxies, worker
// processes and handlers fail. An ordinary run uses only the TypeScript SDK, and a proof uses all. For half an hour of this:
//   CORVO_PROVE_SECONDS=1800 npx vitest run conformance/sdks/chaos -t "three nodes" --disableConsoleIntercept
import { beforeEach, expect, test } from "vitest";
import { cleanUpFromHere, cleanUps } from "../../server/test/clean-up.js";
import { serveInRealTime } from "../../server/test/harness.js";
import { proofSeconds, proving, scaled } from "../../tools/scale.js";
import { documented, leaderOf, nodesOf, voting } from "../test/cluster/nodes.js";
import { accountTable, Busy } from "./busy.js";
import { busyBugs } from "./busy-bugs.js";
import { FaultyProxy } from "./proxy.js";
import { type ProxyOptions, RealProxy } from "./real-proxies.js";
import { aligned } from "./report.js";
import { Storm } from "./storm.js";
import { sdkNames } from "./suite.js";

const proxyOptions: readonly ProxyOptions[] = [
  { program: "nginx", http2: true, http2Upstream: true },
  { program: "nginx" },
  { program: "haproxy", http2Upstream: true },
];

async function startBusy(...args: Parameters<typeof Busy.start>): Promise<Busy> {
  const busy = await Busy.start(...args);
  cleanUps.push(() => busy.close());
  return busy;
}

beforeEach(cleanUpFromHere);

test("three nodes in a storm: no SDK loses a job, adds one twice or completes one twice", async () => {
  const nodes = await nodesOf(documented);
  const nets = await Promise.all(nodes.map((node) => FaultyProxy.listen(() => node.port)));
  cleanUps.push(...nets.map((net) => () => net.close()));
  // Streams go to the address that the leader advertises, so it must be that of its proxy.
  // Without a key, the server would reject requests that nginx has forwarded.
  for (const [i, node] of nodes.entries()) node.command += ` --advertise ${nets[i].url} --insecure-open`;
  await nodes[0].start();
  await Promise.all(nodes.slice(1).map((node) => node.start()));
  await voting(nodes);
  const proxies: RealProxy[] = [];
  for (const options of scaled(proxyOptions.slice(0, 1), proxyOptions)) {
    const proxy = await RealProxy.start(
      options,
      nets.map(({ port }) => `127.0.0.1:${port}`),
    );
    cleanUps.push(() => proxy.close());
    proxies.push(proxy);
  }
  const routes = [
    { url: nets.map(({ url }) => url).join(",") },
    ...proxies.map(({ url }) => ({ url, followLeader: false })),
  ];
  const all = await Promise.all(scaled(["typescript"], sdkNames()).map((sdk) => startBusy(sdk, routes)));

  const storm = new Storm(proofSeconds);
  const calm = new AbortController();
  const faults = [storm.hitNodes(nodes, nets), storm.hitProxies(proxies), ...all.map((busy) => storm.hitWorkers(busy))];
  await Promise.all([
    Promise.all(faults).finally(() => calm.abort()),
    ...all.map((busy) => busy.addUntil(calm.signal)),
  ]);

  const { rest } = await leaderOf(nodes);
  const accounts = await Promise.all(all.map((busy) => busy.account(rest)));
  const cuts = nets.reduce((sum, net) => sum + net.cuts, 0);
  if (proving)
    console.log(`${accountTable(accounts)}\n${aligned([...storm.counts, ["connections cut or answers lost", cuts]])}`);
  const wrong = accounts.flatMap(({ sdk, wrong }) => wrong.slice(0, 50).map((line) => `${sdk}: ${line}`));
  expect(wrong.length, wrong.join("\n")).toBe(0);
  const advertised = (await rest.get("cluster/status")).json.nodes.map(
    (node: { client_url: string }) => node.client_url,
  );
  expect(advertised.sort()).toEqual(nets.map(({ url }) => url).sort());
  expect(accounts.map(({ jobs }) => jobs)).not.toContain(0);
  expect(cuts).toBeGreaterThan(0);
});

const bugs = busyBugs.map((bug, i) => ({ ...bug, sdk: sdkNames()[i % sdkNames().length] }));

test.each(bugs)("the account shows that the SDK for $sdk $what", async ({ sdk, shown, stuckJobs, ...bug }) => {
  const server = await serveInRealTime();
  const busy = await startBusy(sdk, [{ url: server.url }], bug);
  await busy.addList();
  const { wrong } = await busy.account(server.rest, stuckJobs);
  expect(wrong).toContainEqual(expect.stringMatching(shown));
});
