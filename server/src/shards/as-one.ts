import type { Reads } from "@corvo/engine";
import type { ArchivePlace } from "@corvo/storage";
import type { Group } from "../group.js";
import type { Log } from "../log.js";
import type { ServerOptions } from "../startup/options.js";
import { ShardedCluster } from "./cluster.js";
import { Courier, shareSettings } from "./duties.js";
import { ShardedEngine } from "./engine.js";
import { ShardedEvents } from "./events.js";
import { IdempotencyKeys } from "./idempotency-keys.js";
import type { ArchiveAccess, ReplicaAccess } from "./interfaces.js";
import { ShardLoads } from "./loads.js";
import type { Shards } from "./open.js";
import type { PlaceInShard } from "./reads.js";
import { ShardedReplica } from "./replica.js";
import type { Shard } from "./shard.js";
import { spreadLeaders } from "./spread.js";
import { ShardedView } from "./view.js";

export interface AsOne
  extends Pick<Group, "replica" | "archive" | "view" | "cluster" | "applied" | "holdNotes" | "shardLoads"> {
  /** Executes commands also when another node leads. */
  readonly atLeader: Pick<ReplicaAccess, "submit">;
  stop(): void;
}

/** What services use of the data: that of the only shard itself, or all shards as one. */
export async function asOne(shards: Shards, options: ServerOptions, log: Log): Promise<AsOne> {
  if (shards.length === 1) return onlyOne(shards[0]);
  const [{ membership }] = shards;
  const { clock } = options;
  const engines = shards.map((shard) => shard.replica.engine);
  const events = new ShardedEvents(
    engines.map((one) => one.events),
    options.eventsKept,
    () => engines.reduce((sum, { appliedIndex }) => sum + appliedIndex, 0),
  );
  const engine = new ShardedEngine(engines, events);
  const replicas = shards.map((shard) => shard.replica);
  const keys = new IdempotencyKeys(replicas, shards, clock);
  const couriers = replicas.map(
    (_, source) => new Courier(replicas, source, () => cluster?.leads !== false, keys, clock),
  );
  const begin = async (): Promise<void> => {
    // A stop may have come between a change of the settings and the last copy.
    const refusal = await shareSettings(shards[0].replica.engine, replicas);
    if (refusal !== undefined) throw new Error(`the settings cannot be copied to all shards: ${refusal.message}`);
    events.takeOver();
    setImmediate(() => couriers.forEach((courier) => void courier.wake()));
  };
  const memberships = shards.flatMap((shard) => shard.inGroup ?? []);
  const cluster = membership && new ShardedCluster(membership, memberships, begin);
  if (cluster === undefined) await begin();
  else cluster.follow();
  const loads = new ShardLoads(
    engines.map((one) => one.events),
    clock,
  );
  const spread = cluster && spreadLeaders(memberships, loads, log, clock);
  const views = shards.flatMap((shard) => shard.view ?? []);
  const archive = new ShardedArchive(
    shards.map((shard) => shard.archive),
    engines,
  );
  const replica = new ShardedReplica(shards, engine, archive, couriers, keys, clock);
  return {
    replica,
    atLeader: replica,
    archive,
    cluster,
    view: views.length === 0 ? undefined : new ShardedView(views, engines),
    shardLoads: () => loads.perSecond,
    applied(shard) {
      events.take(shard);
      cluster?.follow();
      couriers[shard].wake();
    },
    async holdNotes() {
      const releases = await Promise.all(couriers.map((courier) => courier.hold()));
      return () => {
        for (const release of releases) release();
      };
    },
    stop() {
      cluster?.stop();
      spread?.close();
      loads.close();
      for (const courier of couriers) courier.stop();
    },
  };
}

function onlyOne({ replica, archive, view, membership, toLeader }: Shard): AsOne {
  return {
    replica,
    atLeader: { submit: (...given) => (toLeader && membership?.hasPeers ? toLeader : replica).submit(...given) },
    archive,
    view,
    cluster: membership,
    applied: () => toLeader?.applied(),
    holdNotes: async () => () => {},
    shardLoads: () => [],
    stop() {},
  };
}

type Found = { seq: number; place: ArchivePlace & PlaceInShard; bytes: Uint8Array };

/** The finished jobs of all shards. The places of records contain their shard. */
class ShardedArchive implements ArchiveAccess {
  constructor(
    private readonly parts: readonly ArchiveAccess[],
    private readonly engines: readonly Pick<Reads, "ownsArchived">[],
  ) {}

  get bytes(): number {
    return this.parts.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  async find(seq: number): Promise<Found | undefined> {
    let found: Found | undefined;
    await this.findEach([seq], (record) => (found = record));
    return found;
  }

  /**
   * Looks into the shards that the sequences name, then into the others, which have jobs that were restored or moved. A
   * void record counts only if there is no other, and is then read again.
   */
  async findEach(seqs: readonly number[], visit: (record: Found) => unknown): Promise<void> {
    const { parts, engines } = this;
    const left = new Set(seqs);
    const voidIn = new Map<number, number>();
    let wantsMore = true;
    const search = async (shardOf: (seq: number) => number | undefined, takesVoid: boolean): Promise<void> => {
      const byShard = parts.map((): number[] => []);
      for (const seq of left) byShard[shardOf(seq) ?? -1]?.push(seq);
      for (const [shard, wanted] of byShard.entries()) {
        if (wanted.length === 0 || !wantsMore) continue;
        await parts[shard].findEach(wanted, ({ seq, place, bytes }) => {
          if (takesVoid || engines[shard].ownsArchived(bytes, place)) {
            left.delete(seq);
            wantsMore = visit({ seq, bytes, place: { ...place, shard } }) !== false;
          } else if (!voidIn.has(seq)) voidIn.set(seq, shard);
          return wantsMore;
        });
      }
    };
    for (let turn = 0; turn < parts.length && left.size > 0; turn++)
      await search((seq) => (seq + turn) % parts.length, false);
    if (voidIn.size > 0) await search((seq) => voidIn.get(seq), true);
  }
}
