// npm run bench: compares Corvo with other job queues, and measures what only Corvo has.
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { ensureBuilt, main, root, whole } from "./lib.mjs";

const help = `Compares this checkout with BullMQ, Asynq, Dramatiq, Celery, RQ, NATS JetStream, graphile-worker, DBOS and Restate.
The products take turns running each workload, and each row shows Corvo's ratio to one of them, p99, and the CPU time per job of
server and client. packages/bench/README.md explains the method.

Usage: npm run bench -- [flags]

Examples:
  npm run bench -- --save report.json                    run the whole comparison (about an hour)
  npm run bench -- --only "worker, Go"                   run only the rows for Go workers
  npm run bench -- --only "cycle of webhooks" --peers bullmq --seconds 8 --runs 2
                                                         take a quick look at one sustained row (about 90 seconds)
  npm run bench -- --only "Go" --against ../main         check that a change has made no Go row slower
  npm run bench -- --publish report.json                 update the performance page, its charts and packages/bench/RESULTS.md
  npm run bench -- --corvo-only --only "three shards"    measure the gain from sharding on three nodes (about 3 minutes, Linux only)
  npm run bench -- --corvo-only --only backup            measure the cost of continuous backup, and a restore (12 GB of disk, Linux only)
  npm run bench -- --corvo-only --only "3 MB"            measure how much large payloads delay small jobs (about 2 minutes, Linux only)
  npm run bench -- --corvo-only --only history           measure a server with a week of finished jobs (20 GB of disk, Linux only)

  --corvo-only      measure failover, memory, restarts and the costs of features instead; all of these rows take up to two hours
  --only "A|B"      run the rows whose names contain A or B, ignoring case; an exact name selects only that row (default: all)
  --peers A,B       run only these of bullmq, everysec, nats, graphile, asynq, dramatiq, celery, rq, dbos and restate
                    (default: all; with --against: none)
  --runs N          number of rounds; the median is reported (default: 3 or 5, depending on the row)
  --seconds N       seconds to measure each product in each round (default: 0.6 to 60, depending on the row; with --corvo-only: 5)
  --history-jobs N  with --corvo-only: finished jobs in the rows on history, as a multiple of 1000 (default: 20000000)
  --save FILE       write the report as JSON, after each row
  --compare FILE    print the change against a saved report
  --publish FILE    write a saved report into the documentation and measure nothing; if you repeat the flag, later rows win
  --against DIR     take turns with the server and the SDKs of another built checkout; a row must keep 0.85 of its speed.
                    With --corvo-only, compare only the servers, by their main thread's CPU time per job (Linux only)
  --nodes N         with --corvo-only --against: 1 or 3. With 3, each checkout runs as a cluster, and its leader is measured (default: 1)
  --directory DIR   data directory for the servers; put it on the disk that you want to measure (default: ${join(tmpdir(), "corvo-bench")})
  -h, --help        show this help

The first run installs the other products into node_modules/.cache. It needs gcc, Go, Python, Redis or micromamba, and Debian's PostgreSQL
or apt-get. Keep the machine otherwise idle. The exit code is 1 if a product failed. To measure a running server, use npx corvo bench.
`;

const text = (value) => ({ type: "string", default: value });
const options = {
  "corvo-only": { type: "boolean", default: false },
  runs: text(""),
  seconds: text(""),
  only: text(""),
  peers: text(""),
  "history-jobs": text("20000000"),
  save: text(""),
  compare: text(""),
  publish: { type: "string", multiple: true },
  against: text(""),
  nodes: text("1"),
  directory: text(join(tmpdir(), "corvo-bench")),
};

/** Writes nothing unless all of the reports can be published. */
function publish({ updateDocument, updatePage, chartsOf }, reports) {
  const updated = (path, update) => [path, reports.reduce(update, readFileSync(join(root, path), "utf8"))];
  const files = [
    updated("packages/bench/RESULTS.md", updateDocument),
    updated("docs/operations/performance.md", updatePage),
    ...reports.flatMap(chartsOf).map(({ file, svg }) => [`docs/images/${file}`, svg]),
  ];
  for (const [path, text] of files) writeFileSync(join(root, path), text);
}

main(
  async (values) => {
    const isComparison = !values["corvo-only"];
    const runs = whole("runs", values.runs || (isComparison ? "5" : "3"));
    const seconds = Number(values.seconds || (isComparison ? 0.6 : 5));
    if (!(seconds > 0)) throw new Error(`--seconds "${values.seconds}" must be a positive number`);
    const nodes = whole("nodes", values.nodes);
    if (nodes !== 1 && (nodes !== 3 || isComparison || !values.against))
      throw new Error("--nodes must be 1, or 3 with --corvo-only --against");
    const historyJobs = whole("history-jobs", values["history-jobs"]);
    if (historyJobs % 1000 !== 0) throw new Error(`--history-jobs ${historyJobs} must be a multiple of 1000`);
    await ensureBuilt();
    const bench = await import("@corvo/bench");
    if (values.publish) {
      publish(bench, values.publish.map(bench.readReport));
      return;
    }
    const { directory, only } = values;
    const launcher = "packages/cli/bin/corvo.mjs";
    const print = (line) => process.stderr.write(`${line}\n`);
    const against = values.against ? resolve(values.against) : undefined;
    if (against && !existsSync(join(against, "packages/cli/dist/corvo.mjs")))
      throw new Error(`--against ${against} is not a built checkout; run npm run build there`);
    const peers = values.peers ? values.peers.split(",") : undefined;
    const known = Object.keys(bench.products).filter((name) => bench.products[name].client !== "corvo");
    if (peers && !(isComparison && peers.every((peer) => known.includes(peer))))
      throw new Error(`--peers takes some of ${known.join(",")}, and does not go with --corvo-only`);
    if (against && !isComparison) {
      const before = join(against, launcher);
      const after = join(root, launcher);
      const rows = await bench.compareCpu({ before, after, nodes, directory, runs, seconds, only, print });
      for (const row of rows) process.stdout.write(`${bench.renderCpuRow(row)}\n`);
      if (rows.some((row) => row.errors > 0)) throw new Error("some operations failed");
      return;
    }
    // Read first, so that a wrong name is reported at once.
    const before = values.compare && bench.readReport(values.compare);
    const measure = isComparison ? bench.runComparison : bench.runCorvoOnly;
    const installer = await import("./bench-programs.mjs");
    let report;
    const settings = { corvo: join(root, launcher), directory, runs, seconds, only, historyJobs, print };
    const overrides = { ...(values.runs && { runs }), ...(values.seconds && { seconds }) };
    for await (report of measure({ ...settings, overrides, against, peers }, installer)) {
      process.stdout.write(`${bench.renderRow(report.rows.at(-1))}\n`);
      if (values.save) bench.saveReport(values.save, report);
    }
    if (!report)
      throw new Error(`no row's name contains "${only}"; try it ${isComparison ? "with" : "without"} --corvo-only`);
    process.stdout.write(`\n${bench.conditions(report)}\n`);
    if (before) process.stdout.write(`\n${bench.compareTables(before, report)}\n`);
    const failed = report.rows.filter((row) => row.errors > 0);
    if (failed.length > 0) throw new Error(`these rows failed: ${failed.map(({ name }) => name).join("; ")}`);
  },
  { help, options },
);
