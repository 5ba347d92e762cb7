// Keeps leadership away from a node that an operator has drained. Such a node still takes part in elections, because it
// may be the only one with the complete log. If it wins, it transfers leadership as soon as another node has caught up.
import { repeat } from "@corvo/protocol";
import type { Log } from "../util/log.js";
import { detach } from "../util/uncaught.js";
import { isReachable } from "./group-facts.js";
import type { Membership } from "./membership.js";

const checkMs = 500;
/**
 * How long to wait before retrying a failed leadership transfer. The pause is needed because each attempt blocks client
 * requests.
 */
const pauseAfterFailureMs = 10_000;

/** Reports whether a follower is reachable and has caught up, so that transferring leadership to it would be quick. */
export function canTakeOver(membership: Membership, id: number): boolean {
  return isReachable(membership, id) && !membership.reports.isBehind(id) && membership.nodes.isCurrent(id);
}

/**
 * Starts a timer that transfers the shard's leadership to another node whenever this node is the leader although an
 * operator has drained it. Returns a function that stops the timer.
 */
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
    // The shard's number selects the candidate, so that different shards move to different nodes. After a failed
    // transfer, the next candidate is tried.
    if (candidates.length > 0)
      detach("transferring leadership", handOver(candidates[(self.shard + failures) % candidates.length].name));
  });
}
