import { type Clock, repeat } from "@corvo/protocol";
import type { GroupFacts, InGroup } from "../cluster/in-group.js";
import type { Log } from "../log.js";
import type { Closable } from "../startup/closers.js";
import type { ShardLoads } from "./loads.js";
import { type Layout, type Move, SpreadPlan } from "./spread-plan.js";

const checkMs = 1000;

/**
 * Spreads the leaders of the shards over the nodes by their load. Only the leader of the first shard decides, so there is one
 * move at a time.
 */
export function spreadLeaders(
  memberships: readonly InGroup[],
  loads: Pick<ShardLoads, "perSecond">,
  log: Log,
  clock: Clock,
): Closable {
  const plan = new SpreadPlan();
  let isMoving = false;
  const carryOut = async ({ shard, to }: Move, { shards }: Layout): Promise<void> => {
    isMoving = true;
    const refusal = await memberships[shard].moveLeader(to);
    isMoving = false;
    if (refusal?.reason !== "UNAVAILABLE") plan.tried(shard, clock.monotonicMs());
    const facts = { shard, from: shards[shard].leader, to, events_per_second: shards[shard].load };
    if (refusal === undefined) log.info("moved the leader of a shard to spread the load", facts);
    else log.debug("the leader of a shard was not moved", { ...facts, reason: refusal.message });
  };
  const close = repeat(clock, checkMs, () => {
    const layout = isMoving ? undefined : layoutOf(memberships, loads.perSecond);
    const move = plan.next(layout, clock.monotonicMs());
    if (layout !== undefined && move !== undefined) void carryOut(move, layout);
  });
  return { close };
}

/** Undefined: another node decides, or leaders must stay where they are. */
function layoutOf(memberships: readonly InGroup[], loads: readonly number[]): Layout | undefined {
  if (!memberships[0].facts().takesWrites) return undefined;
  const groups = memberships.map((one) => one.facts());
  const names = groups[0].members.map(({ name }) => name);
  if (!groups.every((one) => isWhole(one, names))) return undefined;
  const mayLead = (name: string): boolean =>
    groups.every(({ members }) => members.some((one) => one.name === name && one.mayLead));
  return {
    shards: groups.map(({ leader = "" }, shard) => ({ leader, load: loads[shard] })),
    takers: names.filter(mayLead),
  };
}

/** The shard has a leader and exactly these members. All vote, answer and have a recent state. */
function isWhole({ leader, isBehind, members }: GroupFacts, names: readonly string[]): boolean {
  if (leader === undefined || isBehind || members.length !== names.length) return false;
  return members.every(
    (one) => names.includes(one.name) && one.voter && !one.rejoining && one.isReachable && !one.isBehind,
  );
}
