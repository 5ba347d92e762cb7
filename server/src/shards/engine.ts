import type { Engine, Reads } from "@corvo/engine";
import { type EventLog, Presence } from "@corvo/engine";
import type { EngineAccess } from "./interfaces.js";
import { commonHash } from "./part-hash.js";
import { ShardedReads } from "./reads.js";

export type Id = { createdMs: number; seq40: number };

/** The engines of several shards, used as one. */
export class ShardedEngine extends ShardedReads implements EngineAccess {
  constructor(
    private readonly engines: readonly Engine[],
    events: EventLog,
  ) {
    super(engines, events);
  }

  /** What a caller sees of one shard. */
  inShard(shard: number, caller: Parameters<EngineAccess["reads"]>[0]): Reads {
    return this.engines[shard].reads(caller);
  }

  /** The `Presence` of many jobs in one shard, with one read. */
  presenceIn(shard: number, ids: readonly Id[]): Uint8Array {
    const jobs = new Float64Array(2 * ids.length);
    for (const [i, { createdMs, seq40 }] of ids.entries()) [jobs[2 * i], jobs[2 * i + 1]] = [createdMs, seq40];
    return this.engines[shard].presenceOf(jobs);
  }

  /** `stateOfLive` of a caller for many jobs, with one read of each shard. */
  statesFor(caller: Parameters<EngineAccess["reads"]>[0], ids: readonly Id[]): (number | undefined)[] {
    const all = this.engines.map((engine) => engine.reads(caller).statesOfLive(ids));
    return ids.map((_, i) => all.find((states) => states[i] !== undefined)?.[i]);
  }

  /** `shardOfLive` for many jobs, with one read of each shard. */
  shardsOfLive(ids: readonly Id[]): (number | undefined)[] {
    const found = ids.map((): number | undefined => undefined);
    const { length } = this.engines;
    for (let shard = 0; shard < length; shard++)
      this.presenceIn(shard, ids).forEach((presence, i) => {
        if (presence === Presence.live && (found[i] === undefined || ids[i].seq40 % length === shard)) found[i] = shard;
      });
    return found;
  }

  remembers(...[verb, namespace, body, hash]: Parameters<EngineAccess["remembers"]>) {
    return this.engines.some((engine) => engine.remembers(verb, namespace, body, commonHash(hash)));
  }

  shardThatRemembers(...given: Parameters<EngineAccess["remembers"]>): number | undefined {
    const shard = this.engines.findIndex((engine) => engine.remembers(...given));
    return shard === -1 ? undefined : shard;
  }
}
