// Tells when a node's state has caught up with its files. After a restart or a copy from another node, the archive can
// lack records to which the state still refers, because the entries that made them garbage have not been applied yet.

import type { RaftNode } from "@corvo/raft";
import type { Replica } from "./replica.js";

/** A follower that is busy can be some seconds behind its leader. */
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
