// Counts the jobs in a data directory without changing it, for the error with which a server refuses to start. Opening
// a directory writes to it, so this opens a scratch directory of links instead, and copies only the files it writes to.
import { copyFile, cp, lstat, mkdir, readdir, rename, stat, symlink } from "node:fs/promises";
import { join, resolve } from "node:path";
import { nodeDisk } from "@corvo/storage";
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
    await linkFiles(directory, scratch, ["identity", "hard-state", "log", "log-level", "snapshots"]);
    const disk = nodeDisk(scratch);
    const open = disk.open.bind(disk);
    disk.open = async (name, mode) => {
      if (mode === "write" && (await lstat(join(scratch, name))).isSymbolicLink()) {
        await copyFile(join(scratch, name), join(scratch, `${name}.own`));
        await rename(join(scratch, `${name}.own`), join(scratch, name));
      }
      return await open(name, mode);
    };
    return withReplayed(scratch, shards, (engine) => engine.liveJobs + engine.finishedJobs, disk);
  });
}

async function linkFiles(from: string, to: string, only?: readonly string[]): Promise<void> {
  for (const name of await readdir(from)) {
    if (only && !only.includes(name)) continue;
    const [source, target] = [join(from, name), join(to, name)];
    // LevelDB opens its files by itself, so it needs copies of all of them.
    if (name === "log-level") await cp(source, target, { recursive: true, dereference: true });
    else if (!(await stat(source)).isDirectory()) await symlink(source, target);
    else {
      await mkdir(target);
      await linkFiles(source, target);
    }
  }
}
