// Flow control with more jobs and keys than a transcript can show: fairness, bounded work, memory, shards, and random
// programs. The transcripts `limit-*.txt`, `groups.txt` and `ageing.txt` show the single rules.

import { fromBinary } from "@bufbuild/protobuf";
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeBulkChunkCommand } from "@corvo/gen/corvo/internal/v1/bulk_fast.js";
import { BulkChunkDoneSchema } from "@corvo/gen/corvo/internal/v1/bulk_pb.js";
import { JobService } from "@corvo/gen/corvo/v1/job_pb.js";
import { LimitKeyState, LimitService } from "@corvo/gen/corvo/v1/limit_pb.js";
import { QueueService } from "@corvo/gen/corvo/v1/queue_pb.js";
import { SchedulingService } from "@corvo/gen/corvo/v1/scheduling_pb.js";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { commandFlags, parseJobId, Verb } from "@corvo/protocol";
import { expect, onTestFinished, test, vi } from "vitest";
import { forEachSeed } from "../../../tools/seeded.js";
import { schedulerUpdatesMax } from "../src/core/limits.js";
import { BulkOutcome } from "../src/features/bulk/index.js";
import { DryRun } from "../src/features/flow-control/demand.js";
import { Engine } from "../src/index.js";
import { Dice } from "./dice.js";
import { Flow, type Job } from "./flow-bench.js";
import { stream } from "./kit.js";
import { Transcript } from "./transcript.js";

const limits = LimitService.method;
const scheduling = SchedulingService.method;
const worker = WorkerService.method;

const inGroup = (group: string): Job => ({ queue: "q", flow: { group } });
const withKey = (key: string, queue = "q"): Job => ({ queue, flow: { group: key, limits: [{ name: "tenant", key }] } });
const noRows = { keys: 0, groups: 0, nodes: 0, jobs: 0, uses: 0 };
/** A limit always keeps its empty key. */
const rowsOfLimit = { ...noRows, keys: 1 };

test("a group's single job overtakes a flood, and must start at once", () => {
  const flow = new Flow();
  flow.add(5000, () => inGroup("a"));
  flow.fetch(10);
  const [id] = flow.add(1, () => inGroup("b"));
  expect(flow.fetch(1)).toMatchObject([{ jobId: id, startNow: true }]);
  expect(flow.call(worker.fetchBatch, { queues: ["q"], count: 10, freeSlots: 2 }).jobs).toHaveLength(2);
  expect(flow.engine.pendingByPriority("q")![2]).toBe(4988);
});

test("blocked keys add no work to a start, and edits reach them in steps", () => {
  const flow = new Flow();
  flow.call(limits.putLimit, { name: "tenant", queues: ["q"], concurrency: 1 });
  const cycle = (): void => {
    flow.add(3, () => withKey("running"));
    for (let i = 0; i < 3; i++) flow.ack(flow.fetch(10));
  };
  const alone = flow.updatesOf(cycle);
  flow.add(5000, (i) => withKey(`k${i >> 1}`));
  expect(flow.fetch(5000)).toHaveLength(2500);
  expect(flow.engine.fetchable(["q"], flow.nowMs)).toBe(0);
  expect(flow.updatesOf(cycle)).toBe(alone);

  expect(flow.call(limits.putLimit, { name: "tenant", queues: ["q"], concurrency: 2 }).limit?.openKeys).toBe(1000n);
  flow.engine.checkInvariants();
  expect(flow.settle()).toBe(2);
  expect(flow.read(scheduling.getDemand, { queues: ["q"], max: 10_000 }).runnable).toBe(2500n);
  expect(flow.read(scheduling.getDemand, { queues: ["q"] }).runnable).toBe(1000n);

  // A lower capacity holds from the next start, even for the keys that the edit has not reached.
  flow.call(limits.putLimit, { name: "tenant", queues: ["q"], concurrency: 1 });
  expect(flow.fetch(10)).toEqual([]);
  expect(flow.fetch(10)).toEqual([]);
  expect(flow.engine.fetchable(["q"], flow.nowMs)).toBe(0);
});

test("a fetch stops early and wakes its queue again when keys that cross each other make it expensive", () => {
  const flow = new Flow();
  flow.call(limits.putLimit, { name: "host", queues: ["q"] });
  // Each host has more jobs than the group, so the group gets a node below each host and priority. Every start updates all of them.
  for (let host = 0; host < 40; host++) {
    const uses = [{ name: "host", key: `h${host}` }];
    flow.add(host * 10 + 11, () => ({ queue: "q", delayMs: 1000n, flow: { limits: uses, group: "later" } }));
    const priorities = ["critical", "high", "normal", ..."3456789"];
    flow.add(10, (i) => ({ queue: "q", priority: priorities[i], flow: { limits: uses, group: "wide" } }));
  }
  flow.engine.takeReady();
  let started = 0;
  const updates = flow.updatesOf(() => (started = flow.fetch(400).length));
  expect(started).toBeLessThan(400);
  expect(updates).toBeGreaterThanOrEqual(schedulerUpdatesMax);
  expect(updates).toBeLessThan(schedulerUpdatesMax + 1000);
  expect(flow.engine.takeReady()).toEqual(["q"]);
});

test("keys, groups and cleared jobs leave no memory behind", async () => {
  const flow = new Flow();
  flow.keepLog = true;
  flow.call(limits.putLimit, { name: "tenant", queues: ["q"], rate: 1 });
  const before = flow.engine.memoryOf("");
  flow.add(2400, (i) => withKey(`k${i >> 1}`));
  flow.ack(flow.fetch(1100));
  flow.call(QueueService.method.clearQueue, { name: "q" });
  // The rest of the cleared jobs is still in the abandoned tree, and must never start.
  flow.engine.checkInvariants();
  (await flow.restored()).checkInvariants();
  const [id] = flow.add(1, () => withKey("k1199"));
  const jobs = flow.fetch(10);
  expect(jobs).toMatchObject([{ jobId: id }]);
  flow.ack(jobs);
  flow.settle();
  expect(flow.engine.flowMetrics.rows).toEqual({ ...noRows, keys: 1102 });
  flow.nowMs += 1000;
  expect(flow.settle()).toBe(2);
  expect(flow.engine.flowMetrics.rows).toEqual(rowsOfLimit);
  expect(flow.engine.memoryOf("")).toBe(before);
  expect(await flow.differsAfterRestart()).toBeUndefined();
});

test("the settings of a deleted limit or queue are removed in steps, and do not return with its name", async () => {
  const flow = new Flow();
  flow.call(limits.putLimit, { name: "tenant", queues: ["q"] });
  const names = Array.from({ length: 1500 }, (_, i) => `k${i}`);
  flow.applyAll(names.map((key) => flow.command(limits.pauseLimitKey, { name: "tenant", key })));
  flow.applyAll(names.map((group) => flow.command(scheduling.setGroupWeight, { name: "q", group, weight: 2 })));
  flow.call(limits.deleteLimit, { name: "tenant" });
  flow.call(QueueService.method.destroyQueue, { name: "q" });
  expect(flow.engine.flowMetrics.rows).toEqual({ ...noRows, keys: 500, groups: 1500 });
  flow.call(limits.putLimit, { name: "tenant", queues: ["q"] });
  flow.call(scheduling.setAgeing, { name: "q", ageingMs: 1n });
  flow.engine = await flow.restored();
  flow.engine.checkInvariants();
  expect(flow.read(limits.listLimitKeys, { name: "tenant", key: "k1499" }).keys[0].state).toBe(LimitKeyState.OPEN);
  expect(flow.read(scheduling.listGroups, { name: "q" }).groups).toEqual([]);
  flow.settle();
  expect(flow.engine.flowMetrics.rows).toEqual(rowsOfLimit);
  expect([...flow.engine.limitMetrics()]).toMatchObject([{ name: "tenant" }]);
});

test("a namespace has quotas of limits and of settings, which dry runs report too", () => {
  const flow = new Flow({ flowSettingsMax: 3 });
  const put = (i: number) => flow.command(limits.putLimit, { name: `l${i}`, queues: ["q"] });
  flow.applyAll(Array.from({ length: 1000 }, (_, i) => put(i)));
  flow.call(limits.setLimitKey, { name: "l0", key: "a", concurrency: 1 });
  flow.call(limits.pauseLimitKey, { name: "l0", key: "b", durationMs: 10n });
  flow.call(scheduling.setGroupWeight, { name: "q", group: "a", weight: 2 });
  const beyond = [
    put(1000),
    flow.command(limits.setLimitKey, { name: "l0", key: "c", concurrency: 1 }),
    flow.command(limits.pauseLimitKey, { name: "l0", key: "c" }),
    flow.command(scheduling.setGroupWeight, { name: "q", group: "c", weight: 2 }),
  ];
  const dryRun = ({ verb, body }: (typeof beyond)[0]) =>
    flow.engine.dryRun({ verb, body, flags: 0, namespace: "", requestHash: undefined }, flow.nowMs)?.reason;
  expect(beyond.map(dryRun)).toEqual(beyond.map(() => "QUOTA_EXCEEDED"));
  expect(flow.applyAll(beyond).map(({ refusal }) => refusal?.reason)).toEqual(beyond.map(() => "QUOTA_EXCEEDED"));
  // Existing settings can still be changed, and an expired pause makes room.
  flow.call(limits.pauseLimitKey, { name: "l0", key: "a" });
  flow.call(scheduling.setGroupWeight, { name: "q", group: "a", weight: 3 });
  flow.nowMs += 10;
  flow.settle();
  expect(beyond.slice(1).map(dryRun)).toEqual([undefined, undefined, undefined]);
  flow.engine.checkInvariants();
});

test("a ranking of many keys says that it is a sample", () => {
  const flow = new Flow();
  flow.call(limits.putLimit, { name: "tenant", queues: ["q"] });
  flow.add(10_000, (i) => withKey(`k${i}`));
  flow.add(2, () => withKey("k77"));
  const keys = () => flow.read(limits.listLimitKeys, { name: "tenant", limit: 1 });
  expect(keys()).toMatchObject({ keys: [{ key: "k77", pending: 3n }], sampled: false });
  flow.add(1, () => withKey("one more"));
  expect(keys().sampled).toBe(true);
  expect(flow.read(scheduling.listGroups, { name: "q" })).toMatchObject({ groups: { length: 100 }, sampled: true });
});

test("the queues of a request for demand share its work, and blocked queues do not hide the others", () => {
  const flow = new Flow();
  const blocked = ["a", "b", "c", "d"];
  flow.call(limits.putLimit, { name: "tenant", queues: [...blocked, "q"], concurrency: 2 });
  flow.add(1, () => withKey(""));
  flow.fetch(1);
  // The key is still open, so each of these jobs has to be looked at, but none of them fits.
  for (const queue of blocked)
    flow.add(1000, (i) => ({ queue, flow: { group: `g${i}`, limits: [{ name: "tenant", cost: 2 }] } }));
  flow.add(5, (i) => withKey(`k${i}`));
  const start = vi.spyOn(DryRun.prototype, "start");
  onTestFinished(() => start.mockRestore());
  expect(flow.read(scheduling.getDemand, { queues: [...blocked, "q"], max: 100 }).runnable).toBe(5n);
  expect((start.mock.contexts[0] as DryRun).visits).toBeLessThan(1500);
  expect(flow.engine.queueDemand("a", flow.nowMs, 100)).toMatchObject({ runnable: 0, simulated: 100 });
});

test("explain shows a key with a queue scope no holders from other queues", () => {
  const flow = new Flow();
  flow.call(limits.putLimit, { name: "tenant", queues: ["q", "secret"], concurrency: 2 });
  const ids = flow.add(3, (i) => withKey("a", i === 0 ? "secret" : "q"));
  for (const queue of ["secret", "q"]) flow.call(worker.fetch, { queues: [queue], workerId: `worker of ${queue}` });
  const reasonFor = (queueScope: string) =>
    flow.engine.reads({ flags: 0, namespace: "", queueScope }).explain(parseJobId(ids[2])!, 0, () => true)!.reasons[0];
  expect(reasonFor("")).toMatchObject({ name: "tenant", key: "a", limit: 2, current: 2, jobIds: ids.slice(0, 2) });
  expect(reasonFor("q")).toMatchObject({ current: 2, jobIds: [ids[1]], workers: ["worker of q"] });
});

test("a bulk action rejects a job whose limit does not list the target queue", () => {
  const flow = new Flow();
  flow.call(limits.putLimit, { name: "tenant", queues: ["q"] });
  const items = flow
    .add(2, (i) => (i === 0 ? withKey("a") : inGroup("a")))
    .map((jobId, at) => ({ at, body: flow.command(JobService.method.moveJob, { jobId, queue: "other" }).body }));
  const w = new Writer();
  encodeBulkChunkCommand(w, { verb: Verb.MOVE, items });
  const { outcomes } = fromBinary(BulkChunkDoneSchema, flow.apply({ verb: Verb.BULK_CHUNK, body: w.copy() }).bytes!);
  expect([...outcomes]).toEqual([BulkOutcome.refused, BulkOutcome.done]);
  flow.engine.checkInvariants();
});

test("a split leaves each shard the limits, keys and groups of its own namespaces", async () => {
  const whole = new Flow();
  for (const namespace of ["", "acme"]) {
    whole.namespace = namespace;
    whole.call(limits.putLimit, { name: "tenant", queues: ["q"], concurrency: 1 });
    whole.call(limits.pauseLimitKey, { name: "tenant", key: "paused", durationMs: namespace === "" ? 10n : 20n });
    whole.call(scheduling.setGroupWeight, { name: "q", group: "idle", weight: 2 });
    whole.add(3, (i) => withKey(i === 0 ? "paused" : "a"));
    whole.fetch(10);
  }
  const plan = whole.engine.planSplit(2);
  for (const [shard, namespace] of ["", "acme"].entries()) {
    const part = new Flow({ shard, shards: 2 }, whole.nowMs);
    Object.assign(part, { engine: whole.engine, index: whole.index, namespace });
    part.engine = await part.restored();
    part.engine.keepOwnPart(plan);
    part.engine.checkInvariants();
    expect(part.engine.flowMetrics.rows).toMatchObject({ keys: 3, groups: 3, jobs: 3 });
    expect(part.engine.nextTimerMs()).toBe(whole.nowMs + 10 * (shard + 1));
    part.engine = await part.restored();
    part.nowMs += 20;
    part.settle();
    expect(part.fetch(10).map((job) => job.flow?.group)).toEqual(["paused"]);
  }
});

/** Returns a random line of a transcript. The jobs are named by the letters from A on. */
function randomLine(dice: Dice, jobs: number): string {
  const job = jobs === 0 ? "no-job" : String.fromCharCode(65 + dice.below(jobs));
  const [queue, limit, key] = [dice.one(["p", "q"]), dice.one(["x", "y"]), dice.one(["a", "b"])];
  const use = (name: string): string => `${name}/${dice.one(["a", "b"])}/${dice.one([1, 1, 2, 4])}`;
  const options = [
    dice.one(["", `group=${key}`, "group=c"]),
    dice.one(["", `use=${use(limit)}`, `use=${use("x")}+${use("y")}`]),
    dice.one(["", "", "", "priority=high", "delay=50", "expire=1s", `seq=${key}`, `after=${job}`]),
  ];
  const report = dice.one(["", "", `report=${limit}/${dice.below(6)}/${dice.one([0, 40])}`]);
  const rate = dice.one(["", "rate=20 burst=2", "rate=5 period_ms=100"]);
  if (jobs < 26 && dice.chance(25)) return `enqueue queue=${queue} ${options.join(" ")}`;
  if (dice.chance(25)) return `fetch-batch queue=${queue} count=${1 + dice.below(4)} lease=1 worker=w`;
  return dice.one([
    ...[`ack ${job} ${report}`, `fail ${job} after=10 ${report}`, `release ${job} ${report}`, `retry ${job}`],
    ...[`cancel ${job}`, `hold ${job}`, `approve ${job}`, `move ${job} queue=${queue}`, `explain ${job}`],
    ...[`change-priority ${job} priority=critical`, "tick", "tick", `get-demand p,q`, `list-limit-keys ${limit}`],
    `put-limit ${limit} queues=p,q concurrency=${dice.below(4)} ${rate}`,
    `set-limit-key ${limit} key=${key} ${dice.one(["", "concurrency=1", "rate=10"])}`,
    `${dice.one(["pause", "resume", "resume"])}-limit-key ${limit} key=${key}`,
    `set-group-weight ${queue} group=${key} weight=${1 + dice.below(3)}`,
    `set-ageing ${queue} ageing_ms=${dice.one([0, 30])}`,
    dice.one([`delete ${job}`, `clear-queue ${queue}`, `destroy-queue ${queue}`, `delete-limit ${limit}`]),
    `set-clock by=${dice.one([-500, 500])}`,
  ]);
}

/** A job that is said to be ready must be fetched next, and a job that is said to be blocked must not. */
function expectExplainToPredictFetch(transcript: Transcript, queue: string): void {
  const run = (line: string): string => transcript.run(line).split("-> ")[1];
  run("tick");
  const jobs = Array.from({ length: transcript.bench.engine.jobsAdded }, (_, i) => String.fromCharCode(65 + i));
  const explanations = jobs.map((job) => [job, run(`explain ${job}`)]);
  const [fetched] = run(`fetch queue=${queue} lease=1`).split(" ");
  for (const [job, text] of explanations) {
    if (text.includes(`next in line in queue ${queue}`)) expect(fetched, text).toBe(job);
    if (job === fetched) expect(text).not.toMatch(/\| (?!ready|inLine|noWorker|expires)/);
  }
}

async function runRandomProgram(seed: number): Promise<void> {
  const dice = new Dice(seed);
  const transcript = new Transcript();
  const { bench } = transcript;
  bench.keepLog = true;
  // Every request is first tried as a dry run, which must predict its error and leave no trace.
  const applyAll = bench.applyAll.bind(bench);
  bench.applyAll = ([given]) => {
    if (given.verb === Verb.TICK) return applyAll([given]);
    const flags = (given.flags ?? 0) | commandFlags.allNamespaces;
    const tried = { verb: given.verb, body: given.body!, flags, namespace: "", requestHash: undefined };
    const verdict = bench.engine.dryRun(tried, bench.nowMs);
    const answers = applyAll([given]);
    expect(verdict).toEqual(answers[0].refusal);
    return answers;
  };
  let snapshot: { cut: ReturnType<Engine["cut"]>; digest: string } | undefined;
  transcript.run("put-limit x queues=p,q concurrency=2\nput-limit y queues=p,q rate=20");
  for (let i = 0; i < 200; i++) {
    if (i === 100) snapshot = { cut: bench.engine.cut(), digest: bench.engine.contentDigest() };
    bench.nowMs += dice.one([0, 0, 5, 60]);
    transcript.run(randomLine(dice, bench.engine.jobsAdded));
    // A queue that reports a job must give one, or else close a key, because waiting fetches would spin otherwise.
    if (dice.chance(10) && bench.engine.fetchable(["q"], bench.nowMs) > 0)
      if (transcript.run("fetch queue=q").endsWith("nothing"))
        expect(bench.engine.fetchable(["q"], bench.nowMs)).toBe(0);
    if (i % 10 === 9) expectExplainToPredictFetch(transcript, i % 20 === 9 ? "p" : "q");
  }
  // The snapshot that started halfway must not contain any of the later changes.
  const { cut, digest } = snapshot!;
  const chunks: Uint8Array[] = [];
  for (let chunk = cut.next(); chunk !== undefined; chunk = cut.next()) chunks.push(chunk);
  cut.release();
  const halfway = await Engine.restore(bench.options, stream(chunks));
  halfway.checkInvariants();
  expect(halfway.contentDigest()).toBe(digest);
  expect((await bench.restored()).contentDigest()).toBe(bench.engine.contentDigest());
  expect(await bench.differsAfterRestart()).toBeUndefined();
}

test("random programs keep the invariants, and decide the same after a restore", async () => {
  await forEachSeed([1, 2], 0.1, runRandomProgram);
});
