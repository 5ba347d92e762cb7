// Detects when a node has caught up with the leader after a start. Until then, its state can refer to archive records
// that were already erased, because it has not yet applied the entries that made them garbage.

import type { RaftNode } from "@corvo/raft";
import type { Replica } from "./replica.js";

/** This timeout is generous, because a busy follower can be several seconds behind its leader. */
const readTimeoutMs = 10_000;

/**
 * Returns a function that reports whether this node has applied every entry that was committed before it started. Call it
 * regularly, because a follower asks the leader in the background. Once the result is true, it stays true.
 */
export function watchCatchingUp(
  raft: Pick<RaftNode, "role" | "leaderId" | "readIndex">,
  replica: Pick<Replica, "serving">,
): () => boolean {
  let hasCaughtUp = false;
  return () => {
    hasCaughtUp ||= replica.serving;
    // A follower's own commit index proves nothing, because it never exceeds the end of the follower's log.
    if (!hasCaughtUp && raft.role !== "leader" && raft.leaderId !== 0)
      void raft.readIndex(readTimeoutMs).then((index) => (hasCaughtUp ||= index !== undefined));
    return hasCaughtUp;
  };
}
