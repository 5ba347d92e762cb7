// The commands that the leader logs by itself: ticks, changes of leadership and hash comparisons.

import { LeadershipCommandSchema, StateHashCommandSchema } from "@corvo/gen/corvo/internal/v1/log_pb.js";
import { Verb } from "@corvo/protocol";
import { internalCommand, rawCommand } from "../core/feature.js";
import type { State } from "../core/state.js";
import { ensure } from "../core/tables/invariant.js";
import { Hashed } from "../core/tables/rolling-hash.js";
import { tick } from "./time.js";

export const leaderCommands = [
  rawCommand(Verb.TICK, (s) => void tick(s)),
  internalCommand(Verb.LEADERSHIP, LeadershipCommandSchema, (s, { pauseMs }) => pause(s, Number(pauseMs))),
  internalCommand(Verb.STATE_HASH, StateHashCommandSchema, (s, { index, hashLow, hashHigh }) => {
    // If the hashes differ, one of the two states is wrong, so this replica stops.
    ensure(s.hash.agrees(Number(index), hashLow, hashHigh), `the state after index ${index} differs from the leader's`);
  }),
];

/** Stops serving time for the duration of an outage or a stall of the leader. It never goes backwards. */
function pause(s: State, pauseMs: number): void {
  s.pausedMs = Math.max(s.pausedMs, Math.min(s.pausedMs + pauseMs, s.logTimeMs - s.servingBeforeMs));
  s.hash.mix(Hashed.leadership, s.pausedMs, pauseMs);
}
