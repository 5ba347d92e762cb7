// Damages records in the archives of a simulated cluster, and checks when they are repaired and when they count as lost.

import { readFileSync } from "node:fs";
import { basename } from "node:path";
import { CancelJobRequestSchema } from "@corvo/gen/corvo/v1/job_pb.js";
import { EnqueueRequestSchema, EnqueueResponseSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { isRefusal, Verb } from "@corvo/protocol";
import { coreUrl } from "@corvo/raft";
import { internalCommand } from "@corvo/replica";
import { beforeAll, expect, test } from "vitest";
import { decodePlain, encodePlain } from "../wire/messages.js";
import { Cluster } from "./cluster.js";
import type { Machine } from "./machine.js";

let core: WebAssembly.Module;
beforeAll(async () => {
  core = await WebAssembly.compile(readFileSync(coreUrl));
});

/** Starts three nodes with a pending job, whose payload is large, and enough cancelled jobs for some snapshots. */
async function start(options: { eraseWithinMs?: number } = {}) {
  const cluster = new Cluster({ seed: 1, core, founders: 3, repairsArchive: true, ...options });
  const { world } = cluster;
  await cluster.form(3);
  const leader = await cluster.serving();
  const add = async (payload: string): Promise<string> => {
    const added = await world.await(
      leader.process!.node.call({ verb: "enqueue", job: { queue: "q", payload: `"${payload}"` } }),
    );
    return added.kind === "enqueued" ? added.jobId : expect.unreachable();
  };
  /** Returns the reason of the error, or "ok". */
  const act = async (verb: Verb, jobId: string): Promise<string> => {
    const { replica } = (await cluster.serving()).process!.opened;
    const response = await world.await(
      replica.call(internalCommand(verb, encodePlain(CancelJobRequestSchema, { jobId }))),
    );
    return isRefusal(response) ? response.reason : "ok";
  };
  const pending = await add("<pending>".padEnd(1500));
  const ids: string[] = [];
  for (let n = 0; n < 120; n++) {
    ids.push(await add(`<job ${n}>`));
    await act(Verb.CANCEL, ids[n]);
  }
  const wait = (ms: number) => world.run(() => false, ms);
  await wait(5000);
  return {
    cluster,
    world,
    leader,
    followers: cluster.machines.filter((one) => one !== leader),
    pending,
    ids,
    act,
    wait,
  };
}

function locate({ disk }: Machine, text: string): { path: string; at: number } | undefined {
  return disk
    .files()
    .filter((path) => path.includes("archive/"))
    .map((path) => ({ path, at: Buffer.from(disk.contentOf(path)).indexOf(text) }))
    .find(({ at }) => at >= 0);
}

function flip(machine: Machine, text: string): void {
  const { path, at } = locate(machine, text)!;
  machine.disk.flipBit(path, at, 0);
}

test("a record is not lost while the node with its last intact copy is down", async () => {
  const { cluster, world, leader, followers, pending, ids, act, wait } = await start();
  for (const machine of [leader, followers[0]]) for (const text of ["<job 3>", "<pending>"]) flip(machine, text);
  followers[1].end("kill");
  const worker = { workerId: "w", hostname: "h", leaseDuration: 60 };
  const fetch = () =>
    world.await(leader.process!.node.call({ verb: "fetchBatch", count: 1, queues: ["q"], ...worker }));
  for (let round = 0; round < 3; round++) {
    expect(await act(Verb.DELETE, ids[3])).toBe("UNAVAILABLE");
    expect(await fetch()).toMatchObject({ jobs: [] });
    await wait(3000);
  }
  await world.await(followers[1].start());
  await cluster.until(() => cluster.machines.every((one) => one.hasIntactArchive), "all archives are intact");
  expect(await fetch()).toMatchObject({ jobs: [{ jobId: pending, attempt: 1 }] });
  expect(await act(Verb.RETRY, ids[3])).toBe("ok");
  expect(locate(followers[0], "<pending>")).toBeDefined();
});

test("a follower that restarts with a damaged record keeps its vote, and needs space only for that segment", async () => {
  const { cluster, world, followers, ids, act } = await start();
  const [damaged, other] = followers;
  const { disk } = damaged;
  const segmentBytes = disk.contentOf(locate(damaged, "<job 3>")!.path).length;
  damaged.end("kill");
  flip(damaged, "<job 3>");
  await world.await(damaged.start());
  disk.capacityBytes = disk.usedBytes + 2 * segmentBytes;
  expect(disk.usedBytes / disk.capacityBytes).toBeGreaterThan(0.85);
  expect(locate(damaged, "<job 3>")).toBeUndefined();

  other.end("kill"); // Every write now needs the damaged node.
  expect(await act(Verb.RETRY, ids[4])).toBe("ok");
  await cluster.until(() => damaged.hasIntactArchive, "the record is repaired");
  expect(locate(damaged, "<job 3>")).toBeDefined();
});

test("a record that is damaged on all nodes is copied as damage, and all nodes delete its job alike", async () => {
  const { cluster, ids, act, wait } = await start();
  for (const machine of cluster.machines) flip(machine, "<job 3>");
  expect(await act(Verb.RETRY, ids[3])).toBe("DATA_LOST");
  await cluster.join(cluster.add("n4"));
  await wait(20_000);
  const lostJobs = () =>
    cluster.machines.map(
      ({ process }) => [...process!.opened.repair.damage.values()].flatMap(({ jobs }) => jobs).length,
    );
  expect([cluster.copies, lostJobs()]).toEqual([1, [1, 1, 1, 1]]);
  expect([await act(Verb.DELETE, ids[3]), await act(Verb.RETRY, ids[4])]).toEqual(["ok", "ok"]);
  await wait(3000);
  expect(lostJobs()).toEqual([0, 0, 0, 0]);
  expect(cluster.machines.flatMap((machine) => locate(machine, "job 3>") ?? [])).toEqual([]);
  for (const { engine } of cluster.machines) engine!.checkInvariants();
  expect(new Set(cluster.machines.map(({ engine }) => engine!.contentDigest())).size).toBe(1);
});

test("a record that is readable only at times is not taken for garbage", async () => {
  const { cluster, leader, ids, act } = await start();
  const { path, at } = locate(leader, "<job 3>")!;
  const toggle = () => leader.disk.flipBit(path, at, 0);
  for (const machine of cluster.machines) flip(machine, "<job 3>");
  const { archive } = leader.process!.storage;
  const { readRange } = archive;
  archive.readRange = async function* (range) {
    archive.readRange = readRange;
    toggle();
    try {
      yield* archive.readRange(range);
    } finally {
      toggle();
    }
  };
  expect(await act(Verb.RETRY, ids[3])).toBe("UNAVAILABLE");
  toggle();
  expect(await act(Verb.RETRY, ids[3])).toBe("ok");
});

test("an erasure waits for a record that is briefly unreadable while another node is down", async () => {
  const { leader, followers, ids, act, wait } = await start({ eraseWithinMs: 40_000 });
  followers[1].end("kill");
  expect(await act(Verb.DELETE, ids[2])).toBe("ok");
  await wait(18_000);
  const { path, at } = locate(leader, "<job 3>")!;
  for (const machine of [leader, followers[0]]) flip(machine, "<job 3>");
  expect(await act(Verb.RETRY, ids[3])).toBe("UNAVAILABLE");
  await wait(7000);
  leader.disk.flipBit(path, at, 0);
  await wait(15_000);
  expect([locate(leader, "<job 2>"), await act(Verb.RETRY, ids[3])]).toEqual([undefined, "ok"]);
});

test("an erasure that waits for a lost record is still repeated after the repair of another segment", async () => {
  const { cluster, leader, pending, ids, act, wait } = await start({ eraseWithinMs: 4000 });
  for (const machine of cluster.machines) for (const text of ["<job 60>", "<job 61>"]) flip(machine, text);
  expect([await act(Verb.RETRY, ids[60]), await act(Verb.DELETE, ids[60])]).toEqual(["DATA_LOST", "ok"]);
  await wait(10_000);
  expect([await act(Verb.CANCEL, pending), await act(Verb.DELETE, pending)]).toEqual(["ok", "ok"]);
  await wait(1500);
  // The deleted job's record is the last in the archive. While it is damaged, an erasure has to keep the job's payload.
  const { path } = locate(leader, "<job 119>")!;
  leader.disk.flipBit(path, leader.disk.contentOf(path).length - 2, 0);
  await wait(20_000);
  expect([leader.process!.opened.repair.repaired, locate(leader, "<pending>")]).toEqual([1, undefined]);
});

test.each([true, false])("a partial repair waits for a lost record (it becomes readable again: %s)", async (passes) => {
  const { leader, followers, ids, act, wait } = await start({ eraseWithinMs: 4000 });
  const { path, at } = locate(leader, "<job 60>")!;
  for (const machine of [leader, ...followers]) flip(machine, "<job 60>");
  expect(locate(leader, "<job 61>")?.path).toBe(path);
  flip(leader, "<job 61>");
  expect([await act(Verb.RETRY, ids[60]), await act(Verb.RETRY, ids[61])]).toEqual(["DATA_LOST", "UNAVAILABLE"]);
  await wait(70_000);
  if (passes) leader.disk.flipBit(path, at, 0);
  expect(await act(passes ? Verb.RETRY : Verb.DELETE, ids[60])).toBe("ok");
  await wait(31_000);
  expect(await act(Verb.RETRY, ids[61])).toBe("ok");
});

test("a job in a missing file is not reported as missing while a repair can still bring it back", async () => {
  const { cluster, world, leader, followers, ids, act } = await start();
  for (const machine of cluster.machines) await world.await(machine.stop());
  for (const machine of followers) {
    await world.await(machine.disk.remove(locate(machine, "<job 3>")!.path));
    await world.await(machine.start());
  }
  expect(await act(Verb.RETRY, ids[3])).toBe("UNAVAILABLE");
  await world.await(leader.start());
  await cluster.until(() => cluster.machines.every((one) => one.hasIntactArchive), "all archives are intact");
  expect(await act(Verb.RETRY, ids[3])).toBe("ok");
});

test("a segment is repaired although no node can supply some of its unreadable garbage", async () => {
  const { cluster, world, leader, ids, act } = await start();
  const { path } = locate(leader, "<job 60>")!;
  // The repair of a missing file ends it with a gap, which the other nodes do not have.
  await world.await(leader.stop());
  await world.await(leader.disk.remove(path));
  await world.await(leader.start());
  await cluster.until(() => leader.hasIntactArchive && leader.disk.files().includes(path), "the file is back");

  const headerBytes = 4096;
  for (let at = headerBytes; at < leader.disk.contentOf(path).length; at += 512) leader.disk.breakSector(path, at);
  const { repair } = leader.process!.opened;
  await world.await(repair.attempt(Number(basename(path, ".seg"))));
  expect([...repair.damage.values()]).toEqual([]);
  expect(await world.await(leader.process!.node.job(ids[60]))).toMatchObject({ payload: '"<job 60>"' });
  expect(await act(Verb.RETRY, ids[60])).toBe("ok");
});

test("a repair keeps the unreadable record of a retried job for its pending callback", async () => {
  const { cluster, world, leader, act, wait } = await start();
  const { replica, repair } = leader.process!.opened;
  const job = { queue: "q", payload: '"<callback>"', callbackUrl: "https://example.com/done" };
  const added = await world.await(replica.call(internalCommand(Verb.ENQUEUE, encodePlain(EnqueueRequestSchema, job))));
  const { jobId } = decodePlain<{ jobId: string }>(EnqueueResponseSchema, added as Uint8Array);
  expect([await act(Verb.CANCEL, jobId), await act(Verb.RETRY, jobId)]).toEqual(["ok", "ok"]);
  await wait(2000);
  const { path } = locate(leader, "<callback>")!;
  for (const machine of cluster.machines) flip(machine, "<callback>");
  await world.await(repair.attempt(Number(basename(path, ".seg"))));
  expect(locate(leader, "callback>")?.path).toBe(path);
});

test("a repair does not bring back deleted jobs that the other nodes have not erased yet", async () => {
  const {
    cluster,
    world,
    leader,
    followers: [node],
    pending,
    ids,
    act,
  } = await start();
  node.end("kill");
  for (const path of node.disk.files()) if (/archive.*seg$/.test(path)) await world.await(node.disk.remove(path));
  for (const id of [pending, ids[3]]) await act(Verb.DELETE, id);
  await world.await(node.start());
  await cluster.until(() => node.hasIntactArchive, "the archive is intact");
  const has = (machine: Machine) =>
    ["<pending>", "<job 3>", "<job 4>"].map((text) => locate(machine, text) !== undefined);
  expect([has(leader), has(node)]).toEqual([
    [true, true, true],
    [false, false, true],
  ]);
});

test("a node that rejoins keeps the last intact copies, and erases those of deleted jobs", async () => {
  const { cluster, world, leader, followers, pending, ids, act, wait } = await start({ eraseWithinMs: 4000 });
  const [former, other] = followers;
  // No snapshot has written this record to a file.
  const job = { queue: "q", payload: JSON.stringify("<newest>".padEnd(1100)) };
  await world.await(leader.process!.node.call({ verb: "enqueue", job }));
  await wait(1500);
  former.end("kill");
  for (const path of former.disk.files()) if (path.endsWith(".snap")) await world.await(former.disk.remove(path));
  await world.await(former.start());
  expect(former.fatal).toMatchObject({ name: "RecoveryError" });
  former.end("kill");

  for (const machine of [leader, other]) {
    await world.await(machine.process!.storage.archive.written());
    for (const text of ["<job 3>", "<pending>", "<newest>"]) flip(machine, text);
  }
  expect(await act(Verb.DELETE, pending)).toBe("ok");
  await wait(8000);
  const next = cluster.add(former.name);
  next.formerData = [former.disk];
  next.contacts = leader.contacts;
  expect(await world.await(leader.process!.nodes.rejoin(former.id, next.facts))).toBeUndefined();
  await world.await(next.start());
  const isRepaired = (one: Machine) => one.hasIntactArchive && !locate(one, "pending>") && locate(one, "<newest>");
  await cluster.until(() => [leader, other, next].every(isRepaired), "all archives are repaired and erased");
  expect(await act(Verb.RETRY, ids[3])).toBe("ok");
});

test("a node that rejoins erases its copy of a job that was deleted as lost", async () => {
  const { cluster, world, leader, followers, ids, act, wait } = await start({ eraseWithinMs: 4000 });
  const [former] = followers;
  const { path, at } = locate(former, "<job 3>")!;
  for (const machine of cluster.machines) flip(machine, "<job 3>");
  expect(await act(Verb.DELETE, ids[3])).toBe("ok");
  former.end("kill");
  former.disk.flipBit(path, at, 0);
  await wait(8000);
  const next = cluster.add(former.name);
  next.formerData = [former.disk];
  next.contacts = leader.contacts;
  expect(await world.await(leader.process!.nodes.rejoin(former.id, next.facts))).toBeUndefined();
  await world.await(next.start());
  await wait(20_000);
  expect([locate(next, "job 3>"), locate(next, "<job 4>") !== undefined]).toEqual([undefined, true]);
  next.engine!.checkInvariants();
});
