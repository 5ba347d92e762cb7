// Keeps the leadership away from a node that an operator has drained. Such a node still takes part in elections, because it
// may be the only one that has the whole log. If it wins, it hands over as soon as another node has caught up.
import { repeat } from "@corvo/protocol";
import type { Log } from "../util/log.js";
import { detach } from "../util/uncaught.js";
import { isReachable } from "./group-facts.js";
import type { Membership } from "./membership.js";

const checkMs = 500;
/** Requests wait during a handover, so one that has failed is not repeated sooner than this. */
const pauseAfterFailureMs = 10_000;

/** Reports whether a follower is reachable and has caught up, so that a handover to it is quick. */
export function canTakeOver(membership: Membership, id: number): boolean {
  return isReachable(membership, id) && !membership.reports.isBehind(id) && membership.nodes.isCurrent(id);
}

/** Hands one shard over whenever this node leads it although it is drained. Returns a function that stops this. */
export function handOverWhileDrained(membership: Membership, log: Log): () => void {
  const {
    nodes,
    self,
    health,
    options: { clock },
  } = membership;
  let pausedUntilMs = 0;
  let failures = 0;
  const handOver = async (to: string): Promise<void> => {
    log.info("this node is drained, so it is transferring leadership to another node", { to });
    if (await nodes.handOver(to)) return;
    failures++;
    pausedUntilMs = clock.monotonicMs() + pauseAfterFailureMs;
  };
  return repeat(clock, checkMs, () => {
    if (!membership.takesWrites || !membership.isDrained(self.name) || clock.monotonicMs() < pausedUntilMs) return;
    const ready = nodes
      .all()
      .filter(({ name, voter }) => voter && !membership.isDrained(name))
      .filter(({ id }) => canTakeOver(membership, id));
    const healthy = ready.filter(({ id }) => health?.otherMayLead(id));
    const candidates = healthy.length > 0 ? healthy : ready;
    // Shards choose different successors, and each tries another one after a failure.
    if (candidates.length > 0)
      detach("transferring leadership", handOver(candidates[(self.shard + failures) % candidates.length].name));
  });
}
