import { beforeAll, expect, test } from "vitest";
import { bytes, type Machine, text } from "../../test/support/cluster.js";
import { coreModule } from "../../test/support/core.js";
import { PeerCluster } from "../../test/support/peer-cluster.js";

beforeAll(async () => {
  await coreModule();
}, 120_000);

const ids = [1, 2, 3];
// Another seed: CORVO_SEED=7 CORVO_SECONDS=600 npx vitest run packages/raft/src/peers/faults.test.ts
const seconds = Number(process.env.CORVO_SECONDS ?? 40);
const seeds = process.env.CORVO_SEED ? [Number(process.env.CORVO_SEED)] : [1, 2, 3, 4, 5, 6];

/** Leaders that were elected in all runs. */
let elections = 0;

/** Fails when two members lead in one term, or when an index is delivered with two contents. */
function watchSafety(cluster: PeerCluster): { delivered: Map<number, string>; terms: Map<number, number> } {
  const delivered = new Map<number, string>();
  const terms = new Map<number, number>();
  cluster.onRole = ({ id }, role, term) => {
    if (role !== "leader") return;
    if ((terms.get(term) ?? id) !== id) throw new Error(`${terms.get(term)} and ${id} lead in term ${term}`);
    terms.set(term, id);
  };
  cluster.onCommitted = (_, entries) => {
    for (const { index, term, data } of entries) {
      const content = `${term}/${text(data)}`;
      if ((delivered.get(index) ?? content) !== content) throw new Error(`index ${index} was delivered twice`);
      delivered.set(index, content);
    }
  };
  return { delivered, terms };
}

/** Breaks one thing after the other, and ends a process now and then, which starts again later. */
function breakThings(cluster: PeerCluster, until: { healed: boolean }): void {
  const { random, links, clock } = cluster;
  const restart = async (machine: Machine) => {
    if (cluster.processes.size < ids.length) return;
    await cluster.end(machine, random.pick(["kill", "power", "stop"]));
    clock.after(random.below(4000), () => cluster.run(machine));
  };
  const next = () => {
    if (until.healed) return;
    clock.after(200 + random.below(2500), next);
    const [a, b] = [random.pick(ids), random.pick(ids)];
    const kind = random.below(6);
    if (kind === 0) restart(cluster.machine(a));
    else if (kind === 1) links.reset(`n${a}`, `n${b}`);
    else if (kind === 2) links.cut(`n${a}`, `n${b}`);
    else if (kind === 3) links.isolate(`n${a}`);
    else links.heal();
  };
  next();
}

test.each(seeds)("faults lose nothing, and afterwards all goes on (CORVO_SEED=%i)", async (seed) => {
  const cluster = await PeerCluster.startedOverLinks(ids, seed);
  const { clock, random, machines } = cluster;
  cluster.links.delayMsMax = 10;
  const { delivered, terms } = watchSafety(cluster);
  const until = { healed: false };
  let proposed = 0;
  const propose = () => {
    if (!until.healed) clock.after(10 + random.below(50), propose);
    for (const { node, isLeader } of machines) if (isLeader) node?.propose(bytes(`v${++proposed}`));
  };
  propose();
  breakThings(cluster, until);
  await clock.advance(1000 * seconds);

  until.healed = true;
  cluster.links.heal();
  await clock.advance(5000);
  const leader = await cluster.leader();
  expect(leader.node?.propose(bytes("last"))).toBeDefined();
  await clock.until(() => machines.every(({ state }) => state.at(-1) === "last"), 5000);
  for (const { state, fatal } of machines) expect([state, fatal]).toEqual([leader.state, undefined]);
  const values = [...delivered.entries()].sort(([a], [b]) => a - b).map(([, content]) => content.split("/")[1]);
  expect(leader.state).toEqual(values.filter((value) => value !== ""));
  elections += terms.size;
  if (process.env.CORVO_SEED === undefined) expect(leader.state.length).toBeGreaterThan(proposed / 4);
});

test.runIf(seeds.length > 1)("the faults did happen: leaders changed in most runs", () => {
  expect(elections).toBeGreaterThan(seeds.length * 2);
});
