import type { Membership } from "../cluster/membership.js";
import { isReachable } from "../cluster/status.js";
import type { Closable } from "../startup/closers.js";

const checkMs = 1000;
/** A node that took no leadership, or gave it back, is not asked again for so long. */
const pauseMs = 60_000;

/**
 * Spreads the leaders of the shards over the nodes: shard i prefers member i. Each leader decides for itself. That of the
 * first shard stays where it is, because it answers all calls.
 */
export function spreadLeaders(memberships: readonly Membership[]): Closable {
  const askedMs = memberships.map(() => Number.NEGATIVE_INFINITY);
  const timer = setInterval(() => {
    for (const [shard, membership] of memberships.entries()) {
      const to = shard > 0 && membership.takesWrites ? preferred(membership, shard) : undefined;
      if (to === undefined || to === membership.self.name || performance.now() - askedMs[shard] < pauseMs) continue;
      askedMs[shard] = performance.now();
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
