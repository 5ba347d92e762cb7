import { LeadershipCommandReader } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import type { Command } from "../state/command.js";
import type { State } from "../state/state.js";
import { Hashed } from "../tables/rolling-hash.js";

const reader = new LeadershipCommandReader();

/**
 * A node has become the leader, or the leader has stalled. That time does not count for leases. `beforeMs` is the serving time
 * before this entry, which never decreases, whatever the command says.
 */
export function leadership(s: State, c: Command, beforeMs: number): void {
  const { pauseMs } = reader.read(c.buf, c.start, c.end);
  s.pausedMs = Math.max(s.pausedMs, Math.min(s.pausedMs + pauseMs, s.logTimeMs - beforeMs));
  s.hash.mix(Hashed.leadership, s.pausedMs, pauseMs);
}
