import { textOf } from "../state/command.js";
import type { AuthChange, State } from "../state/state.js";

/** Notes what has changed, so that a node reads only this again. Call it after the change, which a dry run never passes. */
export function changed(s: State, what: AuthChange["what"], buf: Uint8Array, start: number, end: number): void {
  s.authVersion++;
  s.authChanges.push({ what, name: textOf(buf, start, end) });
}
