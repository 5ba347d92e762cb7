// Logs the elections that this node sees.

import type { Log } from "../util/log.js";
import type { GroupFacts } from "./group-facts.js";

/**
 * Returns a function that logs any leader changes since its previous call. Shards that have the same old and new leader
 * are reported in one line.
 */
export function watchLeaders(read: () => readonly GroupFacts[], log: Log): () => void {
  const known = read().map(({ leader }) => leader);
  return () => {
    const moves = new Map<string, { leader: string; previous?: string; shards: number[] }>();
    for (const [shard, { leader }] of read().entries()) {
      const previous = known[shard];
      if (leader === undefined || leader === previous) continue;
      const key = `${previous} ${leader}`;
      moves.set(key, { leader, ...(previous && { previous }), shards: [...(moves.get(key)?.shards ?? []), shard] });
      known[shard] = leader;
    }
    for (const { shards, ...names } of moves.values())
      log.info("a new leader was elected", {
        ...names,
        ...(shards.length < known.length && { shards: shards.join(",") }),
      });
  };
}
