import { cpSync, existsSync, readdirSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { systemClock } from "@corvo/protocol";
import { TlsLinks } from "@corvo/raft";
import { buildLevels } from "@corvo/replica";
import { beforeEach, expect, test } from "vitest";
import { clusterKeys, readClusterFile, writeClusterFile } from "../../../server/src/cluster/cluster-file.js";
import { PeerHttp } from "../../../server/src/cluster/peer-http.js";
import { askToRejoin } from "../../../server/src/cluster/readmit.js";
import { cleanUpFromHere } from "../../../server/test/clean-up.js";
import { serve } from "../../../server/test/harness.js";
import { spawnServer } from "../../../server/test/process.js";
import { withoutSearch } from "../../../server/test/small-files.js";
import { dataDirOf } from "./faults.js";
import {
  type ClusterNode,
  documented,
  documentedWithoutSearch,
  leaderOf,
  makeLeader,
  nodesOf,
  settled,
  threeVoters,
  until,
  voting,
} from "./nodes.js";

beforeEach(cleanUpFromHere);

const rejoined = /rejoined the cluster/;

/** Adds and completes a job. */
async function complete(node: ClusterNode): Promise<string> {
  const id = await node.rest.add("kept");
  const { job_id } = await node.rest.take("kept");
  expect((await node.rest.post(`ack/${job_id}`, {})).status).toBe(200);
  return id;
}

/** All vote, have the same state, and keep nothing of the old data. */
async function healed(nodes: readonly ClusterNode[]): Promise<void> {
  await voting(nodes);
  await settled(nodes);
  for (const node of nodes)
    await until(async () => readdirSync(dataDirOf(node)).every((name) => !name.startsWith("before-")));
}

/** Requests get status 503 while a node restarts after it has got a copy, and during an election. */
function jobOnceStarted(node: ClusterNode, id: string): Promise<object> {
  return until(async () => {
    const { status, json, text } = await node.rest.get(`jobs/${id}`);
    expect([200, 503], text).toContain(status);
    return status === 200 && json;
  });
}

/** Adds 120 jobs one after another, and returns their IDs. */
async function addNumberedJobs(rest: ClusterNode["rest"]): Promise<string[]> {
  const ids: string[] = [];
  for (let n = 0; n < 120; n++) ids.push(await rest.add("kept", { payload: `number ${n}.` }));
  return ids;
}

/** Shortens the log's only used segment so that it loses the numbered jobs from 20 on. Returns its new size. */
function shortenLog(dir: string): number {
  const segment = join(dir, "log", "0000000001.seg");
  const size = readFileSync(segment).indexOf("number 20.");
  expect(size).toBeGreaterThan(0);
  truncateSync(segment, size);
  return size;
}

test("a single node with a shortened log refuses to start, and says what is missing", async () => {
  const server = await serve(withoutSearch);
  await addNumberedJobs(server.rest);
  await server.stop();
  const size = shortenLog(server.dir);
  const again = spawnServer(server.dir);
  await expect(again.line(/corvo server ready/)).rejects.toThrow();
  expect(await again.exit).toBe(1);
  const [error, hint] = again.lines.slice(-2);
  expect(error).toMatch(new RegExp(`^error: log/0000000001.seg.* has only ${size} of its \\d+ bytes, so records from`));
  expect(hint).toMatch(/^hint: /);
  const accepting = await serve({ ...withoutSearch, durable: "false" }, server.dir);
  expect(accepting.lines).toContainEqual(expect.stringMatching(/are lost and may have been acknowledged/));
});

test("a node with a shortened log does not elect a leader that lacks its jobs, and the intact node brings them back", async () => {
  const nodes = await threeVoters(undefined, documentedWithoutSearch);
  const intact = await leaderOf(nodes);
  const [damaged, lagging] = nodes.filter((node) => node !== intact);
  await lagging.kill();
  const ids = await addNumberedJobs(intact.rest);
  await Promise.all([intact.kill(), damaged.kill()]);
  shortenLog(dataDirOf(damaged));

  const starts = [damaged.start(), lagging.start()];
  const waiting = damaged.process.line(/waiting for the leader to let this node rejoin/);
  await Promise.race([waiting, starts[0].then(() => expect.unreachable("it serves with a shortened log"))]);
  // The two would be a majority. A start waits for a leader for longer than an election takes, and finds none.
  await starts[1];
  expect((await lagging.status())?.state).toMatch(/Follower|Candidate/);

  await Promise.all([intact.start(), ...starts]);
  await healed(nodes);
  expect(damaged.process.lines.join("\n")).toMatch(rejoined);
  const { jobs } = (await intact.rest.post("jobs/bulk-get", { job_ids: ids })).json;
  expect(jobs.map(({ id }: { id: string }) => id).sort()).toEqual(ids.sort());
});

test("a node that crashes after it has applied its own replacement completes the rejoin", async () => {
  const nodes = await threeVoters(undefined, documentedWithoutSearch);
  // A follower applies its replacement only if it wins a race, but a leader always does.
  const node = await leaderOf(nodes);
  const id = await complete(node);
  const file = (await readClusterFile(dataDirOf(node)))!;
  const { clusterId, member: former, peerAddress } = file;
  const name = `node-${nodes.indexOf(node) + 1}`;
  const member = { id: 77, name, peerAddress, clientUrl: node.url, version: "1", engineLevelMax: buildLevels.max };
  const http = new PeerHttp(new TlsLinks({ credentials: { keys: clusterKeys([], file) } }), systemClock);
  await until(async () => (await askToRejoin(http, peerAddress, { clusterId, former, member })).accepted);
  await http.close();
  await node.process.exit;

  await writeClusterFile(dataDirOf(node), { ...file, rejoin: { member: member.id, reason: "damage", hidden: false } });
  await node.start();
  await expect.poll(() => node.process.lines.join("\n")).toMatch(rejoined);
  await healed(nodes);
  expect(await jobOnceStarted(node, id)).toMatchObject({ state: "completed" });
});

// In an ordinary run, the simulator covers other kinds of damage.
test("members with damaged data get those of the others, without a person", { tags: ["proof"] }, async () => {
  const nodes = await threeVoters();
  const [first, second, third] = nodes;
  const jobs = await Promise.all(Array.from({ length: 10 }, () => complete(second)));
  const old = `${dataDirOf(second)}.old`;
  await second.kill();
  cpSync(dataDirOf(second), old, { recursive: true });
  await first.kill();
  for (const name of readdirSync(dataDirOf(first)))
    if (name !== "cluster.json") rmSync(join(dataDirOf(first), name), { recursive: true });
  await Promise.all([first.start(), second.start()]);
  await healed(nodes);
  expect(first.process.lines.join("\n")).toMatch(rejoined);

  // An old copy of the disk has forgotten what it acknowledged.
  await complete(third);
  await settled(nodes);
  await second.kill();
  rmSync(dataDirOf(second), { recursive: true });
  cpSync(old, dataDirOf(second), { recursive: true });
  await second.start();
  await second.process.line(rejoined);
  await healed(nodes);

  // Finished jobs are damaged while their node leads.
  const leader = await leaderOf(nodes);
  const archive = join(dataDirOf(leader), "snapshots/archive/0000000001.seg");
  // A few small records can stay in a buffer for a long time. A backup makes the node write them to the file.
  expect((await leader.rest.get("admin/backup?format=archive")).status).toBe(200);
  expect(statSync(archive).size).toBeGreaterThan(200);
  writeFileSync(archive, readFileSync(archive).fill(0x5a, 200));
  await until(async () => {
    // After an election, this node would forward the reads and never open its own archive.
    await makeLeader(leader, nodes);
    for (const id of jobs) expect([200, 503]).toContain((await leader.rest.get(`jobs/${id}`)).status);
    return leader.process.lines.some((line) => line.includes("repaired damage in the archive"));
  });
  await healed(nodes);
  for (const id of jobs)
    for (const node of nodes) expect(await jobOnceStarted(node, id)).toMatchObject({ state: "completed" });
});

test("a member whose data are damaged right after it joined gets them from the others", {
  tags: ["proof"],
}, async () => {
  const nodes = await nodesOf(documented);
  const [first, ...others] = nodes;
  await first.start();
  // They take turns, because both can become voters before they are killed, and two damaged voters stop the cluster.
  for (const [i, node] of others.entries()) {
    const starting = node.start().catch(() => {}); // it is killed
    await node.process.line(i === 0 ? /joined the cluster/ : /listening for other nodes/);
    await node.kill();
    await starting;
    expect(JSON.parse(readFileSync(join(dataDirOf(node), "cluster.json"), "utf8")).others).not.toEqual([]);
    rmSync(join(dataDirOf(node), "hard-state"), { force: true });
    await node.start();
  }
  await healed(nodes);
});

test("without a leader, a member keeps its damaged data; the third damage within an hour is for a person", {
  tags: ["proof"],
}, async () => {
  const nodes = await threeVoters();
  const [first, second, third] = nodes;
  await Promise.all(nodes.map((node) => node.kill()));
  const dir = dataDirOf(third);
  rmSync(join(dir, "hard-state"));
  const starting = third.start();
  const waiting = third.process.line(/waiting for the leader to let this node rejoin.*no other node is responding/);
  await Promise.race([waiting, starting.then(() => expect.unreachable("it serves with damaged data"))]);
  expect(existsSync(join(dir, "log"))).toBe(true);
  expect((await third.rest.get("cluster/status")).text).toContain("has damaged or lost data");
  await Promise.all([first.start(), second.start(), starting]);
  await healed(nodes);
  for (const damage of [2, 3]) {
    await third.kill();
    rmSync(join(dir, "hard-state"));
    if (damage === 3) await expect(third.start()).rejects.toThrow(/damaged 3 times within an hour/);
    else {
      await third.start();
      await healed(nodes);
    }
  }
});
