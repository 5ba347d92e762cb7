// Three real nodes serve clients while faults strike them one after another. `npm test` uses a few faults, and
// `npm run prove -- faults` uses all kinds, on one new pair of clusters after another, until its time is up.
import { type CorvoClient, connect } from "@corvo/sdk";
import { beforeEach, expect, test } from "vitest";
import { cleanUpFromHere, cleanUps } from "../../../server/test/clean-up.js";
import { proofSeconds, proving, scaled, seedOr, seeds } from "../../../tools/scale.js";
import { History } from "../kill/history.js";
import { examine, load, workSome } from "../kill/load.js";
import { generator } from "../kill/random.js";
import { availableFaults, type Fault, strike } from "./faults.js";
import { canMakeMachines } from "./machines.js";
import { type ClusterNode, settled, until } from "./nodes.js";
import { Pace } from "./pace.js";
import { healed, inTime, shuffled, strikeMsMax, threeNodes } from "./under-faults.js";

beforeEach(cleanUpFromHere);

const proofEndMs = performance.now() + proofSeconds * 1000;
const hasMachines = await canMakeMachines();
/** With four shards, each of these queues is in a different one. */
const queues = ["kill.q", "kill.r", "kill.s", "kill.t"];

/** Resolves when the cluster has acknowledged this many more jobs. */
async function served(history: History, jobs: number): Promise<void> {
  const wanted = history.jobs.size + jobs;
  await until(async () => history.jobs.size >= wanted || history.faults.length > 0);
}

/** Says what the clients wait for and what the nodes report, which tells a stuck cluster from stuck clients. */
async function describeStall(nodes: readonly ClusterNode[], history: History): Promise<string> {
  const reports = await Promise.all(
    nodes.map(async (node) => {
      const queues = await fetch(`${node.url}/api/v1/queues`, { signal: AbortSignal.timeout(10_000) }).then(
        (response) => response.text(),
        String,
      );
      return `${node.url}: ${JSON.stringify(await node.status())} ${queues}`;
    }),
  );
  const clients = `${history.open.size} jobs are unfinished, and ${history.unknown.size} enqueues have no response.`;
  return ["The cluster acknowledges no new jobs.", clients, ...reports].join("\n");
}

/** Completes the remaining jobs. */
async function drained(client: CorvoClient, history: History): Promise<void> {
  await until(async () => {
    const found = (await client.queues()).filter(({ name }) => history.queues.includes(name));
    if (found.every(({ completed, enqueued }) => completed === enqueued)) return true;
    await workSome(client, history, () => 0.99);
    return history.faults.length > 0;
  });
}

interface Outcome {
  /** The faults that struck, in order. */
  struck: Fault[];
  /** The number of jobs that the cluster acknowledged. */
  jobs: number;
  /** The invariants of `History` that were broken. */
  violations: string[];
}

/** Runs a new cluster under load through the faults of `plan`, and checks every job. No fault begins after `endMs`. */
async function runCluster(
  plan: readonly Fault[],
  seed: number,
  { shards = 1, endMs = Number.POSITIVE_INFINITY } = {},
): Promise<Outcome> {
  const random = generator(seed);
  const nodes = await threeNodes(hasMachines, shards);
  const urls = nodes.map(({ url }) => url);
  const clients = urls.map((_, i) => connect({ url: [...urls.slice(i), ...urls.slice(0, i)] }));
  const history = new History(queues.slice(0, shards));
  let stop = () => {};
  const stopped = new Promise<void>((resolve) => {
    stop = resolve;
  });
  cleanUps.push(stop, ...clients.map((client) => () => client.close()));
  const pace = new Pace(generator(seed));
  const loads = Promise.all(clients.map((client) => load(client, history, generator(seed), stopped, pace)));
  const struck: Fault[] = [];
  for (const fault of plan) {
    pace.full();
    await inTime("jobs are added", nodes, served(history, 10 + random() * 20)).catch(async (cause) => {
      throw new Error(await describeStall(nodes, history), { cause });
    });
    const what = await inTime(fault, nodes, strike(fault, nodes, random, history, pace), strikeMsMax);
    pace.slowSoon();
    const overMs = performance.now();
    await inTime(what, nodes, healed(nodes));
    struck.push(fault);
    const healMs = Math.round(performance.now() - overMs);
    if (proving) console.log(`cluster ${seed}, fault ${struck.length}: ${what}; healed after ${healMs} ms`);
    if (history.faults.length > 0 || performance.now() > endMs) break;
  }
  stop();
  pace.full();
  await inTime("the load ends", nodes, loads);
  await inTime("all jobs are there", nodes, examine(clients[0], history));
  if (history.faults.length === 0) {
    await inTime("all work ends", nodes, drained(clients[1], history));
    await inTime("all jobs are completed", nodes, examine(clients[2], history));
    await inTime("equal states", nodes, settled(nodes));
  }
  for (const node of nodes) await node.kill();
  return { struck, jobs: history.jobs.size, violations: history.faults };
}

test.skipIf(proving)("no acknowledged job is lost or doubled by a kill, a partition and a power cut", async () => {
  const { violations } = await runCluster(["killed", hasMachines ? "isolated" : "paused", "powerCut"], seedOr(2026));
  expect(violations).toEqual([]);
});

test("no acknowledged job is lost or doubled when a node with four shards is killed", async () => {
  const plan = scaled<Fault[]>(["killed"], ["killed", "killed", "powerCut"]);
  const { violations } = await runCluster(plan, seedOr(2026), { shards: 4 });
  expect(violations).toEqual([]);
});

// In `npm test`, kill.test.ts plants the same loss on a single node.
test.runIf(proving)("the checks notice lost jobs when all nodes get an old copy of their data", async () => {
  const { violations } = await runCluster(["rolledBack"], seedOr(2026));
  expect(violations).toContainEqual(expect.stringMatching(/^J[1-5]: /));
});

test.runIf(proving)("no acknowledged job is lost or doubled by any kind of fault", async () => {
  const kinds = availableFaults(hasMachines);
  const outcomes: Outcome[] = [];
  for (const seed of seeds([])) {
    const again = `CORVO_SEED=${seed} npm run prove -- faults --seconds 3600`;
    console.log(`To repeat the next two clusters: ${again}`);
    const cleanUp = cleanUpFromHere(); // The disks of the machines take memory.
    // A cluster mostly waits for its fault to end, so two run side by side. Power cuts get a triple share.
    const runs = [2 * seed, 2 * seed + 1].map((clusterSeed) =>
      runCluster(shuffled([...kinds, "powerCut", "powerCut"], clusterSeed), clusterSeed, { endMs: proofEndMs }),
    );
    await Promise.allSettled(runs);
    await cleanUp();
    for (const outcome of await Promise.all(runs)) {
      expect(outcome.violations, again).toEqual([]);
      outcomes.push(outcome);
    }
    if (performance.now() > proofEndMs) break;
  }
  const struck = outcomes.flatMap((outcome) => outcome.struck);
  const jobs = outcomes.reduce((sum, outcome) => sum + outcome.jobs, 0);
  const counts = kinds.map((kind) => `${kind} ${struck.filter((fault) => fault === kind).length}`);
  console.log(`Checked ${struck.length} faults on ${outcomes.length} clusters: ${counts.join(", ")}.`);
  if (!hasMachines) console.log("Networks and disks did not fail, because that needs root and loop devices.");
  console.log(`None of ${jobs} acknowledged jobs was lost or doubled.`);
});
