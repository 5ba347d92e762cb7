import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { costOf, halfMs } from "./compare-rates.js";
import { type Comparison, costOfSetting } from "./compare-servers.js";
import type { Measured } from "./loads.js";
import type { ServerProcess } from "./server-process.js";
import { type Group, type Result, type RowPlan, round, series, type TestBed } from "./test-bed.js";

const noView = ["--read-view=false"];
const bounds = { unit: "%", more: false, must: 2, aim: 1, once: true };

/** Cost of scraping metrics. */
export function scrapeGroup(bed: TestBed): Group<ServerProcess> {
  return {
    flags: noView,
    prepare: async (server) => {
      await bed.warm(server);
      return server;
    },
    rows: [
      {
        ...bounds,
        name: "metrics scraped every second, cost of the cycle's rate",
        run: (server) => scraped(bed, server),
      },
    ],
  };
}

function scraped(bed: TestBed, server: ServerProcess): Promise<Result> {
  const load = (): Promise<Measured> => bed.stream(server, { ms: halfMs(bed) });
  return costOf(bed, load, async () => {
    let failed = 0;
    const scrape = (): void =>
      void series(server.url, "corvo_raft_applied_index").then(
        ([index]) => void (index > 0 || failed++),
        () => failed++,
      );
    scrape();
    const timer = setInterval(scrape, 1000);
    const measured = await load();
    clearInterval(timer);
    measured.errors += failed;
    return measured;
  });
}

/** Cost of traces. A sampled job has three spans: for its enqueue, its fetch and its ack. */
export function tracingRows(bed: TestBed): RowPlan<string>[] {
  const streams: Load = { load: (server, limits) => bed.stream(server, limits), warmJobs: 400_000 };
  const calls: Load = {
    load: (server, limits) => bed.unary(server, { concurrency: 10, protocol: "connect", what: "cycle", ...limits }),
    warmJobs: 10_000,
  };
  const run = (ratio: number, load: Load) => (home: string) => traced(bed, home, ratio, load);
  return [
    { ...bounds, name: "one trace in a hundred, cost of the cycle's rate", run: run(0.01, streams) },
    { ...bounds, name: "one trace in a hundred, cost of one job a request, c=10", run: run(0.01, calls) },
    { ...bounds, must: 10, aim: 5, name: "all traces, cost of the cycle's rate", run: run(1, streams) },
    { ...bounds, must: 30, aim: 15, name: "all traces, cost of one job a request, c=10", run: run(1, calls) },
  ];
}

type Load = Pick<Comparison, "load" | "warmJobs">;

async function traced(bed: TestBed, home: string, ratio: number, load: Load): Promise<Result> {
  let spans = 0;
  const collector = createServer((req, res) => {
    req.on("data", (chunk: Buffer) => (spans += spansIn(chunk)));
    req.on("end", () => res.writeHead(200, { "content-type": "application/json" }).end("{}"));
  });
  await new Promise<void>((resolve) => collector.listen(0, "127.0.0.1", resolve));
  try {
    const flags = [...noView, "--otel-endpoint", `127.0.0.1:${(collector.address() as AddressInfo).port}`];
    const env = { OTEL_TRACES_SAMPLER: "parentbased_traceidratio", OTEL_TRACES_SAMPLER_ARG: String(ratio) };
    const { jobs, ...result } = await costOfSetting(bed, home, {
      ...load,
      without: { flags: noView },
      having: { flags, env },
    });
    // A server that drops spans would seem cheaper.
    const note = `${result.note}; the collector got ${round(spans / (jobs * ratio))} spans for each sampled job`;
    return { ...result, errors: result.errors + (spans > 0 ? 0 : 1), note };
  } finally {
    collector.closeAllConnections();
    collector.close();
  }
}

const spanMark = Buffer.from('"kind":');

/** Misses those whose mark is split between two chunks. */
function spansIn(chunk: Buffer): number {
  let count = 0;
  for (let at = chunk.indexOf(spanMark); at >= 0; at = chunk.indexOf(spanMark, at + 1)) count++;
  return count;
}
