// The two times that an operator chooses for a cluster, and everything that Raft derives from them.

export interface Timing {
  /** How often the leader sends heartbeats. It is also the length of one tick of the core. */
  heartbeatMs: number;
  /** How long a leader may be silent before a follower helps to elect another one. `Watch` enforces it. */
  electionTimeoutMs: number;
}

export const defaultTiming: Timing = { heartbeatMs: 100, electionTimeoutMs: 1000 };

/** An election timeout must span this many heartbeats, so that a few late ones do not cause an election. */
export const heartbeatsPerTimeoutMin = 5;

/**
 * Returns the options of `RaftNode` for a timing. The core's own timeout is only a fallback for failed elections. It is
 * half as long again, so that the core never votes sooner than `Watch` would, although it counts whole ticks.
 */
export function coreTiming({ heartbeatMs, electionTimeoutMs }: Timing): { tickMs: number; electionTicks: number } {
  return { tickMs: heartbeatMs, electionTicks: Math.ceil((1.5 * electionTimeoutMs) / heartbeatMs) };
}
