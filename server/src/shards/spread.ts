import { moveLeader } from "../cluster/in-all-shards.js";
import type { Membership } from "../cluster/membership.js";
import { isReachable } from "../cluster/status.js";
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
  memberships: readonly Membership[],
  loads: Pick<ShardLoads, "perSecond">,
  log: Log,
): Closable {
  const plan = new SpreadPlan();
  let isMoving = false;
  const carryOut = async ({ shard, to }: Move, { shards }: Layout): Promise<void> => {
    isMoving = true;
    const refusal = await moveLeader(memberships[shard], to);
    isMoving = false;
    if (refusal?.reason !== "UNAVAILABLE") plan.tried(shard, performance.now());
    const facts = { shard, from: shards[shard].leader, to, events_per_second: shards[shard].load };
    if (refusal === undefined) log.info("moved the leader of a shard to spread the load", facts);
    else log.debug("the leader of a shard was not moved", { ...facts, reason: refusal.message });
  };
  const timer = setInterval(() => {
    const layout = isMoving ? undefined : layoutOf(memberships, loads.perSecond);
    const move = plan.next(layout, performance.now());
    if (layout !== undefined && move !== undefined) void carryOut(move, layout);
  }, checkMs);
  return { close: () => clearInterval(timer) };
}

/** Undefined: another node decides, or leaders must stay where they are. */
function layoutOf(memberships: readonly Membership[], loads: readonly number[]): Layout | undefined {
  const [first] = memberships;
  if (!first.takesWrites) return undefined;
  const names = first.members.all().map(({ name }) => name);
  if (!memberships.every((one) => isWhole(one, names))) return undefined;
  return {
    shards: memberships.map(({ leader }, shard) => ({ leader: leader?.name ?? "", load: loads[shard] })),
    takers: names.filter((name) => memberships.every((one) => mayLead(one, name))),
  };
}

/** The shard has a leader and exactly these members. All vote, answer and have a recent state. */
function isWhole(membership: Membership, names: readonly string[]): boolean {
  const { leader, isBehind, reports } = membership;
  const members = membership.members.all();
  if (leader === undefined || isBehind || members.length !== names.length) return false;
  return members.every(
    ({ id, name, voter, rejoining }) =>
      names.includes(name) && voter && !rejoining && isReachable(membership, id) && !reports.isBehind(id),
  );
}

function mayLead({ self, members, health }: Membership, name: string): boolean {
  if (name === self.name) return health?.mayLead === true;
  return members.all().some((member) => member.name === name && health?.otherMayLead(member.id));
}
