// Computes the next change that brings Raft's configuration closer to the list of nodes in the replicated state.

import { type MemberRecord, Standing } from "@corvo/engine";
import { limits } from "@corvo/protocol";
import { type ConfChange, ConfChangeType, type ConfState } from "@corvo/raft";

/**
 * Returns the leader's next changes to the Raft group, if any, so that it matches the nodes in the state. New nodes
 * start as learners. Learners that have caught up become voters, as long as that leaves an odd number of voters. A
 * replaced voter stays until its successor takes its place in one joint change.
 */
export function nextChange(
  nodes: readonly MemberRecord[],
  conf: Readonly<ConfState>,
  caughtUp: (id: number) => boolean,
): ConfChange[] {
  if (conf.votersOutgoing.length > 0) return [];
  const present = nodes.filter(({ standing }) => standing === Standing.member);
  const former = new Map(nodes.filter(({ standing }) => standing !== Standing.member).map((one) => [one.id, one]));

  const unconfigured = present.find(({ id }) => !conf.voters.includes(id) && !conf.learners.includes(id));
  if (unconfigured !== undefined) return [{ type: ConfChangeType.AddLearner, id: unconfigured.id }];
  const formerLearner = conf.learners.find((id) => former.has(id));
  if (formerLearner !== undefined) return [{ type: ConfChangeType.Remove, id: formerLearner }];

  const staying = conf.voters.filter((id) => !former.has(id)).length;
  const ready = conf.learners.filter(caughtUp);
  const added = ready.slice(0, promotions(staying, ready.length));
  const hasSuccessor = (id: number) =>
    former.get(id)?.standing === Standing.replaced &&
    present.some((one) => one.name === former.get(id)?.name && conf.learners.includes(one.id));
  const removed = conf.voters.filter((id) => former.has(id) && (added.length > 0 || !hasSuccessor(id)));
  if (staying + added.length === 0) return [];
  return [
    ...added.map((id) => ({ type: ConfChangeType.AddVoter, id })),
    ...removed.map((id) => ({ type: ConfChangeType.Remove, id })),
  ];
}

/** Returns how many of the learners that have caught up can become voters, such that the number of voters is odd. */
function promotions(voters: number, ready: number): number {
  const most = Math.min(ready, limits.votersMax - voters);
  return Math.max((voters + most) % 2 === 1 ? most : most - 1, 0);
}
