import { expect, test } from "vitest";
import { cleanUpFromHere, cleanUps } from "../../../server/test/clean-up.js";
import { proofSeconds, seeds } from "../../../tools/scale.js";
import { generator } from "../kill/random.js";
import { Caller } from "./caller.js";
import { type Cause, Effects } from "./effects.js";
import { queueCounts, shardCount, Workflow, workers, workOnce } from "./effects-load.js";
import { availableFaults, type Fault, strike } from "./faults.js";
import { canMakeMachines } from "./machines.js";
import { type ClusterNode, leaderOf, settled, until } from "./nodes.js";
import { Pace } from "./pace.js";
import { healed, healMsMax, inTime, shuffled, threeNodes } from "./under-faults.js";

const hasMachines = await canMakeMachines();
/** The proof runs beside other work. Only a cluster that is stuck takes so long. */
const stepMsMax = 5 * healMsMax;
/** A shard that has just moved stays for a time, so a fault does not wait longer for the leaders to spread. */
const spreadMsMax = 5000;
/** Even the shortest proof has this many faults, so that every kind of effect occurs. */
const faultsMin = 2;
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
      if (struck >= faultsMin && performance.now() > endMs) break;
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

function summary(struck: number, causes: readonly Cause[]): string {
  const effects = causes.filter((cause) => cause !== "added");
  const each = [...new Set(effects)].sort().map((cause) => `${cause} ${effects.filter((one) => one === cause).length}`);
  return `${struck} faults, ${causes.length} jobs, ${effects.length} effects (${each.join(", ")}): none lost or doubled`;
}

test("effects between four shards on three nodes happen once and in order under faults", async () => {
  const endMs = performance.now() + proofSeconds * 1000;
  let struck = 0;
  let causes: Cause[] = [];
  // With seed 3005, a callback was once neither live nor completed. The load and the checks have changed since.
  for (const seed of seeds([3005])) {
    const again = `CORVO_SEED=${seed} CORVO_PROVE_SECONDS=3600 npx vitest run conformance/test/cluster/shard-faults`;
    const effects = new Effects();
    const cleanUp = cleanUpFromHere(); // The disks of the machines take memory.
    struck += await tormented(shuffled(availableFaults(hasMachines), seed), seed, endMs, effects).finally(cleanUp);
    expect(effects.faults.slice(0, 20), again).toEqual([]);
    causes = causes.concat(effects.causes);
    if (performance.now() >= endMs) break; // The fixed seed counts towards the time, too.
  }
  console.log(summary(struck, causes));
  expect(new Set(causes).size).toBe(7);
});
