// npm run bench:sdks: what users of the SDKs get, beside the raw load generator and other job queues.
import { tmpdir } from "node:os";
import { join } from "node:path";
import { prepareProgram } from "./bench-programs.mjs";
import { ensureBuilt, main, root, whole } from "./lib.mjs";

const help = `Measures the SDKs for TypeScript, Go and Python: workers, enqueueing, latency and memory. Rates stand beside those that the load
generator reaches in the same run, and beside BullMQ, Asynq and Dramatiq on Redis with appendfsync always.

Usage: npm run bench:sdks -- [flags]

Examples:
  npm run bench:sdks -- --only "Go, worker" --runs 1       one row, under a minute
  npm run bench:sdks -- --only "raw|idle"                  without other job queues, and without Redis
  npm run bench:sdks -- --only leader                      how long a write waits when the leader is paused or killed

  --runs N          how often each row is measured; the median counts (default: 3)
  --seconds N       how long each run of a rate lasts about (default: 3)
  --only "A|B"      rows whose name contains A or B, as it stands in the table; upper or lower case (default: all)
  --save FILE       write the report as JSON
  --compare FILE    print the change against a saved report
  --directory DIR   where servers keep their data, on the disk that is to be measured (default: ${join(tmpdir(), "corvo-bench")})
  --json            print the report as JSON
  -h, --help        this text

Plan twenty minutes for all rows; the first run also installs the other job queues and, if it is missing, Redis, in .cache. Nothing else should
run meanwhile. Needs Go and Python.
`;

const text = (value) => ({ type: "string", default: value });
const options = {
  runs: text("3"),
  seconds: text("3"),
  only: text(""),
  save: text(""),
  compare: text(""),
  directory: text(join(tmpdir(), "corvo-bench")),
  json: { type: "boolean", default: false },
};

main(
  async (values) => {
    const runs = whole("runs", values.runs);
    const seconds = whole("seconds", values.seconds);
    await ensureBuilt();
    const { runSdkTable, renderTable, compareTables, readReport, saveReport } = await import("@corvo/bench");
    const before = values.compare && readReport(values.compare);
    const report = await runSdkTable(
      {
        corvo: join(root, "packages/cli/bin/corvo.mjs"),
        directory: values.directory,
        runs,
        seconds,
        only: values.only,
        say: (line) => process.stderr.write(`${line}\n`),
      },
      prepareProgram,
    );
    if (report.rows.length === 0) throw new Error(`no row's name contains "${values.only}"`);
    process.stdout.write(values.json ? `${JSON.stringify(report, null, 2)}\n` : `${renderTable(report)}\n`);
    if (values.save) saveReport(values.save, report);
    if (before) process.stdout.write(`\n${compareTables(before, report)}\n`);
    if (report.rows.some((row) => row.errors > 0)) throw new Error("some operations failed: see the notes");
  },
  { help, options },
);
