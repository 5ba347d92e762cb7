// The one figure that metrics, the dashboard and the CLI compare with `--max-memory`.
import type { Shard } from "./shard.js";

/** Returns the memory that counts against the limit, as the shard that is nearest to the limit counts it. */
export function usedMemoryBytes(shards: readonly Pick<Shard, "replica">[]): number {
  return Math.max(...shards.map(({ replica }) => replica.countedMemoryBytes));
}
