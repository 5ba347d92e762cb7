// Writes saved reports into the charts and tables of docs/operations/performance.md, which shows users a selection of
// the rows under plainer names. The page's text has no results, so publishing a report leaves none of them out of date.
import { drawChart, roughly } from "./chart.js";
import { type Compared, figureOf } from "./comparison-row.js";
import { replaceLine } from "./document.js";
import { products } from "./shapes.js";
import { format, type TableReport } from "./table.js";

/** The file in docs/images and the title of each chart, by the name of its row. */
export const charts: Record<string, [file: string, title: string]> = {
  "cycle of 1 KB jobs, TypeScript, c=100": ["speed-small-jobs.svg", "Enqueue and process jobs of 1 KB"],
  "cycle of webhooks, TypeScript, c=100": ["speed-webhooks.svg", "Enqueue and process real webhooks of about 10 KB"],
  "p99 to the handler at 500 webhooks/s, TypeScript, c=10": [
    "latency-webhooks.svg",
    "Time until a job starts, at 500 webhooks a second",
  ],
  "enqueue to handler on a slow disk at 100 jobs/s, TypeScript, c=10": [
    "latency-slow-disk.svg",
    "Time until a job starts on a slow disk, at 100 small jobs a second",
  ],
};

/** The first cell of each line in the page's tables, by the name of its row. */
export const labels: Record<string, string> = {
  "enqueue, TypeScript, c=1": "Enqueue from one caller",
  "enqueue, Go, c=1": "Enqueue from one caller in Go",
  "enqueue, Python, c=1": "Enqueue from one caller in Python",
  "enqueue, TypeScript, c=100": "Enqueue from 100 callers that share a client",
  "enqueue from separate clients, TypeScript, c=200": "Enqueue from 200 separate clients for 30 seconds",
  "enqueue with 10 KB, TypeScript, c=10": "Enqueue jobs of 10 KB from 10 callers",
  "enqueue with 100 KB, TypeScript, c=10": "Enqueue jobs of 100 KB from 10 callers",
  "worker, TypeScript, c=10": "Process a backlog",
  "worker, Go, c=10": "Process a backlog in Go",
  "worker, Python, c=10": "Process a backlog in Python",
  "worker with 100 KB, TypeScript, c=10": "Process a backlog of 100 KB jobs",
  "enqueue to handler at 100 jobs/s, TypeScript, c=10": "Median time until a job starts, at 100 jobs a second",
  "read a waiting job, TypeScript, c=32": "Read a job from 32 callers that share a client",
  "read a waiting job from separate clients, TypeScript, c=32": "Read a job from 32 separate clients",
  "read a waiting job, Go, c=32": "Read a job from 32 callers in Go",
  "read a waiting job, Python, c=32": "Read a job from 32 callers in Python",
  "enqueue and cancel, TypeScript, c=32": "Enqueue and cancel from 32 callers",
  "enqueue and wait for the result, TypeScript, c=1": "Enqueue and wait for the result from one caller",
  "enqueue and wait for the result, TypeScript, c=32": "Enqueue and wait for the result from 32 callers",
  "workflows of ten steps, TypeScript, c=1000": "Run 1,000 workflows of ten steps",
  "awaited workflows, TypeScript, c=32": "Start a workflow of ten steps and wait for it, from 32 callers",
  "enqueue on three nodes, TypeScript, c=1": "Enqueue on three nodes from one caller",
  "enqueue on three nodes, TypeScript, c=100": "Enqueue on three nodes from 100 callers",

  "memory of an empty server": "Memory of an empty server",
  "the server's memory in the cycle of webhooks": "Highest memory while it processes webhooks at full speed",
  "memory with 200,000 pending jobs of 10 KB": "Memory with a backlog of 2 GB, in 200,000 jobs",
  "history of 20 M jobs, resident memory": "Memory with 20 million finished jobs",
  "restart with 1 M pending to the first acknowledged write": "Restart with a million pending jobs",
  "history of 20 M jobs, restart to the first write and search": "Restart with 20 million finished jobs",
  "history of 20 M jobs, slowest first page of a search": "Slowest search in 20 million finished jobs",
  "backup, additional CPU time of the main thread in the cycle of 1 KB jobs":
    "Additional work for the main thread with continuous backup",
  "backup, time to restore 2 GB": "Restore 2 GB from a bucket on the same machine",

  "leader killed with -9, next acknowledged write, p99 of 30": "Longest pause in 30 crashes of the leader",
  "TypeScript, leader paused, next acknowledged write, median of 20": "Median pause when the leader freezes",
  "three nodes, full cycle, against one node": "Throughput of three nodes that share a machine, compared with one node",
  "three shards against one, CPU time of the busiest node, one job a request, c=100 in each namespace":
    "CPU time of the busiest node with three shards, compared with one shard",
};

/** The page reports a tie if two products' results differ by less than this factor. */
const tieFactor = 1.25;

/** Returns the page with the report's results. A row that has failed keeps its earlier result and date. */
export function updatePage(text: string, { rows, timestamp }: TableReport): string {
  const lines = text.split("\n");
  for (const { name, median, unit, compared, caveat, errors, runs } of rows) {
    if (!labels[name] || errors > 0 || runs.length === 0) continue;
    const cells = compared ? againstFastest(compared) : [`${roughly(median)} ${unit}`];
    replaceLine(lines, [labels[name], ...cells, timestamp.slice(0, 10) + (caveat ? ` (${caveat})` : "")]);
  }
  return lines.join("\n");
}

/** Users see Corvo beside the fastest peer, even if the row's targets refer to another one. */
function againstFastest({ figure, unit, results }: Compared): string[] {
  const [own, ...peers] = results
    .filter(({ product }) => product !== "everysec")
    .map((result) => {
      const value = figureOf(result, figure)!;
      return {
        ...products[result.product],
        text: `${roughly(value)} ${unit}`,
        speed: unit === "ms" ? 1 / value : value,
      };
    });
  const [best] = peers.sort((a, b) => b.speed - a.speed);
  const verdict =
    own.speed > best.speed * tieFactor ? "faster" : best.speed > own.speed * tieFactor ? "**slower**" : "level";
  return [own.text, `${best.text} (${best.name})`, verdict];
}

/** Returns the charts whose rows the report has. */
export function chartsOf({
  rows,
  timestamp,
  commit,
  machine,
  syncsPerSecond,
}: TableReport): { file: string; svg: string }[] {
  return rows.flatMap(({ name, compared, runs, caveat }) => {
    if (!charts[name] || !compared || runs.length === 0) return [];
    const [file, title] = charts[name];
    const rounds = `${runs.length > 1 ? `Median of ${runs.length} rounds` : "One round"} of ${compared.seconds} s`;
    const computer = `${machine.cpus} cores, ${format(syncsPerSecond)} disk syncs a second`;
    const captions = [`${rounds}; ${computer}; ${timestamp.slice(0, 10)}, commit ${commit}.`];
    if (caveat) captions.push(`Not a standard run: ${caveat}.`);
    return { file, svg: drawChart(title, compared, captions) };
  });
}
