/**
 * Option for Node that runs in the server's process before its own code: SIGUSR2 sets the wall clock by so much, and the next one sets it
 * back. Monotonic time and timers continue, as in reality.
 */
export function settableClock(byMs: number): string {
  const code = `const now = Date.now; let by = 0; Date.now = () => now() + by; process.on("SIGUSR2", () => { by = ${byMs} - by; });`;
  return `--import=data:text/javascript,${encodeURIComponent(code)}`;
}
