import type { Membership } from "../cluster/membership.js";
import { isReachable } from "../cluster/status.js";
import type { Closable } from "../startup/closers.js";

const checkMs = 1000;
/** A node that took no leadership, or gave it back, is asked again after a pause that doubles each time. */
const firstPauseMs = 5_000;
const pauseMsMax = 60_000;

/**
 * Spreads the leaders of the shards over the nodes: shard i prefers member i. Each leader decides for itself. That of the
 * first shard stays where it is, because it answers all calls.
 */
export function spreadLeaders(memberships: readonly Membership[]): Closable {
  const turns = memberships.map(() => ({ nextMs: 0, pauseMs: firstPauseMs }));
  const timer = setInterval(() => {
    for (const [shard, membership] of memberships.entries()) {
      const to = shard > 0 && membership.takesWrites ? preferred(membership, shard) : undefined;
      const turn = turns[shard];
      if (to === undefined || to === membership.self.name || performance.now() < turn.nextMs) continue;
      turn.nextMs = performance.now() + turn.pauseMs;
      turn.pauseMs = Math.min(2 * turn.pauseMs, pauseMsMax);
      void membership.members.handOver(to);
    }
  }, checkMs);
  return { close: () => clearInterval(timer) };
}

/** Undefined: the members are changing, or one does not answer or is behind, so leaders stay where they are. */
function preferred(membership: Membership, shard: number): string | undefined {
  const members = membership.members.all();
  const isWhole = members.every(
    ({ id, voter }) => voter && isReachable(membership, id) && membership.members.isCurrent(id),
  );
  if (!isWhole) return undefined;
  return members.map(({ name }) => name).sort()[shard % members.length];
}
