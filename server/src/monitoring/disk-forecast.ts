// Keeps the forecast of when this node's disk will be full up to date. All shards share the disk, so they are measured
// together. The growth rates are saved in a file, so that a restart does not reset the forecast and clear an active
// alert.
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { create } from "@bufbuild/protobuf";
import { DiskForecastSchema } from "@corvo/gen/corvo/v1/cluster_pb.js";
import { repeat } from "@corvo/protocol";
import { defaultRetention } from "../features/retention/retention.js";
import type { NodeDeps } from "../shards/deps.js";
import { sumOver } from "../shards/shard.js";
import type { Closable } from "../util/closers.js";
import { replaceFile } from "../util/files.js";
import { timestamp } from "../util/messages.js";
import { DiskGrowth, type DiskMeasurement, type GrowthHistory } from "./disk-growth.js";

const fileName = "disk-growth";
const measureEveryMs = 10_000;
const measurementsPerSave = 30;
/**
 * The part of the search index's size that does not depend on the number of jobs. The index's write-ahead log can reach
 * this size even with very few jobs.
 */
const fixedIndexBytes = 32 * 1024 * 1024;

export async function forecastDisk(node: NodeDeps): Promise<Closable> {
  const { options, clock, reports, log } = node;
  const growth = new DiskGrowth(await loadHistory(options.dataDir));
  let saving = Promise.resolve();
  let saved = growth.history.measurements;
  const update = (): void => {
    growth.observe(measure(node));
    const forecast = growth.forecast();
    if (forecast === undefined) return;
    const { bytesPerDay, fullInMs, cause } = forecast;
    reports.diskForecast = create(DiskForecastSchema, {
      growthBytesPerDay: BigInt(Math.round(bytesPerDay)),
      ...(Number.isFinite(fullInMs) && { fullAt: timestamp(Math.round(clock.nowMs() + fullInMs)), cause }),
    });
    if (growth.history.measurements < saved + measurementsPerSave) return;
    saved = growth.history.measurements;
    saving = saving
      .then(() => replaceFile(options.dataDir, fileName, JSON.stringify(growth.history)))
      .catch((error: Error) => log.debug("cannot save the disk's growth rates", { error: error.message }));
  };
  await reports.readDisk(clock.nowMs());
  update();
  const stop = repeat(clock, measureEveryMs, update);
  return {
    close() {
      stop();
      return saving;
    },
  };
}

/**
 * Loads the saved growth rates. Returns undefined if the file is missing or damaged, and the rates are then measured
 * again.
 */
async function loadHistory(dataDir: string): Promise<GrowthHistory | undefined> {
  try {
    const history: GrowthHistory = JSON.parse(await readFile(join(dataDir, fileName), "utf8"));
    const numbers = [history.measurements, ...Object.values(history.totals), ...Object.values(history.arrivals)].flat();
    const [long, short] = history.totals.elapsedMs!;
    return numbers.every((number) => Math.abs(number) < 2 ** 53) && long > 1e4 && short > 1e4 ? history : undefined;
  } catch {
    return undefined;
  }
}

/** Measures the disk. Returns undefined while the node is catching up, or if the disk's size is unknown. */
function measure(node: NodeDeps): DiskMeasurement | undefined {
  const { shards, reports, diskUsage, clock } = node;
  const { freeBytes, totalBytes } = reports.diskSpace();
  if (totalBytes === 0 || shards.some(({ membership }) => membership?.isBehind)) return undefined;
  const usage = diskUsage.read();
  const archives = shards.map(({ replica }) => replica.engine.archiveUsage);
  const jobBytes = sumOver(archives, ({ finishedBytes, unfinishedBytes }) => finishedBytes + unfinishedBytes);
  const indexBytes = usage.finished + usage.unfinished + usage.searchIndex - jobBytes;
  const queues = shards.flatMap(({ number, replica }) =>
    replica.engine.retainedByQueue().map((queue) => [`${number}/${queue.serial}`, queue] as const),
  );
  return {
    atMs: clock.monotonicMs(),
    freeBytes,
    queues: new Map(queues),
    finishedBytesMax: defaultRetention(node).maxBytes,
    overhead: 1 + indexBytes / (jobBytes + shards.length * fixedIndexBytes),
    unfinishedBytes: sumOver(archives, ({ unfinishedBytes }) => unfinishedBytes),
    otherBytes: totalBytes - freeBytes - sumOver(Object.values(usage), (bytes) => bytes),
  };
}
