import { codeqRestLoad, codeqStreams } from "./codeq-loads.js";
import { costOf, halfMs } from "./compare-rates.js";
import type { Measured } from "./loads.js";
import type { ServerProcess } from "./server-process.js";
import { corvoStreams, openPairs } from "./stream-pairs.js";
import { type Group, payload, type TestBed } from "./test-bed.js";

const bounds = { unit: "%", more: false, must: 15, aim: 5, once: true };

/** What a task has with codeQ's default settings. */
const taskSettings = {
  priority: "9",
  maxRetries: 5,
  retryBackoff: "full_jitter",
  retryBaseDelayMs: 10_000,
  retryMaxDelayMs: 900_000,
};

/** V8 compiles what runs once for each batch only after many seconds, and again when the other API comes. */
const warmMs = 16_000;
const measuredMs = 48_000;

/** How much slower codeQ's API is than Corvo's own, for the same load on the same server. */
export function codeqGroup(bed: TestBed): Group<ServerProcess> {
  const load = { jobs: Number.POSITIVE_INFINITY, queue: "bench.q", payload };
  const compare = async (ms: number, own: () => Promise<Measured>, ofCodeq: () => Promise<Measured>) => {
    for (let turn = 0; turn < warmMs / ms; turn++) await (turn % 2 === 0 ? own() : ofCodeq());
    return costOf(bed, own, ofCodeq, measuredMs / ms / 2);
  };
  const rest = (what: "enqueue" | "cycle") => async (server: ServerProcess) => {
    await server.idle(); // the read view still works on the row before, which would hide the difference
    const shape = { ...load, ms: halfMs(bed) / 4, queue: `bench.${what}`, concurrency: 10, what };
    return compare(
      shape.ms,
      () => bed.unary(server, { ...shape, protocol: "rest" }),
      () => codeqRestLoad(server.url, shape),
    );
  };
  const streams = async (server: ServerProcess) => {
    const shape = { payload, pairs: 16, streamsPerConnection: 4, count: 64 };
    const own = await openPairs(server.url, corvoStreams(taskSettings), { ...shape, queue: "bench.j" });
    const codeq = await openPairs(server.url, codeqStreams, { ...shape, queue: "bench.t" });
    try {
      const ms = halfMs(bed);
      const same = await compare(
        ms / 4,
        () => own.run(ms / 4),
        () => codeq.run(ms / 4),
      );
      const fastest = await costOf(
        bed,
        () => bed.stream(server, { ms }),
        () => codeq.run(ms),
      );
      const note = `${same.note}; ${fastest.value} % against one frame for all three steps and jobs without settings`;
      return { value: same.value, errors: same.errors + fastest.errors, note };
    } finally {
      own.close();
      codeq.close();
    }
  };
  return {
    flags: [],
    prepare: async (server) => server,
    rows: [
      { ...bounds, name: "codeQ's streams, cost of the full cycle, 64 a frame", run: streams },
      { ...bounds, name: "codeQ's REST, cost of the cycle, one job a request, c=10", run: rest("cycle") },
      { ...bounds, name: "codeQ's REST, cost of enqueue, one a request, c=10", run: rest("enqueue") },
    ],
  };
}
