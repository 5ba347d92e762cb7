// Every node of a cluster has its own copy of each large payload, so neither a new leader nor a damaged file costs a job.
import { beforeEach, expect, test } from "vitest";
import { cleanUpFromHere } from "../../../server/test/clean-up.js";
import { damageArchive, findInArchive } from "../../../server/test/damage-archive.js";
import { dataDirOf } from "./faults.js";
import {
  type ClusterNode,
  documentedWithoutSearch,
  hasIntactArchive,
  leaderOf,
  settled,
  threeVoters,
  until,
  voting,
} from "./nodes.js";

beforeEach(cleanUpFromHere);

const payloadOf = (n: number): string => `job ${n};`.repeat(20_000);

/** Fetches and completes jobs through a node, until it has had this many. Returns their payloads and attempts by ID. */
async function work({ rest }: ClusterNode, count: number): Promise<Record<string, unknown>> {
  const jobs: Record<string, unknown> = {};
  await until(async () => {
    const { status, json } = await rest.post("fetch", { queues: ["q"], timeout: 30 });
    if (status !== 200) return false;
    jobs[json.job_id] = [json.payload, json.attempt];
    await until(async () => (await rest.post(`ack/${json.job_id}`, { request_id: json.job_id })).status === 200);
    return Object.keys(jobs).length === count;
  });
  return jobs;
}

test("a leader with a damaged payload gets it from another node, and no job loses an attempt", async () => {
  const nodes = await threeVoters(undefined, documentedWithoutSearch);
  // The first scrub could otherwise repair the payload before the fetch meets it.
  for (const node of nodes) await until(async () => hasIntactArchive(await node.status()));
  const damaged = await leaderOf(nodes);
  const other = nodes.find((node) => node !== damaged)!;
  const expected: Record<string, unknown> = {};
  const add = async (n: number, queue = "q"): Promise<string> =>
    damaged.rest.add(queue, { payload: payloadOf(n), max_retries: 1 });
  const kept = await add(0, "kept");
  expected[await add(1)] = [payloadOf(1), 1];
  await until(async () => findInArchive(dataDirOf(damaged), payloadOf(1)) !== undefined);
  for (const n of [0, 1]) damageArchive(dataDirOf(damaged), payloadOf(n));

  expect((await damaged.rest.post("fetch", { queues: ["q"] })).status).toBe(204);
  expect(await work(other, 1)).toEqual(expected);
  await damaged.process.line(/repaired damage in the archive/);
  await voting(nodes);
  await settled(nodes);
  await until(async () => findInArchive(dataDirOf(damaged), payloadOf(0)) !== undefined);

  // The next leader serves a backlog from its own files.
  const leader = await leaderOf(nodes);
  await leader.kill();
  const survivors = nodes.filter((node) => node !== leader);
  expect(await (await leaderOf(survivors)).rest.take("kept")).toMatchObject({ job_id: kept, payload: payloadOf(0) });
});
