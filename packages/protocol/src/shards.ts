/** More shards than a machine has processors only cost. */
export const shardsMax = 16;

const offsetBasis = 0x811c9dc5;
const prime = 0x01000193;

/**
 * The shard of a queue: FNV-1a with 32 bits, modulo the number of shards. `name`: its name in the whole server, like
 * `acme::mail`. A queue never changes its shard, so neither may this function.
 */
export function shardOfQueue(name: Uint8Array, shards: number): number {
  let hash = offsetBasis;
  for (let i = 0; i < name.length; i++) hash = Math.imul(hash ^ name[i], prime);
  return (hash >>> 0) % shards;
}
