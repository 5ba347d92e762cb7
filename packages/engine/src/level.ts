import type { State } from "./state/state.js";

/** The data are intact, and a later program has written them. */
export class ProgramTooOld extends Error {
  override name = "ProgramTooOld";
}

/** The state rises to the engine level of an entry or a snapshot, before anything else of it is read. */
export function reachLevel(s: State, level: number): void {
  if (level > s.levelMax)
    throw new ProgramTooOld(
      `this program is too old: it knows engine level ${s.levelMax}, and the data are at level ${level}`,
    );
  s.level = Math.max(s.level, level);
}
