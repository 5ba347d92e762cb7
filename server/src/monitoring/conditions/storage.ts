// The conditions of a node's disk, memory and archive. All shards share the disk and the memory, so each problem is
// reported once per node.
import { timestampMs } from "@bufbuild/protobuf/wkt";
import { ConditionKind as Kind } from "@corvo/gen/corvo/v1/condition_pb.js";
import { byteText, plural, shortDuration } from "@corvo/protocol";
import { freeMemory } from "./free-memory.js";
import { error, type Found, type Node, notice, type ServerRow, warning } from "./row.js";

/** Disk space is low if less than this share of the disk is free, and less than `lowBytes`. */
const lowShare = 0.15;
const lowBytes = 10 * 1024 ** 3;
/** Three days leave time to act before a weekend. */
const soonMs = 3 * 86_400_000;
const hangingMs = 3000;
const slowSyncMs = 100;

const freeSpace =
  "enlarge the disk, or free some space: corvo status shows what uses it, and corvo job purge deletes finished jobs, including dead ones";

const growthCauses: Readonly<Record<string, [what: string, remedy: string]>> = {
  finished: [
    "finished jobs",
    "find the largest queues with corvo queue list and keep fewer of their jobs with corvo retention set",
  ],
  unfinished: ["a growing backlog", "find the backlog with corvo queue list and start more workers"],
  other: ["the files of other programs", "find those files with du and move them"],
};

const isDiskFull = ({ shards }: Node): boolean => shards.some((shard) => shard.isDiskFull);

function forecast({ name, reports: { diskForecast }, clock }: Node, isSoon: boolean): Found | undefined {
  if (diskForecast?.fullAt === undefined) return undefined;
  const leftMs = Math.max(60_000, timestampMs(diskForecast.fullAt) - clock.nowMs());
  if (leftMs < soonMs !== isSoon) return undefined;
  const [what, remedy] = growthCauses[diskForecast.cause];
  const growth = byteText(Number(diskForecast.growthBytesPerDay));
  return {
    message: `the disk of node ${name} will be full in about ${shortDuration(leftMs)}: it gains ${growth} a day, mostly from ${what}`,
    remedy: `enlarge the disk, or ${remedy}`,
  };
}

const ofDisk = { about: "node", area: "disk" } as const;
const ofArchive = {
  about: "node",
  area: "archive",
  isPrivate: true,
  runbook: "docs/operations/troubleshooting.md#records-in-the-archive-are-damaged",
} as const;

export const storageRows: readonly ServerRow[] = [
  {
    kind: Kind.DISK_FULL,
    severity: error,
    ...ofDisk,
    status: "read_only",
    find: (node) =>
      isDiskFull(node) && { message: `disk full on node ${node.name}; it rejects new jobs, but workers can go on` },
    remedy: freeSpace,
    runbook: "docs/operations/troubleshooting.md#the-disk-is-filling-up",
  },
  {
    kind: Kind.MEMORY_FULL,
    severity: error,
    about: "node",
    area: "node",
    status: "read_only",
    find({ name, shards }) {
      // The shards share the memory, so the one that takes the most knows the cause.
      const full = shards
        .map(({ replica }) => ({ engine: replica.engine, refusal: replica.rejectsNewWork(undefined, "largeQueue") }))
        .sort((a, b) => b.engine.namespaceBytes - a.engine.namespaceBytes)
        .find(({ refusal }) => refusal?.reason === "MEMORY_FULL");
      if (full?.refusal === undefined) return undefined;
      const waiting = shards.reduce((sum, { replica }) => sum + replica.engine.jobsWaitingForMemory, 0);
      const workflows = waiting > 0 ? ` Workflows that wait for memory: ${waiting}.` : "";
      const message = `memory full on node ${name}: ${full.refusal.message}${workflows}`;
      return { message, remedy: freeMemory[full.engine.memoryCause()] };
    },
    runbook: "docs/operations/troubleshooting.md#jobs-are-rejected",
  },
  {
    kind: Kind.DISK_FAILED,
    severity: error,
    ...ofDisk,
    status: "disk_failed",
    find: ({ name, reports: { writable } }) =>
      writable instanceof Error && { message: `node ${name} cannot read its data directory: ${writable.message}` },
    remedy: "check its disk and its system log",
  },
  {
    kind: Kind.DISK_ALMOST_FULL,
    severity: error,
    ...ofDisk,
    status: "disk_full",
    find(node) {
      const { writable } = node.reports;
      if (writable instanceof Error || writable >= node.options.logSegmentBytes || isDiskFull(node)) return undefined;
      return {
        message: `only ${byteText(writable)} are free on node ${node.name}, which is less than one log segment`,
      };
    },
    remedy: freeSpace,
    runbook: "docs/operations/troubleshooting.md#the-disk-is-filling-up",
  },
  {
    kind: Kind.DISK_LOW,
    severity: warning,
    ...ofDisk,
    find({ name, reports }) {
      const { freeBytes, totalBytes } = reports.diskSpace();
      const message = `disk space is low on node ${name}: ${byteText(freeBytes)} of ${byteText(totalBytes)} are free`;
      return freeBytes < Math.min(lowBytes, lowShare * totalBytes) && { message };
    },
    remedy: freeSpace,
    runbook: "docs/operations/troubleshooting.md#the-disk-is-filling-up",
  },
  {
    kind: Kind.DISK_FULL_SOON,
    severity: warning,
    ...ofDisk,
    isPrivate: true,
    find: (node) => forecast(node, true),
    runbook: "docs/operations/troubleshooting.md#the-disk-is-filling-up",
  },
  {
    kind: Kind.DISK_FILLING,
    severity: notice,
    ...ofDisk,
    isPrivate: true,
    find: (node) => forecast(node, false),
    runbook: "docs/operations/troubleshooting.md#the-disk-is-filling-up",
  },
  {
    kind: Kind.DISK_HANGING,
    severity: error,
    ...ofDisk,
    find: ({ name, load: { syncingMs }, clock }) =>
      syncingMs >= hangingMs && {
        message: `the disk is not responding on node ${name}, so it cannot confirm writes`,
        sinceMs: clock.nowMs() - syncingMs,
      },
    remedy: "check the system log for disk errors, and whether another process saturates the disk",
    runbook: "docs/operations/troubleshooting.md#the-server-is-slow",
  },
  {
    kind: Kind.DISK_SLOW,
    severity: warning,
    ...ofDisk,
    find({ name, reports, clock }) {
      const medianMs = Math.round(reports.syncTimes.median(clock.monotonicMs()));
      const message = `syncs to the disk are slow on node ${name}: they take about ${medianMs} ms, which can delay every write`;
      return medianMs > slowSyncMs && { message };
    },
    remedy: "check its system log, its volume's I/O limits and its CPU load",
    runbook: "docs/operations/troubleshooting.md#the-server-is-slow",
    logAfterMs: 10_000,
  },
  {
    kind: Kind.RECORDS_LOST,
    severity: error,
    ...ofArchive,
    find({ name, reports }) {
      const { lostRecords = 0, lostJobIds = [], formerDataDirs = [] } = reports.archive() ?? {};
      if (lostRecords === 0) return undefined;
      const jobs = lostJobIds.length > 0 ? `affected jobs: ${lostJobIds.join(", ")}` : "the affected jobs are unknown";
      const former =
        formerDataDirs.length > 0 ? `; its old files in ${formerDataDirs.join(", ")} may still have a copy` : "";
      return {
        message: `node ${name} has ${plural(lostRecords, "damaged record")} without any intact copy; ${jobs}${former}`,
      };
    },
    remedy:
      "all other jobs are safe. Check the disk, get the affected jobs from an earlier backup if you need them, and then delete them. Until then, deleted jobs in the same file are not erased",
  },
  {
    kind: Kind.RECORDS_DAMAGED,
    severity: error,
    ...ofArchive,
    find({ name, reports }) {
      const { damagedRecords = 0, problem } = reports.archive() ?? {};
      const message = `node ${name} cannot repair ${plural(damagedRecords, "damaged record")} yet${problem && `: ${problem}`}`;
      return damagedRecords > 0 && { message };
    },
    remedy: "make sure that all nodes are running and that this one has free disk space; it then repairs itself",
    logAfterMs: 10_000,
  },
  {
    kind: Kind.ARCHIVE_UNCHECKED,
    severity: warning,
    ...ofArchive,
    find({ name, reports }) {
      const { damagedRecords, problem = "" } = reports.archive() ?? {};
      return (
        problem !== "" && !damagedRecords && { message: `node ${name} cannot check or rewrite its archive: ${problem}` }
      );
    },
    remedy: "read the node's log",
  },
  {
    kind: Kind.RECORDS_REPAIRED,
    severity: warning,
    ...ofArchive,
    find({ name, reports }) {
      const repaired = reports.archive()?.repairedRecords ?? 0;
      return (
        repaired > 0 && { message: `node ${name} has repaired ${plural(repaired, "damaged record")} since it started` }
      );
    },
    remedy: "check its disk, and replace it if the number grows",
  },
];
