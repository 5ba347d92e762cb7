import type { EventLog } from "@corvo/engine";
import type { EngineAccess } from "./interfaces.js";
import { commonHash } from "./part-hash.js";
import { ShardedReads } from "./reads.js";
import type { ShardEngine, ShardReads } from "./shard.js";

/** The engines of several shards, used as one. */
export class ShardedEngine extends ShardedReads implements EngineAccess {
  constructor(
    private readonly engines: readonly ShardEngine[],
    events: EventLog,
  ) {
    super(engines, events);
  }

  /** What a caller sees of one shard. */
  inShard(shard: number, caller: Parameters<EngineAccess["reads"]>[0]): ShardReads {
    return this.engines[shard].reads(caller);
  }

  remembers(...[verb, namespace, body, hash]: Parameters<EngineAccess["remembers"]>) {
    return this.engines.some((engine) => engine.remembers(verb, namespace, body, commonHash(hash)));
  }

  shardThatRemembers(...given: Parameters<EngineAccess["remembers"]>): number | undefined {
    const shard = this.engines.findIndex((engine) => engine.remembers(...given));
    return shard === -1 ? undefined : shard;
  }
}
