// npm run bench: the table of the README, with the limits of this machine.
import { readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ensureBuilt, main, root, whole } from "./lib.mjs";

const help = `Measures this checkout: starts servers of its own, one load after the other, and prints the table of README.

Usage: npm run bench -- [flags]

Examples:
  npm run bench -- --only "cycle at c=1" --runs 1       one row, under a minute
  npm run bench -- --only "three shards"                what shards gain on three nodes, about 3 minutes (only Linux)
  npm run bench -- --save before.json                   all rows, kept
  npm run bench -- --compare before.json                all rows, and the change against it

  --runs N          how often each row is measured; the median counts (default: 3). A cost is the median of N pairs, at least 7
  --seconds N       how long each run of a rate lasts (default: 5); with --against also a part of a second
  --only "A|B"      rows whose name contains A or B, as it stands in the table; upper or lower case (default: all)
  --save FILE       write the report as JSON
  --compare FILE    print the change against a saved report
  --publish FILE    write a saved report into docs/performance.md; measures nothing
  --against DIR     compare with another checkout, built, by turns: processor time of the server's main thread for a job (only Linux)
  --nodes N         with --against: 1 or 3. With 3, each checkout runs as a cluster, and its leader is measured (default: 1)
  --directory DIR   where servers keep their data, on the disk that is to be measured (default: ${join(tmpdir(), "corvo-bench")})
  --json            print the report as JSON
  -h, --help        this text

First this machine's own ceilings (fdatasync, round trips, memory), in some seconds. A rate takes --runs times --seconds and the start of a
server each time; rows of a million jobs add those jobs first. Plan an hour for all rows, and some gigabytes of disk. Nothing else should run
meanwhile. Exit code 1 when an operation failed. A server that runs already: npx corvo bench --help
`;

const text = (value) => ({ type: "string", default: value });
const options = {
  runs: text("3"),
  seconds: text("5"),
  only: text(""),
  save: text(""),
  compare: text(""),
  publish: text(""),
  against: text(""),
  nodes: text("1"),
  directory: text(join(tmpdir(), "corvo-bench")),
  json: { type: "boolean", default: false },
};

main(
  async (values) => {
    const runs = whole("runs", values.runs);
    // Short turns are affected least by other work on the machine.
    const isShort = values.against && /^0\.\d*[1-9]$/.test(values.seconds);
    const seconds = isShort ? Number(values.seconds) : whole("seconds", values.seconds);
    const nodes = whole("nodes", values.nodes);
    if (nodes !== 1 && (nodes !== 3 || !values.against)) throw new Error("--nodes must be 1, or 3 with --against");
    await ensureBuilt();
    const { runTable, renderTable, compareCpu, renderCpuRow, compareTables, readReport, saveReport, updateDocument } =
      await import("@corvo/bench");
    if (values.publish) {
      const document = join(root, "docs/performance.md");
      writeFileSync(document, updateDocument(readFileSync(document, "utf8"), readReport(values.publish)));
      return;
    }
    const launcher = "packages/cli/bin/corvo.mjs";
    const say = (line) => process.stderr.write(`${line}\n`);
    if (values.against) {
      const { directory, only } = values;
      const before = join(values.against, launcher);
      const after = join(root, launcher);
      const rows = await compareCpu({ before, after, nodes, directory, runs, seconds, only, say });
      for (const row of rows) process.stdout.write(`${renderCpuRow(row)}\n`);
      if (rows.some((row) => row.errors > 0)) throw new Error("some operations failed");
      return;
    }
    // Read first, so that a wrong name is reported at once.
    const before = values.compare && readReport(values.compare);
    const report = await runTable({
      corvo: join(root, launcher),
      directory: values.directory,
      runs,
      seconds,
      only: values.only,
      say,
    });
    if (report.rows.length === 0) throw new Error(`no row's name contains "${values.only}"`);
    process.stdout.write(values.json ? `${JSON.stringify(report, null, 2)}\n` : `${renderTable(report)}\n`);
    if (values.save) saveReport(values.save, report);
    if (before) process.stdout.write(`\n${compareTables(before, report)}\n`);
    if (report.rows.some((row) => row.errors > 0)) throw new Error("some operations failed: see the notes");
  },
  { help, options },
);
