/** Log index of the state that a response reflects. Handlers set the header with this name. */
export const seenHeader = "corvo-log-index";
/** Set by handlers when nothing was changed because of `validate_only`. */
export const dryRunHeader = "corvo-validate-only";

/** Value of `Server-Timing` for this duration, in ms with three decimals. */
export function serverTiming(durationMs: number): string {
  const us = Math.round(durationMs * 1000); // `toFixed` takes several times as long
  return `proc;dur=${Math.floor(us / 1000)}.${String(us % 1000).padStart(3, "0")}`;
}
