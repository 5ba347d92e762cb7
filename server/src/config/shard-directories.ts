// Gives each shard its own directory and peer port, and makes sure that a data directory is always opened with the same
// number of shards.
import { existsSync } from "node:fs";
import { mkdir, readdir, rm, rmdir } from "node:fs/promises";
import { join, resolve } from "node:path";
import {
  copiedSnapshots,
  nodeDisk,
  readWholeFile,
  shardDirectoryName,
  WrongDirectory,
  writeWholeFile,
} from "@corvo/storage";
import { joinHostPort, parseBind } from "./cluster-options.js";
import type { ServerOptions } from "./options.js";

/** This file records the number of shards. A data directory with a single shard does not have it. */
const fileName = "shards.json";

/** Returns a shard's data directory on a server that has several shards. */
export function directoryOfShard(root: string, shard: number): string {
  return join(root, shardDirectoryName(shard));
}

/**
 * Returns the options for one shard, with that shard's own data directory and Raft port. The port is the `--raft-bind`
 * port plus the shard's number.
 */
export function optionsOfShard(options: ServerOptions, shard: number): ServerOptions {
  if (options.shards === 1) return options;
  const { peerBind, peerAddress } = options.cluster;
  const port = peerBind.port === 0 ? 0 : peerBind.port + shard;
  return {
    ...options,
    dataDir: directoryOfShard(options.dataDir, shard),
    cluster: {
      ...options.cluster,
      peerBind: { ...peerBind, port },
      peerAddress: peerAddress === "" ? "" : addressOfShard(peerAddress, shard),
    },
  };
}

const failures = new WeakMap<object, number>();

/**
 * Awaits `work`. If it throws, records which shard the error came from, so that `shardOfFailure` and `withShard` can
 * report that shard later.
 */
export async function inShard<T>(shard: number, work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (cause) {
    failures.set(cause as Error, shard);
    throw cause;
  }
}

/** Returns the shard whose data caused an error, or 0 if that is not known. */
export const shardOfFailure = (cause: unknown): number => failures.get(cause as Error) ?? 0;

/** Prefixes the message of a startup error with the directory of the shard that caused it. */
export function withShard(message: string, cause: unknown, { shards }: Pick<ServerOptions, "shards">): string {
  const shard = shards === 1 ? undefined : failures.get(cause as Error);
  return shard === undefined ? message : `${directoryOfShard("", shard)}: ${message}`;
}

/** Returns a node's peer address for a shard, given its address for shard 0. */
export function addressOfShard(first: string, shard: number): string {
  const { host, port } = parseBind(first);
  return joinHostPort({ host, port: port + shard });
}

/**
 * Checks that the data directory has as many shards as `--raft-shards` says, or records that number in a new directory.
 * The number never changes, because namespaces cannot move between shards.
 */
export async function settleShards({ dataDir, shards }: ServerOptions): Promise<void> {
  const root = resolve(dataDir);
  await mkdir(root, { recursive: true });
  const noted = shardsIn(await readWholeFile(nodeDisk(root), fileName));
  const found = noted ?? (await directoriesIn(root));
  if (noted === shards) return;
  if (found === shards) return await noteShards(root, shards);
  const keepShards =
    "the number of shards in a data directory cannot change; keep that number, or use another directory with --data-dir";
  if (found !== undefined)
    throw new WrongDirectory(
      fileName,
      `the data directory has ${found} shards, not ${shards}; use --raft-shards ${found}`,
      keepShards,
    );
  if (shards === 1) return;
  if (existsSync(join(root, "identity")))
    throw new WrongDirectory(
      "identity",
      `the data directory has one shard, not ${shards}; omit --raft-shards`,
      "to split the data into shards, run corvo backup create FILE, then corvo restore FILE --data-dir NEW --raft-shards N",
    );
  if (existsSync(join(root, "snapshots")) && (await copiedSnapshots(nodeDisk(root))).length > 0)
    throw new WrongDirectory(
      "snapshots",
      `the copied snapshots have one shard, not ${shards}; omit --raft-shards`,
      keepShards,
    );
  await noteShards(root, shards);
}

/** Removes the number of shards from a directory without data, so that a refused start does not decide it. */
export async function forgetShards({ dataDir, shards }: ServerOptions): Promise<void> {
  await rm(join(dataDir, fileName), { force: true });
  // This fails for an operator's link or mount point, which must stay.
  for (let shard = 0; shard < shards; shard++) await rmdir(directoryOfShard(dataDir, shard)).catch(() => {});
}

/** Returns the number of shards in the file, or undefined if it is missing or damaged. */
function shardsIn(file: Uint8Array | undefined): number | undefined {
  try {
    const { shards } = JSON.parse(Buffer.from(file ?? []).toString()) as { shards: unknown };
    return Number.isInteger(shards) ? (shards as number) : undefined;
  } catch {
    return undefined;
  }
}

/** Returns the number of shards according to the directory names, or undefined if there are no such directories. */
async function directoriesIn(root: string): Promise<number | undefined> {
  const names = existsSync(root) ? await readdir(root) : [];
  const numbers = names.flatMap((name) => /^shard-(\d+)$/.exec(name)?.[1] ?? []);
  return numbers.length === 0 ? undefined : Math.max(...numbers.map(Number)) + 1;
}

/** Returns the number of shards in a data directory. */
export async function shardsOf(root: string): Promise<number> {
  return shardsIn(await readWholeFile(nodeDisk(root), fileName)) ?? (await directoriesIn(root)) ?? 1;
}

export function noteShards(root: string, shards: number): Promise<void> {
  return writeWholeFile(nodeDisk(root), fileName, Buffer.from(`${JSON.stringify({ shards })}\n`));
}
