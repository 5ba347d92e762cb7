import { EndSessionCommandReader } from "@corvo/gen/corvo/internal/v1/auth_fast.js";
import type { Command } from "../state/command.js";
import type { State } from "../state/state.js";
import { EntityKind, noNamespace } from "../tables/entities.js";

const reader = new EndSessionCommandReader();
const nothing = new Uint8Array(0);
const sessionsMax = 100_000;

/**
 * Remembers that a user has signed out, until the session would have ended. All sessions last equally long, so the
 * oldest rows end first.
 */
export function endSession(s: State, c: Command): void {
  const { entities: e } = s;
  const kind = EntityKind.endedSession;
  for (let row = e.first(kind); row !== -1; row = e.first(kind)) {
    if (e.num(row, 0) > s.logTimeMs && e.count(kind) < sessionsMax) break;
    e.remove(row);
  }
  const r = reader.read(c.buf, c.start, c.end);
  if (r.expiresAtMs <= s.logTimeMs || e.find(kind, noNamespace, c.buf, r.idStart, r.idEnd) !== -1) return;
  e.setNum(e.add(kind, noNamespace, c.buf, r.idStart, r.idEnd, nothing, 0, 0), 0, r.expiresAtMs);
}
