import { EndSessionCommandReader } from "@corvo/gen/corvo/internal/v1/auth_fast.js";
import { type Refusal, refuse } from "@corvo/protocol";
import type { Command } from "../state/command.js";
import type { State } from "../state/state.js";
import { EntityKind, noNamespace } from "../tables/entities.js";

/** Numbers of an ended session, in Unix milliseconds. */
export const EndedSessionNumber = {
  /** When it would have ended. */
  expiresAtMs: 0,
  /** All sessions of its user that expire by this time are over, too. */
  allUntilMs: 1,
} as const;

const { expiresAtMs, allUntilMs } = EndedSessionNumber;
const kind = EntityKind.endedSession;
const reader = new EndSessionCommandReader();
const sessionsMax = 100_000;
const sessionsOfUserMax = 16;

/**
 * Remembers that a user has signed out, until the session would have ended. No ended session becomes valid again: when
 * a user has too many, the oldest row is replaced by the end of all sessions of this user that are as old.
 */
export function endSession(s: State, c: Command): Refusal | undefined {
  const { entities: e } = s;
  const neededUntilMs = (row: number): number => Math.max(e.num(row, expiresAtMs), e.num(row, allUntilMs));
  while (e.first(kind) !== -1 && neededUntilMs(e.first(kind)) <= s.logTimeMs) e.remove(e.first(kind));
  const r = reader.read(c.buf, c.start, c.end);
  const own = e.all(kind, noNamespace, c.buf, r.userStart, r.userEnd);
  const replaced = own.length < sessionsOfUserMax ? -1 : own[0];
  if (replaced === -1 && e.count(kind) >= sessionsMax)
    return refuse("QUOTA_EXCEEDED", `too many sign-outs (max ${sessionsMax}); to end this session, delete its key`);
  const row = e.add(kind, noNamespace, c.buf, r.userStart, r.userEnd, c.buf, r.idStart, r.idEnd);
  e.setNum(row, expiresAtMs, r.expiresAtMs);
  if (replaced === -1) return undefined;
  e.setNum(row, allUntilMs, neededUntilMs(replaced));
  e.remove(replaced);
  return undefined;
}
