// The rows of the benchmark table that measure the cost of storing many jobs.
import { runtimeFacts, ServerProcess } from "./server-process.js";
import { payload, type Result, type RowPlan, round, type TestBed } from "./test-bed.js";

/** Returns the rows that measure what a million jobs cost in memory and restart time. */
export function sizeRows(bed: TestBed): RowPlan<string>[] {
  return [
    {
      name: "memory of a pending job beside its payload",
      unit: "B",
      more: false,
      must: 250,
      aim: 100,
      once: true,
      run: (home) => bed.served(home, [], (server) => memory(bed, server)),
    },
    {
      name: "restart with 1 M pending to the first acknowledged write",
      unit: "s",
      more: false,
      must: 5,
      aim: 2,
      once: true,
      run: (home) => restart(bed, home),
    },
    {
      name: "corvo server to its first answer, empty folder",
      unit: "s",
      more: false,
      must: 1,
      aim: 0.5,
      run: async (home) => {
        const server = await ServerProcess.start(bed.options.corvo, home);
        await server.stop();
        return { value: round(server.startMs / 1000), errors: 0 };
      },
    },
  ];
}

async function memory(bed: TestBed, server: ServerProcess): Promise<Result> {
  await bed.warm(server);
  const before = (await runtimeFacts(server.url))?.heap_inuse_bytes ?? 0;
  const filled = await bed.fill(server, 1_000_000);
  const after = (await runtimeFacts(server.url))?.heap_inuse_bytes ?? 0;
  return {
    value: Math.round((after - before) / filled.completed - payload.length),
    errors: filled.errors,
    note: `resident memory, ${filled.completed} pending`,
  };
}

async function restart(bed: TestBed, home: string): Promise<Result> {
  const { corvo } = bed.options;
  const first = await ServerProcess.start(corvo, home);
  const filled = await bed.fill(first, 1_000_000);
  await first.stop("SIGKILL");
  const startMs = performance.now();
  const again = await ServerProcess.start(corvo, home);
  try {
    const one = await bed.unary(again, { jobs: 1, ms: 60_000, concurrency: 1, protocol: "connect", what: "enqueue" });
    return {
      value: round((performance.now() - startMs) / 1000),
      errors: filled.errors + one.errors + (one.completed === 1 ? 0 : 1),
      note: "after kill -9",
    };
  } finally {
    await again.stop();
  }
}
