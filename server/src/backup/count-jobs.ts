// Counts the jobs in a data directory without changing it, for the error with which a server refuses to start. Opening
// a directory writes to it, so this opens a temporary copy of the files that hold its state.
import { constants, cp, readdir } from "node:fs/promises";
import { join, resolve } from "node:path";
import { directoryOfShard, shardsOf } from "../config/shard-directories.js";
import { withScratch } from "../util/files.js";
import { withReplayed } from "./recover-cluster.js";

/** Returns the number of live and finished jobs, or undefined if the directory cannot be read. */
export async function countJobs(dataDir: string): Promise<number | undefined> {
  try {
    const root = resolve(dataDir);
    const shards = await shardsOf(root);
    let jobs = 0;
    for (let shard = 0; shard < shards; shard++)
      jobs += await countInShard(shards === 1 ? root : directoryOfShard(root, shard), shards);
    return jobs;
  } catch {
    // The caller is about to report a more important error.
    return undefined;
  }
}

function countInShard(directory: string, shards: number): Promise<number> {
  return withScratch("count", async (scratch) => {
    const options = { recursive: true, dereference: true, mode: constants.COPYFILE_FICLONE };
    for (const name of await readdir(directory))
      if (["identity", "hard-state", "log", "log-level", "snapshots"].includes(name))
        await cp(join(directory, name), join(scratch, name), options);
    return withReplayed(scratch, shards, (engine) => engine.liveJobs + engine.finishedJobs);
  });
}
