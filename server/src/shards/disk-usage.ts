// Finds out what uses the space in this node's data directory, for the cluster status and the metrics. It counts
// allocated disk blocks instead of file lengths, because some files are sparse.
//
// The archive of finished jobs keeps track of its own size. All other files are measured in the background, so that a
// status request never waits for an unresponsive disk.
import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { repeat } from "@corvo/protocol";
import type { ServerOptions } from "../config/options.js";
import { optionsOfShard } from "../config/shard-directories.js";
import { sharedRun } from "../util/shared-run.js";
import { detach } from "../util/uncaught.js";
import { type Shard, sumOver } from "./shard.js";

const measureEveryMs = 10_000;

/** The disk space in bytes for each purpose. `DiskUsage` in cluster.proto describes the fields. */
export type DiskUsage = Record<
  "unfinished" | "finished" | "reclaimable" | "log" | "snapshot" | "searchIndex" | "reserved",
  number
>;

type FileUsage = Pick<DiskUsage, "log" | "snapshot" | "searchIndex" | "reserved">;

/** Measures the data directory in the background, and reports the latest result without waiting for the disk. */
export class DiskUsageMeter {
  readonly close: () => void;
  private files: readonly FileUsage[] = [];

  /** Measures the files now. That also happens every 10 seconds. */
  readonly measure = sharedRun(async () => {
    this.files = await Promise.all(
      this.shards.map((shard) => measureFiles(optionsOfShard(this.options, shard.number).dataDir, shard)),
    );
  });

  constructor(
    private readonly shards: readonly Shard[],
    private readonly options: ServerOptions,
  ) {
    this.close = repeat(options.clock, measureEveryMs, () => detach("measuring the disk usage", this.measure()));
  }

  /** Returns the usage of all shards together. */
  read(): DiskUsage {
    const archives = this.shards.map(archiveUsage);
    return {
      unfinished: sumOver(archives, ({ unfinished }) => unfinished),
      finished: sumOver(archives, ({ finished }) => finished),
      reclaimable: sumOver(archives, ({ reclaimable }) => reclaimable),
      log: sumOver(this.files, ({ log }) => log),
      snapshot: sumOver(this.files, ({ snapshot }) => snapshot),
      searchIndex: sumOver(this.files, ({ searchIndex }) => searchIndex),
      reserved: sumOver(this.files, ({ reserved }) => reserved),
    };
  }
}

function archiveUsage({ archive, replica }: Shard): Pick<DiskUsage, "unfinished" | "finished" | "reclaimable"> {
  const { unfinishedBytes, finishedBytes } = replica.engine.archiveUsage;
  const liveBytes = unfinishedBytes + finishedBytes;
  const reclaimable = Math.max(0, sumOver(archive.segments(), (number) => archive.storedBytes(number)) - liveBytes);
  // Besides job data, the job storage files contain indexes and partly used blocks. `scale` spreads this overhead over
  // unfinished and finished jobs in proportion to their sizes.
  const scale = liveBytes === 0 ? 0 : Math.max(1, (archive.bytes - reclaimable) / liveBytes);
  return { unfinished: Math.round(scale * unfinishedBytes), finished: Math.round(scale * finishedBytes), reclaimable };
}

async function measureFiles(dataDir: string, { stores }: Shard): Promise<FileUsage> {
  const logFiles = await allocatedIn(join(dataDir, "log"));
  // Log files are preallocated with zeros. Only the part that holds entries counts as `log`, and the rest counts as
  // `reserved`.
  const log = Math.min(logFiles, stores.log.bytes);
  return {
    log: log + (await allocatedIn(join(dataDir, "log-level"))),
    snapshot: await allocatedIn(join(dataDir, "snapshots")),
    searchIndex: await allocatedIn(join(dataDir, "view")),
    reserved: logFiles - log + (await allocated(join(dataDir, "snapshots/archive/reserve"))),
  };
}

/**
 * Returns the disk space in bytes of the files in a directory, without its subdirectories. It checks one file at a
 * time, so that the Node.js thread pool stays free for writes to the Raft log.
 */
async function allocatedIn(directory: string): Promise<number> {
  let bytes = 0;
  for (const name of await readdir(directory).catch(() => [])) bytes += await allocated(join(directory, name));
  return bytes;
}

/**
 * Returns the disk space of a file. A missing file counts as empty, because files are created and deleted all the time.
 */
async function allocated(path: string): Promise<number> {
  const found = await stat(path).catch(() => undefined);
  return found?.isFile() ? 512 * found.blocks : 0;
}
