// Spreads the shard leaders evenly over the healthy nodes, because the leader does most of a shard's work. Only the
// leader of shard 0 starts these leadership transfers, so they happen one at a time. The leadership of shard 0 itself
// is never moved, so that balancing does not undo an operator's `corvo cluster transfer`.
import { type Clock, repeat } from "@corvo/protocol";
import { type GroupFacts, groupFacts } from "../cluster/group-facts.js";
import type { Membership } from "../cluster/membership.js";
import { moveLeader } from "../cluster/membership-changes.js";
import type { Closable } from "../util/closers.js";
import type { Log } from "../util/log.js";
import { detach } from "../util/uncaught.js";

const checkMs = 1000;
/**
 * A shard's leadership is transferred only after this many checks in a row have found a reason to do so, so that a
 * brief problem causes no transfer.
 */
const checksInRow = 3;
/**
 * How long to wait before retrying a failed leadership transfer. The pause is needed because each attempt blocks client
 * requests.
 */
const pauseAfterFailureMs = 30_000;

export interface Move {
  shard: number;
  to: string;
}

/** Starts balancing the shard leaders. `memberships` has this node's membership in each shard. */
export function spreadLeaders(memberships: readonly Membership[], log: Log, clock: Clock): Closable {
  let wanted = 0;
  let pausedUntilMs = 0;
  const carryOut = async ({ shard, to }: Move): Promise<void> => {
    pausedUntilMs = Number.POSITIVE_INFINITY;
    const facts = { shard, from: memberships[shard].leader?.name, to };
    const refusal = await moveLeader(memberships[shard], to).finally(() => (pausedUntilMs = 0));
    if (refusal?.reason === "TRANSFER_FAILED") pausedUntilMs = clock.monotonicMs() + pauseAfterFailureMs;
    if (refusal === undefined) log.info("moved a shard's leadership to another node to balance the load", facts);
    else log.debug("could not move a shard's leadership to another node", { ...facts, reason: refusal.message });
  };
  const close = repeat(clock, checkMs, () => {
    if (clock.monotonicMs() < pausedUntilMs) return;
    const [first] = memberships;
    const move = first.hasPeers && first.takesWrites ? nextMove(memberships.map(groupFacts)) : undefined;
    wanted = move === undefined ? 0 : wanted + 1;
    if (move !== undefined && wanted >= checksInRow) detach("moving the leader of a shard", carryOut(move));
  });
  return { close };
}

/**
 * Chooses the next shard whose leadership should move, and the node that should take over. Returns undefined if all
 * leaders are healthy and the numbers of shards that the nodes lead differ by at most one. It also returns undefined
 * while any shard has no leader.
 */
export function nextMove(groups: readonly Pick<GroupFacts, "leader" | "nodes">[]): Move | undefined {
  const leaders = groups.flatMap(({ leader }) => leader ?? []);
  if (leaders.length < groups.length) return undefined;
  const isHealthy = (name: string): boolean =>
    groups.every(({ nodes }) =>
      nodes.some(
        (one) => one.name === name && one.voter && !one.rejoining && one.isReachable && !one.isBehind && one.mayLead,
      ),
    );
  const shardsOf = (name: string): number => leaders.filter((leader) => leader === name).length;
  const healthy = groups[0].nodes.map(({ name }) => name).filter(isHealthy);
  const [to] = healthy.sort((a, b) => shardsOf(a) - shardsOf(b) || a.localeCompare(b));
  if (to === undefined) return undefined;
  const loadOf = (shard: number): number =>
    healthy.includes(leaders[shard]) ? shardsOf(leaders[shard]) : Number.MAX_SAFE_INTEGER;
  const [shard] = [...leaders.keys()].slice(1).sort((a, b) => loadOf(b) - loadOf(a) || b - a);
  return loadOf(shard) >= shardsOf(to) + 2 ? { shard, to } : undefined;
}
