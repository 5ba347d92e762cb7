import { type CorvoClient, connect } from "@corvo/sdk";
import { beforeEach, expect, test } from "vitest";
import { cleanUpFromHere } from "../../../server/test/clean-up.js";
import { History } from "../kill/history.js";
import { examine, load, workSome } from "../kill/load.js";
import { generator } from "../kill/random.js";
import { type Fault, faultsOf, strike } from "./faults.js";
import { canMakeMachines } from "./machines.js";
import { settled, until } from "./nodes.js";
import { Pace } from "./pace.js";
import { healed, healMsMax, inTime, planOf, strikeMsMax, threeNodes } from "./under-faults.js";

beforeEach(cleanUpFromHere);

const hasMachines = await canMakeMachines();
const kinds = process.env.CORVO_FAULT_KINDS;
const faults = faultsOf(hasMachines, kinds);
const seed = Number(process.env.CORVO_SEED ?? 20_26);
const count = Number(process.env.CORVO_FAULTS ?? 10);
/** A new cluster, and the next seed, after this many: a failure is soon repeated. */
const perCluster = 50;
const shardsGiven = Number(process.env.CORVO_SHARDS ?? 1);
/** One in each of four shards. */
const queues = ["kill.q", "kill.r", "kill.s", "kill.t"];

/** Resolves when the cluster has acknowledged so many more jobs. */
async function served(history: History, jobs: number): Promise<void> {
  const wanted = history.jobs.size + jobs;
  await until(async () => history.jobs.size >= wanted || history.faults.length > 0);
}

/** Completes what is left. */
async function drained(client: CorvoClient, history: History): Promise<void> {
  await until(async () => {
    const found = (await client.queues()).filter(({ name }) => history.queues.includes(name));
    if (found.every(({ completed, enqueued }) => completed === enqueued)) return true;
    await workSome(client, history, () => 0.99);
    return history.faults.length > 0;
  });
}

/** Three nodes under load while these things happen. `before`: number of faults before these. Resolves with what the clients know, and what was wrong. */
async function tormented(plan: readonly Fault[], from: number, before = 0, shards = shardsGiven): Promise<History> {
  const random = generator(from);
  const nodes = await threeNodes(hasMachines, shards);
  const urls = nodes.map(({ url }) => url);
  const clients = urls.map((_, i) => connect({ url: [...urls.slice(i), ...urls.slice(0, i)] }));
  const history = new History(queues.slice(0, shards));
  let stop = () => {};
  const stopped = new Promise<void>((resolve) => {
    stop = resolve;
  });
  const pace = new Pace(generator(from));
  const loads = Promise.all(clients.map((client) => load(client, history, generator(from), stopped, pace)));
  for (const [i, fault] of plan.entries()) {
    pace.full();
    await inTime("jobs are added", nodes, served(history, 10 + random() * 20));
    const what = await inTime(fault, nodes, strike(fault, nodes, random, history, pace), strikeMsMax);
    pace.slowSoon();
    const atMs = performance.now();
    await inTime(what, nodes, healed(nodes));
    const healMs = Math.round(performance.now() - atMs);
    console.log(`${before + i + 1} of ${count} (seed ${from}): ${what}; healed after ${healMs} ms`);
    if (history.faults.length > 0) break;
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
  for (const client of clients) client.close();
  for (const node of nodes) await node.kill();
  return history;
}

test(
  `${count} faults of a minority and power cuts of three nodes: every acknowledged job is there once, states are equal, all work ends`,
  async () => {
    let jobs = 0;
    for (let at = 0; at < count; at += perCluster) {
      const from = seed + at / perCluster;
      const length = Math.min(perCluster, count - at);
      const only = `CORVO_SHARDS=${shardsGiven} ${kinds === undefined ? "" : `CORVO_FAULT_KINDS=${kinds} `}`;
      const again = `${only}CORVO_SEED=${from} CORVO_FAULTS=${length} npx vitest run conformance/test/cluster/faults`;
      console.log(`again: ${again}`);
      const cleanUp = cleanUpFromHere(); // the disks of machines are memory
      const history = await tormented(planOf(faults, length, from), from, at);
      await cleanUp();
      expect(history.faults, `again: ${again}`).toEqual([]);
      jobs += history.jobs.size;
      const unanswered = [...history.jobs.values()].filter(({ acks }) => acks === 0).length;
      console.log(`${unanswered} jobs were completed by an acknowledgement that got no response`);
    }
    console.log(`${count} faults, ${jobs} jobs, none lost`);
    expect(jobs).toBeGreaterThan(count * 10);
  },
  Math.max(300_000, count * (strikeMsMax + healMsMax)),
);

test("the leaders of some of four shards are killed: every acknowledged job is there once", async () => {
  const { faults, jobs } = await tormented(["killed", "killed", "powerCut"], seed, 0, 4);
  expect(faults).toEqual([]);
  expect(jobs.size).toBeGreaterThan(40);
}, 600_000);

test("these checks notice when acknowledged jobs are lost: all nodes get an old copy of their data", async () => {
  const { faults } = await tormented(["rolledBack"], seed);
  expect(faults).toContainEqual(expect.stringMatching(/^J[1-5]: /));
}, 300_000);
