// Three real nodes whose archives are all damaged repair each other, and keep their data and their votes.
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { verifyDataDirectory } from "@corvo/storage";
import { beforeEach, expect, test } from "vitest";
import { cleanUpFromHere } from "../../../server/test/clean-up.js";
import {
  breakSector,
  damageArchive,
  findInArchive,
  isInLog,
  withBadSectors,
} from "../../../server/test/damage-archive.js";
import { corvo } from "../kill/aimed.js";
import { dataDirOf } from "./faults.js";
import {
  type ClusterNode,
  documented,
  documentedWithoutSearch,
  hasIntactArchive,
  leaderOf,
  nodesOf,
  settled,
  until,
  voting,
} from "./nodes.js";

beforeEach(cleanUpFromHere);

async function startNodes(commands: readonly string[]): Promise<ClusterNode[]> {
  const nodes = await nodesOf(commands);
  await nodes[0].start(withBadSectors);
  await Promise.all(nodes.slice(1).map((node) => node.start(withBadSectors)));
  await voting(nodes);
  return nodes;
}

/** Sends a request to one node after the other until it succeeds, because nodes restart and a slow machine has elections. */
function post(nodes: readonly ClusterNode[], path: string, body: object) {
  let turn = 0;
  return until(async () => {
    const response = await nodes[turn++ % nodes.length].rest.post(path, body).catch(() => undefined);
    return response !== undefined && response.status < 300 && response.json;
  });
}

/** Adds jobs with these payloads, finishes all but every tenth, and records them in `jobs`. */
async function addJobs(nodes: readonly ClusterNode[], jobs: Map<string, string>, payloads: string[]): Promise<void> {
  const batch = { jobs: payloads.map((payload) => ({ queue: "q", payload })), request_id: `batch-${jobs.size}` };
  const ids: string[] = (await post(nodes, "enqueue/batch", batch)).job_ids;
  await post(nodes, "jobs/bulk", { action: "cancel", job_ids: ids.filter((_, i) => i % 10 !== 9) });
  for (const [i, id] of ids.entries()) jobs.set(id, payloads[i]);
}

/** A backup writes a snapshot, so that a replay of the log cannot be what repairs the records. */
async function writeSnapshots(nodes: readonly ClusterNode[]): Promise<void> {
  await settled(nodes);
  for (const { rest } of nodes) await until(async () => (await rest.get("admin/backup?format=archive")).status === 200);
}

const whenIntact = (node: ClusterNode) => until(async () => hasIntactArchive(await node.status()));

async function expectJobs(nodes: readonly ClusterNode[], jobs: Map<string, string>): Promise<void> {
  for (const ids = [...jobs.keys()]; ids.length > 0;) {
    const some = ids.splice(0, 100);
    const found: { id: string; payload: string }[] = (await post(nodes, "jobs/bulk-get", { job_ids: some })).jobs;
    expect(new Map(found.map(({ id, payload }) => [id, payload]))).toEqual(
      new Map(some.map((id) => [id, jobs.get(id)])),
    );
  }
}

const hasFormerData = (node: ClusterNode): boolean =>
  readdirSync(dataDirOf(node)).some((name) => name.startsWith("before-"));

test("100 damaged records on each node are repaired under load, and nothing is lost or altered", async () => {
  const nodes = await startNodes(documented);
  const jobs = new Map<string, string>();
  // Half of the payloads are large, and so have records of their own.
  const payloads = Array.from({ length: 150 }, (_, n) => `<job ${n}>`.repeat(n % 2 === 0 ? 20 : 300));
  await addJobs(nodes, jobs, payloads);
  await writeSnapshots(nodes);
  // The first scrub could otherwise repair records, or replace their file, while they are being damaged.
  for (const node of nodes) await whenIntact(node);
  // Each record has exactly one intact copy.
  for (const [i, node] of nodes.entries())
    for (const [n, payload] of payloads.entries()) if (n % 3 !== i) damageArchive(dataDirOf(node), payload);

  let isRepaired = false;
  const load = until(async () => {
    await addJobs(
      nodes,
      jobs,
      Array.from({ length: 20 }, (_, i) => `<load ${jobs.size + i}>`.repeat(i * 8)),
    );
    return isRepaired;
  });
  // Without a restart, the next scrub would be tomorrow.
  for (const node of nodes) await node.kill().then(() => node.start());
  for (const node of nodes) await whenIntact(node);
  isRepaired = true;
  await load;

  await expectJobs(nodes, jobs);
  await writeSnapshots(nodes);
  await Promise.all(nodes.map((node) => node.kill()));
  for (const node of nodes) {
    expect(payloads.filter((payload) => !findInArchive(dataDirOf(node), payload))).toEqual([]);
    expect(hasFormerData(node)).toBe(false);
    expect(
      (await verifyDataDirectory(dataDirOf(node))).problems.filter(({ path }) => path.includes("archive")),
    ).toEqual([]);
  }
});

test("a node rejoins with the last copy of a record, while the other nodes have a bad sector and flipped bits", async () => {
  const nodes = await startNodes(documentedWithoutSearch.map((command) => `${command} --erase-within 2s`));
  const jobs = new Map<string, string>();
  const payloads = Array.from({ length: 40 }, (_, n) => `<job ${n}>`.repeat(2500));
  await addJobs(nodes, jobs, payloads);
  // The erasure closes the segment and deletes the log, so the rejoining node needs a copy of the archive.
  const [deleted] = jobs.keys();
  await post(nodes, "jobs/bulk", { action: "delete", job_ids: [deleted] });
  jobs.delete(deleted);
  await writeSnapshots(nodes);
  // The archive can be erased before the log, which is kept for a follower that lags.
  for (const node of nodes) {
    await until(async () => !findInArchive(dataDirOf(node), payloads[0]) && !isInLog(dataDirOf(node), payloads[0]));
    await whenIntact(node);
  }
  const leader = await leaderOf(nodes);
  const [follower, rejoining] = nodes.filter((node) => node !== leader);
  await rejoining.kill();
  rmSync(join(dataDirOf(rejoining), "log"), { recursive: true });
  breakSector(dataDirOf(leader), payloads[10]);
  damageArchive(dataDirOf(follower), payloads[20]);
  for (const node of [leader, follower]) damageArchive(dataDirOf(node), payloads[25]);
  for (const node of nodes) damageArchive(dataDirOf(node), payloads[30]);
  const lost = [...jobs].find(([, payload]) => payload === payloads[30])![0];
  jobs.delete(lost);

  await rejoining.start();
  await voting(nodes);
  await until(async () => (await leader.status())?.nodes.every(({ archive }) => archive?.lost_records === 1));
  const named = new RegExp(`without any intact copy.*${lost.slice(-10)}.*its old files in \\S+/before-`, "s");
  const doctor = await corvo(["doctor", "--server", leader.url]);
  expect([doctor.code, JSON.stringify(doctor)]).toEqual([1, expect.stringMatching(named)]);
  const backup = await corvo(["backup", "create", join(leader.folder, "backup"), "--server", rejoining.url]);
  expect([backup.code, JSON.stringify(backup)]).toEqual([0, expect.stringContaining(lost.slice(-10))]);

  // The damaged files and the rejoined node's old files stay until the lost job is deleted.
  expect(hasFormerData(rejoining)).toBe(true);
  await post(nodes, "jobs/bulk", { action: "delete", job_ids: [lost] });
  await leader.process.line(/repaired damage in the archive.*EIO/);
  await expectJobs(nodes, jobs);
  await until(async () => !hasFormerData(rejoining));
});
