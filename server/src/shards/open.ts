import type { ClusterFile } from "../cluster/cluster-file.js";
import type { Log } from "../log.js";
import type { ServerOptions } from "../startup/options.js";
import { inShard, optionsOfShard, settleShards } from "./directory.js";
import { type LocalShard, openLocalShard, type ShardFiles, type Surroundings } from "./local-shard.js";
import type { Shard } from "./shard.js";
import { ShardThread } from "./thread/shard.js";

/** The first one runs in the main thread. Most servers have no other. */
export type Shards = readonly [LocalShard, ...Shard[]];

export interface ShardsToOpen {
  options: ServerOptions;
  log: Log;
  core: Promise<WebAssembly.Module>;
  onFatal: Surroundings["onFatal"];
  /** HTTP port of this node, and what the cluster has told it, by shard. Undefined: it cannot have other members. */
  member?: { port: number; found: readonly (ClusterFile | undefined)[] };
}

/** Opens the data directory, which must be locked, and starts all shards at the same time. */
export async function openShards(given: ShardsToOpen): Promise<{ shards: Shards; close(): Promise<void> }> {
  const { options, log, core, onFatal, member } = given;
  await settleShards(options);
  const around = (shard: number): Surroundings => ({ shard, options: optionsOfShard(options, shard), log, onFatal });
  const memberIn = (shard: number) => member && { port: member.port, known: member.found[shard] };
  const opened: Pick<ShardFiles<Shard>, "close">[] = [];
  const close = async (): Promise<void> => void (await all(opened.map((one) => one.close())));
  try {
    const threads: ShardThread[] = [];
    for (let shard = 1; shard < options.shards; shard++) threads.push(new ShardThread(around(shard), await core));
    opened.push(...threads);
    const files = await inShard(0, openLocalShard(around(0), { member: memberIn(0) }, core));
    opened.push(files);
    const shared = { clusterId: files.stores.identity.clusterId, key: files.membership?.file.key };
    await all(threads.map((one, i) => inShard(i + 1, one.open({ member: memberIn(i + 1), ...shared }))));
    const started = await all([files, ...threads].map((one, shard) => inShard<Shard>(shard, one.start())));
    const shards = started as unknown as Shards;
    for (const one of threads) one.follow(() => shards[0].replica.engine.level);
    if (files.membership) files.membership.inAllShards = shards.flatMap(({ inGroup }) => inGroup ?? []);
    return { shards, close };
  } catch (cause) {
    await close().catch(() => {}); // the first error is thrown
    throw cause;
  }
}

/** Like `Promise.all`, but rejects only when all have ended, with the error of the first. */
async function all<T>(work: readonly Promise<T>[]): Promise<T[]> {
  await Promise.allSettled(work);
  return Promise.all(work);
}
