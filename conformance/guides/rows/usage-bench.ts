import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import type { Reader } from "../reader.js";
import { type Check, type GuideSection, line } from "../row.js";

const reports = (reader: Reader): string[] => {
  const folder = join(reader.folder, "bench-results");
  return existsSync(folder) ? readdirSync(folder, { recursive: true, encoding: "utf8" }) : [];
};

/** Runs a benchmark and saves reports under these names. */
const measures =
  (...names: RegExp[]): Check =>
  async (reader, text) => {
    expect(await reader.type(text, {}, { JOBS: "2000" })).toMatch(/ops\/sec: \d+/);
    for (const name of names) expect(reports(reader)).toContainEqual(expect.stringMatching(name));
  };

/** Too long for a complete run: it is stopped after the first load and must leave nothing running. */
const begins =
  (name: RegExp): Check =>
  async (reader, text) => {
    const first = await reader.type(`${text} | sed '/ops.sec/q'`).catch((error: Error) => error.message);
    expect(first).toMatch(name);
  };

export const usageBench: readonly GuideSection[] = [
  {
    guide: "usage.md",
    title: "Benchmarks",
    lines: [
      line(
        "bin/corvo bench --server http://localhost:8080 --protocol rpc --jobs 10000",
        "measures a running server",
        async (reader, text) => {
          expect(await reader.type(text)).toMatch(/completed: 10000\/10000/);
        },
      ),
      line(
        "bin/corvo bench --server http://localhost:8080 --combined --jobs 100000",
        "adds, fetches and completes at the same time",
        async (reader, text) => {
          expect(await reader.type(text)).toMatch(/combined.*completed: 100000\/100000/s);
        },
      ),
      line("bin/corvo bench --save baseline.json", "keeps the result", async (reader, text) => {
        await reader.type(text);
        expect(JSON.parse(readFileSync(join(reader.folder, "baseline.json"), "utf8"))).toMatchObject({
          enqueue: { completed: 10_000 },
        });
      }),
      line("bin/corvo bench --compare baseline.json", "prints the change", async (reader, text) => {
        expect(await reader.type(text)).toMatch(/^enqueue +\| ops\/sec +\|.* %$/m);
      }),
      line(
        "./scripts/bench-modes.sh",
        "measures all log stores",
        measures(/modes-segments-s1\.json$/, /modes-level-s1\.json$/),
      ),
      line(
        `STORES=badger SHARDS="1 4" ./scripts/bench-modes.sh`,
        "measures the named stores and numbers of shards",
        async (reader, text) => {
          const said = await reader.type(text, {}, { JOBS: "2000" });
          expect(said).toMatch(/from 1 to 4 shards.*^enqueue +\| ops\/sec +\|[^\n]* %$/ms);
          const report = reports(reader).find((name) => name.endsWith("modes-badger-s4.json"));
          expect(readFileSync(join(reader.folder, "bench-results", report!), "utf8")).toMatch(/"worker_queues": ?true/);
        },
      ),
      line(
        `STORES=badger SHARDS="4" ./scripts/bench-modes.sh`,
        "measures four shards",
        measures(/modes-badger-s4\.json$/),
      ),
      line("PRESET=cluster ./scripts/bench-modes.sh", "measures three nodes", async (reader, text) => {
        const few = { JOBS: "2000", STORES: "segments" };
        expect(await reader.type(text, {}, few)).toMatch(/^node-3 +Follower.*ops\/sec: \d+/ms);
      }),
      line(
        "COMBINED=true JOBS=100000 ./scripts/bench-modes.sh",
        "adds and completes at the same time",
        async (reader, text) => {
          const said = await reader.type(text, {}, { STORES: "segments" });
          expect(said).toMatch(/combined.*completed: 100000\/100000/s);
        },
      ),
      line(
        "./scripts/bench-baseline.sh",
        "measures the standard series",
        begins(/bench-results\/\w+\/standard-separate-w2-c8-s1-n1-j50000\.json/),
      ),
      line(
        "./scripts/bench-baseline.sh quick",
        "measures a short series",
        measures(/quick-separate-.*\.json$/, /quick-combined-.*\.json$/),
      ),
      line("./scripts/bench-baseline.sh full", "measures the long series", begins(/full-separate-.*j100000\.json/)),
      line(
        "CI=true ./scripts/bench-baseline.sh standard",
        "measures a series that a small machine bears",
        begins(/standard-separate-.*j10000\.json/),
      ),
      line(
        "STORE=pebble ./scripts/bench-baseline.sh",
        "measures with another log store",
        begins(/standard-separate-.*-pebble\.json/),
      ),
      line(
        "./scripts/bench-compare.sh bench-results/abc1234 bench-results/def5678",
        "compares two series",
        async (reader, text) => {
          const folder = `bench-results/${readdirSync(join(reader.folder, "bench-results"))[0]}`;
          const names = { "bench-results/abc1234": folder, "bench-results/def5678": folder };
          expect(await reader.type(text, names)).toMatch(/^== quick-combined-.*^combined +\| ops\/sec .* 0\.0 %$/ms);
        },
      ),
      line("./scripts/bench-profile.sh", "takes a CPU profile under load", profiles("cpu")),
      line("PROFILE_TYPE=heap ./scripts/bench-profile.sh", "takes a heap profile under load", profiles("heap")),
    ],
  },
];

function profiles(type: string): Check {
  return async (reader, text) => {
    await reader.type(text, {}, { SECONDS_LONG: "1", JOBS: "20000" });
    const top = await reader.type(`go tool pprof -top -nodecount=5 bench-results/*/${type}.prof`);
    expect(top).toMatch(/flat +flat%.*\d+(\.\d+)?%/s);
  };
}
