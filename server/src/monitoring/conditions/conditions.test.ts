// Tests each row of the table once: a healthy server has no condition, and each fault raises only its own.

import { ReasonCode } from "@corvo/engine";
import { ConditionKindSchema, ConditionKind as Kind } from "@corvo/gen/corvo/v1/condition_pb.js";
import { FailureKind } from "@corvo/gen/corvo/v1/job_pb.js";
import { ManualClock, refuse } from "@corvo/protocol";
import { expect, it } from "vitest";
import { nameOf } from "../../cluster/condition-names.js";
import { logTo } from "../../util/log.js";
import { timestamp } from "../../util/messages.js";
import { Conditions, serverRows } from "./conditions.js";
import { namespaceRows, queueRows } from "./jobs.js";
import { Load } from "./load.js";
import { evaluate } from "./row.js";
import { Tracker } from "./tracker.js";

const [minuteMs, dayMs, gib] = [60_000, 86_400_000, 1024 ** 3];
const jobId = "job_18a2b3c4d5e6f7080000000001";

// biome-ignore lint/suspicious/noExplicitAny: each case changes another part of the fake server
type Server = any;

/** Node `a` of a healthy cluster, with one healthy queue. */
function healthy(): Server {
  const clock = new ManualClock();
  clock.jump(400 * dayMs);
  const nowMs = clock.nowMs();
  const group = () => {
    const nodes = ["a", "b", "c"].map((name) => ({ name, voter: true, isReachable: true, wasSeen: true }));
    return { hasPeers: true, leader: "a", nodes };
  };
  const [first, second] = [group(), group()];
  const queue = { name: "mail", pending: 1, dead: 0, parked: 0, readySinceMs: nowMs };
  Object.assign(queue, { enqueuedPerSecond: 0, startedPerSecond: 0 });
  const data = { groups: [], counts: [], budgets: [], tripped: [], webhooks: [], held: [], trend: [], archive: {} };
  const reads = {
    counts: () => data.counts,
    budgets: () => data.budgets,
    trippedLimits: () => data.tripped,
    webhooks: () => data.webhooks,
    heldJobs: () => data.held,
    pendingTrend: () => data.trend,
  };
  const engine = { errorGroups: () => data.groups, reads: () => reads, memoryCause: () => "keys" };
  Object.assign(engine, { isNamespaceStopped: (name: string) => name === "gone" });
  const replica = { serving: true, engine, rejectsNewWork: () => undefined, counters: { overloaded: 0 } };
  Object.assign(replica, { overdueMs: { leases: 0, scheduled: 0 } });
  const shard = { number: 0, replica, view: { overflows: 0 }, stores: { log: { counters: { syncMsSum: 0 } } } };
  Object.assign(shard, { compactor: {} });
  const reports = {
    backupMs: nowMs,
    writable: gib,
    diskSpace: () => ({ freeBytes: 11 * gib, totalBytes: 1000 * gib }),
    syncTimes: { median: () => 2 },
    archive: () => data.archive,
    continuousBackup: () => undefined,
    certificateExpiresMs: () => nowMs + 15 * dayMs,
  };
  const membership = { hasPeers: true, leader: {}, inAllShards: [first, second], otherClusters: [] };
  Object.assign(membership, { clock: { offsetMs: -900 }, isDrained: () => false });
  return {
    ...{ clock, nowMs, first, second, queue, data, replica, shard, reports, membership, shards: [shard] },
    ...{ differences: [], rows: [{ id: "a", self: true }], keys: { open: false }, log: logTo(() => {}) },
    namespaces: { byShard: () => [["default", "acme"]] },
    options: { nodeId: "a", durable: true, logSegmentBytes: 1024 },
  };
}

/** Returns each condition that a fault causes, as "kind: message". */
function conditionsAfter(fault: (server: Server) => unknown): string[] {
  const server = healthy();
  const load = new Load(server.shards);
  fault(server);
  load.sample(server.clock.monotonicMs());
  const { first, second, rows, differences, shard, queue, keys } = server;
  const node = {
    ...server,
    name: "a",
    load,
    groups: [first, second],
    nodes: () => rows,
    differences: () => differences,
  };
  const ofJobs = new Conditions(server, keys).ofJobs(shard, undefined, [queue]);
  const found = [serverRows.flatMap((row) => evaluate(row, node)), ...ofJobs].flat();
  return found.map(({ condition: { kind, message } }) => `${nameOf(kind)}: ${message}`);
}

const set = Object.assign;
const forecast = (s: Server, days: number) =>
  (s.reports.diskForecast = { fullAt: timestamp(s.nowMs + days * dayMs), growthBytesPerDay: gib, cause: "other" });
const waitsFor = (s: Server, minutes: number, code?: number) =>
  set(s.queue, { readySinceMs: s.nowMs - minutes * minuteMs, why: { code } });
function failed(s: Server, kind: FailureKind, dead: number): void {
  s.data.groups = [{ queue: "mail", kind, dead, lastMs: s.nowMs, lastJobId: jobId, sample: "no route" }];
  s.data.counts = [{ atMs: s.nowMs, dead }];
  s.queue.dead = Math.min(dead, 1);
}

const cases: [Kind, fault: (server: Server) => unknown, says: string][] = [
  [Kind.STARTING, (s) => (s.options.logClock = { isInPast: true }), "adding sample data"],
  [Kind.COPYING, (s) => (s.second.receivesCopy = true), "node a is copying"],
  [Kind.NO_ROOM_FOR_COPY, (s) => set(s.second, { receivesCopy: true, copies: { noRoom: "no room" } }), "a, no room"],
  [Kind.INSPECTING, (s) => set(s.options, { inspect: true }) && (s.replica.frozen = {}), "--inspect"],
  [Kind.STOPPED_SERVING, (s) => (s.replica.frozen = { message: "It was replaced." }), "It was replaced."],
  [Kind.NO_LEADER, (s) => set(s.first, { leader: undefined }) && (s.replica.serving = false), "3 of 3 voters"],
  [Kind.SHARD_WITHOUT_LEADER, (s) => (s.second.leader = undefined), "for shard 1,"],
  [Kind.FORMING, (s) => (s.membership.isForming = true), "--expect"],
  [Kind.NODE_UNREACHABLE, (s) => (s.first.nodes[2].isReachable = s.second.nodes[2].isReachable = false), "node c"],
  [Kind.NODE_LAGGING, (s) => (s.second.isBehind = true), "node a is lagging"],
  [Kind.NODE_DAMAGED, (s) => (s.second.nodes[1].rejoining = true), "node b has damaged"],
  [Kind.NODE_DRAINED, (s) => (s.membership.isDrained = (name: string) => name === "b"), "node b is drained"],
  [Kind.OTHER_CLUSTER, (s) => s.membership.otherClusters.push({ url: "http://d", clusterId: "c0ffee" }), "c0ffee"],
  [Kind.WRONG_CLOCK, (s) => (s.membership.clock.offsetMs = -61_000), "by 61.0 seconds"],
  [Kind.DISK_FULL, (s) => (s.shard.isDiskFull = true), "disk full on node a"],
  [Kind.MEMORY_FULL, (s) => (s.replica.rejectsNewWork = () => refuse("MEMORY_FULL", "Too many keys.")), "many keys"],
  [Kind.DISK_FAILED, (s) => (s.reports.writable = new Error("EIO")), "EIO"],
  [Kind.DISK_ALMOST_FULL, (s) => (s.reports.writable = 1000), "only 1000 B"],
  [Kind.DISK_LOW, (s) => (s.reports.diskSpace = () => ({ freeBytes: gib, totalBytes: 7 * gib })), "1.0 GiB of 7.0"],
  [Kind.DISK_FULL_SOON, (s) => forecast(s, 1), "in about 24h: it gains 1.0 GiB a day"],
  [Kind.DISK_FILLING, (s) => forecast(s, 4), "in about 4d"],
  [Kind.DISK_HANGING, (s) => (s.shard.stores.log.counters.syncMsSum = 8000), "not responding"],
  [Kind.DISK_HANGING, (s) => (s.shard.stores.log.counters.syncingSinceMs = s.clock.monotonicMs() - 4000), "node a"],
  [Kind.DISK_SLOW, (s) => (s.reports.syncTimes.median = () => 600), "600 ms"],
  [Kind.RECORDS_LOST, (s) => (s.data.archive = { lostRecords: 1, lostJobIds: [jobId] }), jobId],
  [Kind.RECORDS_DAMAGED, (s) => (s.data.archive = { damagedRecords: 2, problem: "b is down" }), "yet: b is down"],
  [Kind.ERASURE_DELAYED, (s) => (s.shard.compactor.lateErasure = { ageMs: dayMs, obstacle: "disk" }), "too full"],
  [Kind.ARCHIVE_UNCHECKED, (s) => (s.data.archive = { problem: "EMFILE" }), "EMFILE"],
  [Kind.RECORDS_REPAIRED, (s) => (s.data.archive = { repairedRecords: 2 }), "2 damaged records"],
  [Kind.OVERLOADED, (s) => s.replica.counters.overloaded++, "overloaded: raft apply overloaded"],
  [Kind.SCHEDULER_STALLED, (s) => (s.replica.overdueMs.leases = 7000), "not being reclaimed on time; node a is 7s"],
  [Kind.SEARCH_BEHIND, (s) => s.shard.view.overflows++, "falling behind"],
  [Kind.BACKUP_FAILING, (s) => (s.reports.continuousBackup = () => ({ problem: "no bucket" })), "no bucket"],
  [Kind.BACKUP_MISSING, (s) => s.rows.push({ reachable: true, heardAt: {}, continuousBackup: {} }), "node a has no"],
  [Kind.NO_BACKUP, (s) => (s.reports.backupMs = 0), "never been backed up"],
  [Kind.NO_BACKUP, (s) => (s.reports.backupMs -= 3 * dayMs), "3d old"],
  [
    Kind.SETTINGS_DIFFER,
    (s) => s.differences.push({ flag: "retention", values: { a: "30d", b: "not set" }, effective: "30d" }),
    "--retention is 30d on a, not set on b; the cluster uses 30d",
  ],
  [Kind.NOT_DURABLE, (s) => (s.options.durable = false), "power failure"],
  [Kind.SHARDS_IDLE, (s) => s.shards.push(s.shard), "has 2 shards"],
  [Kind.AUTHENTICATION_OFF, (s) => (s.keys.open = true), "everybody else is blocked"],
  [Kind.OPEN_TO_ALL, (s) => (s.keys.open = s.options.insecureOpen = true), "every client"],
  [Kind.CERTIFICATE_EXPIRING, (s) => (s.reports.certificateExpiresMs = () => s.nowMs + 13 * dayMs), "in 13d"],
  [Kind.CERTIFICATE_EXPIRED, (s) => (s.reports.certificateExpiresMs = () => s.nowMs), "expired at"],
  [
    Kind.NAMESPACE_FULL,
    (s) => (s.replica.rejectsNewWork = (name?: string) => (name === "acme" ? refuse("DISK_FULL", name) : undefined)),
    "acme",
  ],
  [Kind.NO_WORKER, (s) => waitsFor(s, 11, ReasonCode.noWorker), "queue mail has 1 pending job,"],
  [Kind.WORKERS_CRASHING, (s) => failed(s, FailureKind.LEASE_EXPIRED, 1), jobId],
  [Kind.LEASES_EXPIRING, (s) => failed(s, FailureKind.LEASE_EXPIRED, 0), jobId],
  [Kind.PARKED, (s) => (s.queue.parked = 2), "2 parked workflows"],
  [Kind.DYING, (s) => failed(s, FailureKind.HANDLER, 2), "2 jobs died in queue mail in the last hour (1 still dead)"],
  [Kind.GROWING, (s) => set(s.queue, { pending: 200, enqueuedPerSecond: 1 }) && s.data.trend.push(9, 200), "9 to 200"],
  [Kind.JOBS_WAITING, (s) => waitsFor(s, 11), "waiting for 11m"],
  [
    Kind.BREAKER_TRIPPED,
    (s) => s.data.tripped.push({ name: "crm", namespace: "", key: "acme", keys: 3, probeMs: s.nowMs + 4500 }),
    'limit crm has tripped for key "acme" and 2 other keys, and the next probe is in 5s',
  ],
  [Kind.BUDGET_EXCEEDED, (s) => s.data.budgets.push({ exceeded: true, scope: "global", spentUsd: 5 }), "5.00 USD"],
  [Kind.WEBHOOK_FAILING, (s) => s.data.webhooks.push({ id: "w", enabled: true, dead: 1 }), "1 delivery to webhook w"],
  [
    Kind.WEBHOOK_DROPPING,
    (s) => s.data.webhooks.push({ id: "w", dropped: 7, droppedMs: s.clock.nowMs() }),
    "webhook w has dropped events within the last day (7 in all)",
  ],
  [Kind.HELD_TOO_LONG, (s) => s.data.held.push({ id: jobId, sinceMs: s.nowMs - 2 * dayMs }), "1 held job has"],
];

it("has one row and a case for each kind", () => {
  const kinds = ConditionKindSchema.values.slice(1).map(({ number }) => number);
  const rows = [...serverRows, ...queueRows, ...namespaceRows];
  expect(rows.map(({ kind }) => kind).sort((a, b) => a - b)).toEqual(kinds);
  // A diverged node never evaluates the table. See lost-data.system.test.ts.
  expect(new Set([...cases.map(([kind]) => kind), Kind.NODE_DIVERGED])).toEqual(new Set(kinds));
});

it.each(cases.map(([kind, ...rest]) => [nameOf(kind), ...rest] as const))("finds %s", (kind, fault, says) => {
  const found = conditionsAfter(fault);
  expect(found).toEqual([expect.stringMatching(`^${kind}: `)]);
  expect(found[0]).toContain(says);
});

it.each<[string, (server: Server) => unknown]>([
  ["a healthy server", () => {}],
  ["corvo dev", (s) => set(s.options, { isForDevelopment: true, durable: false }) && (s.reports.backupMs = 0)],
  ["a job that has just become ready", (s) => waitsFor(s, 0.5, ReasonCode.noWorker)],
  ["a paused queue", (s) => set(waitsFor(s, 11), { paused: true })],
  ["a deleted namespace", (s) => set(waitsFor(s, 11, ReasonCode.noWorker), { name: "gone::mail" })],
  ["a temporary queue", (s) => set(waitsFor(s, 11, ReasonCode.noWorker), { name: "acme::celery-temp.results.1" })],
])("finds nothing wrong with %s", (_, change) => expect(conditionsAfter(change)).toEqual([]));

it("logs overdue work as an error, but not right after the process was suspended", () => {
  const server = healthy();
  const lines: string[] = [];
  const tracker = new Tracker(
    logTo((level, message) => lines.push(`${level} ${message}`)),
    server.clock,
  );
  const row = serverRows.find(({ kind }) => kind === Kind.SCHEDULER_STALLED)!;
  const check = (overdueMs: number): string[] => {
    server.clock.advance(1000);
    server.replica.overdueMs = { leases: overdueMs, scheduled: overdueMs };
    tracker.update(evaluate(row, { ...server, name: "a" }));
    return lines.splice(0);
  };

  // A process that wakes up finds everything overdue, and has caught up by the next check.
  expect([check(60_000), check(0)].flat()).toEqual([]);

  expect([check(7000), check(8000)].flat()).toEqual([
    "error scheduled jobs are not starting on time, and expired leases are not being reclaimed on time; node a is 8s late",
  ]);
});
