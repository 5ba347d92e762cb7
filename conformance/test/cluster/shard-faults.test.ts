import { expect, test } from "vitest";
import { cleanUpFromHere, cleanUps } from "../../../server/test/clean-up.js";
import { generator } from "../kill/random.js";
import { Caller } from "./caller.js";
import { type Cause, Effects } from "./effects.js";
import { queueCounts, shardCount, Workflow, workers, workOnce } from "./effects-load.js";
import { type Fault, faultsOf, strike } from "./faults.js";
import { canMakeMachines } from "./machines.js";
import { type ClusterNode, leaderOf, settled, until } from "./nodes.js";
import { Pace } from "./pace.js";
import { healed, healMsMax, inTime, planOf, strikeMsMax, threeNodes } from "./under-faults.js";

const hasMachines = await canMakeMachines();
const proveMs = Number(process.env.CORVO_PROVE_SECONDS ?? 0) * 1000;
const kinds = process.env.CORVO_FAULT_KINDS ?? (proveMs > 0 ? undefined : "killed,powerCut");
const faults = faultsOf(hasMachines, kinds);
const firstSeed = Number(process.env.CORVO_SEED ?? process.env.CORVO_FROM_SEED ?? 20_26);
/** A new cluster, and the next seed, after this many faults: a failure is soon repeated. */
const perCluster = proveMs > 0 ? 2 * faults.length : faults.length;
/** About what the start of a cluster, one fault and the checks take. */
const clusterMsMin = 20_000;
/** The proof runs beside other work. Only a cluster that is stuck takes so long. */
const stepMsMax = 5 * healMsMax;
/** A shard that has just moved stays for a time, so a fault does not wait longer for the leaders to spread. */
const spreadMsMax = 5000;
const producers = 6;
/** No more workflows begin while so many jobs are open. */
const openMax = 60;

/** Clients that run workflows until `stop` is called, and workers. All end when the caller is closed. */
function startLoad(nodes: readonly ClusterNode[], effects: Effects, seed: number) {
  const random = generator(seed ^ 0x10ad);
  const caller = new Caller(nodes, random);
  const pace = new Pace(random);
  let isStopped = false;
  cleanUps.push(() => caller.close());
  const repeat = async (work: () => Promise<void>, isOver = () => false): Promise<void> => {
    try {
      while (!isOver() && effects.faults.length === 0) await work();
    } catch (cause) {
      if (!caller.isClosed) effects.faults.push((cause as Error).message);
    }
  };
  const produce = async (): Promise<void> => {
    const hasRoom = effects.open.size < openMax;
    if (hasRoom) await new Workflow(caller, effects, random).run();
    await pace.pause(!hasRoom);
  };
  const producing = Array.from({ length: producers }, () => repeat(produce, () => isStopped || caller.isClosed));
  for (const worker of workers.keys()) void repeat(() => workOnce(caller, effects, worker));
  const stop = async (): Promise<void> => {
    isStopped = true;
    pace.full();
    await Promise.all(producing);
  };
  return { caller, pace, stop };
}

/** Resolves when more than one node leads shards, so that commands and notes cross the network. */
async function spread(nodes: readonly ClusterNode[]): Promise<void> {
  const untilMs = performance.now() + spreadMsMax;
  await until(async () => {
    const { groups = [] } = (await (await leaderOf(nodes)).status()) ?? {};
    return new Set(groups.map(({ leader_id }) => leader_id)).size > 1 || performance.now() > untilMs;
  }, 400);
}

/** One cluster under these faults, of which none begins after `endMs`. Resolves with the number of faults. */
async function tormented(plan: readonly Fault[], seed: number, endMs: number, effects: Effects): Promise<number> {
  const random = generator(seed);
  const nodes = await threeNodes(hasMachines, shardCount);
  const step = <T>(what: string, work: Promise<T>) => inTime(what, nodes, work, stepMsMax);
  const reached = (holds: () => boolean) => until(async () => holds() || effects.faults.length > 0);
  const { caller, pace, stop } = startLoad(nodes, effects, seed);
  const reader = new Caller(nodes, random);
  cleanUps.push(() => reader.close());
  let struck = 0;
  try {
    for (pace.slowSoon(); struck < plan.length && effects.faults.length === 0; ) {
      await step("leaders spread", spread(nodes));
      pace.full();
      const wanted = effects.jobs.size + 20 + random() * 40;
      await step(
        "jobs are added",
        reached(() => effects.jobs.size >= wanted),
      );
      const what = await step(plan[struck], strike(plan[struck], nodes, random, effects, pace));
      pace.slowSoon();
      await step(what, healed(nodes));
      console.log(`seed ${seed}, fault ${++struck}: ${what}`);
      if (performance.now() > endMs) break;
    }
    await step("the load ends", stop());
    await step(
      "all work ends",
      reached(() => effects.open.size === 0),
    );
    caller.close();
    await step("equal states", settled(nodes));
  } catch (cause) {
    effects.faults.push((cause as Error).message);
  }
  // After another fault, jobs are open only because the workers have stopped.
  if (effects.faults.every((fault) => /^(all work ends|jobs are added)/.test(fault)))
    effects.finish(await step("queues are read", queueCounts(reader)));
  return struck;
}

function summary(struck: number, causes: readonly Cause[], clusters: number): string {
  const effects = causes.filter((cause) => cause !== "added");
  const each = [...new Set(effects)].sort().map((cause) => `${cause} ${effects.filter((one) => one === cause).length}`);
  const seeds = `seeds ${firstSeed} to ${firstSeed + clusters - 1}`;
  return `${struck} faults, ${causes.length} jobs, ${effects.length} effects (${each.join(", ")}), ${seeds}: none lost or doubled`;
}

test("effects between four shards on three nodes happen once and in order under faults", {
  timeout: proveMs + faults.length * strikeMsMax + 4 * stepMsMax,
}, async () => {
  const endMs = performance.now() + (proveMs || Number.POSITIVE_INFINITY);
  const isOnlyOne = proveMs === 0 || process.env.CORVO_SEED !== undefined;
  let [struck, clusters, causes] = [0, 0, [] as Cause[]];
  do {
    const seed = firstSeed + clusters++;
    const only = `${kinds ? `CORVO_FAULT_KINDS=${kinds} ` : ""}${proveMs > 0 ? "CORVO_PROVE_SECONDS=3600 " : ""}`;
    const again = `again: ${only}CORVO_SEED=${seed} npx vitest run conformance/test/cluster/shard-faults`;
    const effects = new Effects();
    const cleanUp = cleanUpFromHere(); // the disks of machines are memory
    struck += await tormented(planOf(faults, perCluster, seed), seed, endMs - clusterMsMin / 2, effects).finally(
      cleanUp,
    );
    expect(effects.faults.slice(0, 20), again).toEqual([]);
    causes = causes.concat(effects.causes);
  } while (!isOnlyOne && performance.now() + clusterMsMin < endMs);
  console.log(summary(struck, causes, clusters));
  expect(new Set(causes).size).toBe(7);
});
