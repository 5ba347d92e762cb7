import { codeqRestLoad, codeqStreamLoad } from "./codeq-loads.js";
import { costOf, halfMs } from "./compare-rates.js";
import type { Measured } from "./loads.js";
import type { ServerProcess } from "./server-process.js";
import { type Group, payload, type TestBed } from "./test-bed.js";

const bounds = { unit: "%", more: false, must: 15, aim: 5, once: true };

/** How much slower codeQ's API is than Corvo's own, for the same load on the same server. */
export function codeqGroup(bed: TestBed): Group<ServerProcess> {
  const load = { jobs: Number.POSITIVE_INFINITY, ms: halfMs(bed), queue: "bench.q", payload };
  const compare = async (server: ServerProcess, own: () => Promise<Measured>, ofCodeq: () => Promise<Measured>) => {
    await bed.warm(server, own);
    await bed.warm(server, ofCodeq);
    return costOf(bed, own, ofCodeq);
  };
  const rest = (what: "enqueue" | "cycle") => (server: ServerProcess) => {
    const shape = { ...load, queue: `bench.${what}`, concurrency: 10, what };
    return compare(
      server,
      () => bed.unary(server, { ...shape, protocol: "rest" }),
      () => codeqRestLoad(server.url, shape),
    );
  };
  const streams = (server: ServerProcess) => {
    const shape = { ...load, streams: 16, streamsPerConnection: 4, enqueue: 64, fetch: 64 };
    return compare(
      server,
      () => bed.stream(server, shape),
      () => codeqStreamLoad(server.url, shape),
    );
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
