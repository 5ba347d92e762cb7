import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";

/** Counts the full collections of a new process that allocates 1 GB of short-lived buffers. */
function fullCollections(setUp: string): number {
  const program = `
    import { GCProfiler } from "node:v8";
    import { collectBuffersEarly } from "${new URL("buffer-collection.ts", import.meta.url)}";
    ${setUp};
    const profiler = new GCProfiler();
    profiler.start();
    for (let i = 0; i < 1000; i++) await new Promise((resolve) => setImmediate(resolve, Buffer.allocUnsafeSlow(1e6)));
    console.log(profiler.stop().statistics.filter(({ gcType }) => gcType === "MarkSweepCompact").length);`;
  // Without helper threads, the count does not depend on how busy the machine is.
  const args = ["--single-threaded-gc", "--no-incremental-marking-task", "--input-type=module", "--eval", program];
  return Number.parseInt(execFileSync(process.execPath, args, { encoding: "utf8", env: {} }), 10);
}

test("short-lived buffers cause full collections, unless they are collected early", () => {
  expect(fullCollections("")).toBeGreaterThan(4);
  expect(fullCollections("collectBuffersEarly()")).toBeLessThan(4);
});
