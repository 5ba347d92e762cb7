// Provides the closest Node.js equivalents of Go's goroutine, block and mutex profiles under `/debug/pprof/`.

import { PprofBuilder } from "./pprof.js";

/** One cause of delay on the main thread, with how often it has occurred since startup and its total duration. */
export interface Wait {
  cause: string;
  count: number;
  seconds: number;
}

/**
 * A response for a path under `/debug/pprof/`. `text` is served if the request has the `debug` parameter or if
 * `profile` is missing. Otherwise the binary profile is served.
 */
export interface PprofPage {
  text: string;
  profile?(): Promise<Uint8Array>;
}

/**
 * Stands in for Go's goroutine profile. It counts the resources that keep the event loop alive, such as sockets and
 * timers, by type.
 */
export function goroutines(): PprofPage {
  const counts = new Map<string, number>();
  for (const type of process.getActiveResourcesInfo()) counts.set(type, (counts.get(type) ?? 0) + 1);
  const rows = [...counts].sort((a, b) => b[1] - a[1]);
  const total = rows.reduce((sum, [, count]) => sum + count, 0);
  return {
    text: `goroutine profile: total ${total}\n${rows.map(([type, count]) => `${count} ${type}\n`).join("")}`,
    async profile() {
      const built = new PprofBuilder([["goroutine", "count"]]);
      for (const [functionName, count] of rows) built.add([{ functionName }], [count]);
      return await built.encode();
    },
  };
}

/**
 * Builds a pprof profile that lists what has delayed the event loop. It is served in place of Go's block and mutex
 * profiles, which do not exist in Node.js.
 */
export function waits(name: string, found: readonly Wait[]): PprofPage {
  return {
    text: `${name} profile since the start of the process\n${found.map(({ cause, count, seconds }) => `${count} times, ${seconds.toFixed(3)} s: ${cause}\n`).join("")}`,
    async profile() {
      const built = new PprofBuilder([
        ["contentions", "count"],
        ["delay", "nanoseconds"],
      ]);
      for (const { cause, count, seconds } of found)
        if (count > 0) built.add([{ functionName: cause }], [count, seconds * 1e9]);
      return await built.encode();
    },
  };
}
