// The benchmark loads this module into a server's process, to let a week pass in minutes. It sets the wall clock back by
// `BENCH_PAST_MS`. Each message from the benchmark replaces that number, and is confirmed. Monotonic time jumps
// along, because the server would otherwise take the jump for a correction of the clock, and not for time that has passed.
import { isMainThread } from "node:worker_threads";

if (isMainThread) {
  const realNow = Date.now;
  const realMonotonic = performance.now.bind(performance);
  const firstPastMs = Number(process.env.BENCH_PAST_MS);
  let pastMs = firstPastMs;
  performance.now = () => realMonotonic() + firstPastMs - pastMs;
  Date.now = () => realNow() - pastMs;
  process.on("message", (ms: number) => {
    pastMs = ms;
    process.send?.(ms);
  });
  process.channel?.unref();
}
