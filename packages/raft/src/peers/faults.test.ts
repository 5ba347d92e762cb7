import { beforeAll, expect, test } from "vitest";
import { requestedSeed, scaled, seeds } from "../../../../tools/scale.js";
import { bytes, type Machine, text } from "../../test/support/cluster.js";
import { coreModule } from "../../test/support/core.js";
import { PeerCluster } from "../../test/support/peer-cluster.js";

beforeAll(async () => {
  await coreModule();
});

const ids = [1, 2, 3];
const seconds = 40;
const fixedSeeds = scaled([1, 2], [1, 2, 3, 4, 5, 6]);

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

/** Runs one schedule of faults, heals them and checks the result. Returns the number of elections. */
async function runFaults(seed: number): Promise<number> {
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
  if (fixedSeeds.includes(seed)) expect(leader.state.length).toBeGreaterThan(proposed / 4);
  return terms.size;
}

test("broken connections and restarts lose nothing, and the cluster works afterwards", async () => {
  const elections: number[] = [];
  for (const seed of seeds(fixedSeeds))
    elections.push(
      await runFaults(seed).catch((cause) => {
        throw new Error(`To reproduce this: CORVO_SEED=${seed} npx vitest run packages/raft/src/peers/faults.test.ts`, {
          cause,
        });
      }),
    );
  // If leaders did not change, the runs prove nothing.
  if (requestedSeed === undefined)
    expect(elections.reduce((sum, count) => sum + count)).toBeGreaterThan(2 * elections.length);
});
