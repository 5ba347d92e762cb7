// Runs the rows of the benchmark table, and formats and compares the reports.

import { execFileSync } from "node:child_process";
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Backlog, backlogRows } from "./backlog.js";
import { Comparison, type ComparisonOptions } from "./comparison.js";
import { type Compared, type Figures, figureOf, type ProductResult } from "./comparison-row.js";
import { machine, syncsPerSecond } from "./machine.js";
import type { Installer } from "./program.js";
import { backupCostRow, restoreGroup } from "./rows-of-backup.js";
import { cliRows } from "./rows-of-cli.js";
import { clusterGroup } from "./rows-of-clusters.js";
import { historyGroup } from "./rows-of-history.js";
import { largeValueRows } from "./rows-of-large-values.js";
import { queueRows } from "./rows-of-queues.js";
import { sdkRows } from "./rows-of-sdks.js";
import { shardGroup } from "./rows-of-shards.js";
import { sizeRows } from "./rows-of-size.js";
import { sqsRow } from "./rows-of-sqs.js";
import { products, shapes } from "./shapes.js";
import { type Group, median, type Result, type RowPlan, round, type TableOptions, TestBed } from "./test-bed.js";

/** One figure of the table with its limits. */
export interface Row {
  name: string;
  unit: string;
  /** True if a higher value is better. */
  more: boolean;
  must?: number;
  aim?: number;
  runs: number[];
  median: number;
  errors: number;
  note?: string;
  /** Says how the measurement differed from the standard one. Unlike the note, it is published. */
  caveat?: string;
  /** Only the rows of the comparison have it. */
  compared?: Compared;
}

export interface TableReport {
  timestamp: string;
  commit: string;
  machine: ReturnType<typeof machine>;
  syncsPerSecond: number;
  /** The flags that set the number and the length of the measurements. */
  flags: string;
  /** The versions of the other products. */
  versions: string[];
  rows: Row[];
}

/** Measures Corvo against other job queues. Yields the report so far after each row. */
export async function* runComparison(options: ComparisonOptions, installer: Installer): AsyncGenerator<TableReport> {
  // The other checkout may have no codecs.
  const offered = options.against ? shapes.filter(({ isEncrypted }) => !isEncrypted) : [...shapes, ...backlogRows];
  const wanted = chosen(options, offered);
  if (wanted.length === 0) return;
  const report = newReport(options, options.overrides);
  const home = mkdtempSync(join(options.directory, "corvo-bench-"));
  chmodSync(home, 0o755); // PostgreSQL may run as another user.
  const comparison = new Comparison(options, installer, home);
  const backlog = new Backlog(options, installer, home);
  const soFar = (): TableReport => ({
    ...report,
    versions: [...new Set([...comparison.versions, ...backlog.versions])],
  });
  try {
    const wantedShapes = shapes.filter((shape) => wanted.includes(shape));
    await comparison.install(wantedShapes);
    for (const shape of wantedShapes)
      for (const row of await comparison.measure(shape)) {
        report.rows.push(row);
        yield soFar();
      }
    await comparison.stop();
    for (const plan of backlogRows.filter((row) => wanted.includes(row))) {
      const run = () => plan.run(backlog, 0).catch((error: Error) => ({ value: 0, errors: 1, note: error.message }));
      report.rows.push(await measured(options, { ...plan, once: true }, run));
      yield soFar();
    }
  } finally {
    await comparison.stop();
    rmSync(home, { recursive: true, force: true });
  }
}

/** Measures the rows that only Corvo has, one load at a time. Yields the report so far after each row. */
export async function* runCorvoOnly(options: TableOptions, installer: Installer): AsyncGenerator<TableReport> {
  const report = newReport(options, { runs: options.runs, seconds: options.seconds });
  const bed = new TestBed(options);
  for (const plan of chosen(options, aloneRows(bed, installer))) {
    report.rows.push(await fresh(options, plan));
    yield report;
  }
  for (const group of await groups(bed, installer))
    for (const row of await together(bed, group)) {
      report.rows.push(row);
      yield report;
    }
}

/** Returns the rows that start a new server for each run. */
export function aloneRows(bed: TestBed, installer: Installer): RowPlan<string>[] {
  return [
    ...sizeRows(bed),
    ...queueRows(bed),
    sqsRow(bed),
    ...largeValueRows(bed),
    ...sdkRows(bed, installer),
    ...cliRows(bed, installer),
    backupCostRow(bed, installer),
  ];
}

/** The other rows of the table. */
export async function groups(bed: TestBed, installer: Installer): Promise<Group<unknown>[]> {
  return [
    await clusterGroup(bed),
    await shardGroup(bed),
    restoreGroup(bed, installer),
    historyGroup(bed),
  ] as Group<unknown>[];
}

function newReport({ directory }: TableOptions, settings: ComparisonOptions["overrides"]): TableReport {
  mkdirSync(directory, { recursive: true });
  const facts = { timestamp: new Date().toISOString(), commit: commit(), machine: machine() };
  const flags = Object.entries(settings)
    .map(([name, value]) => `--${name} ${value}`)
    .join(" ");
  return { ...facts, syncsPerSecond: syncsPerSecond(directory), flags, versions: [], rows: [] };
}

/** Returns the rows that `--only` names. */
export function chosen<R extends { name: string }>({ only }: { only: string }, rows: readonly R[]): R[] {
  const names = rows.map(({ name }) => name.toLowerCase());
  const parts = only.toLowerCase().split("|");
  return rows.filter((_, i) =>
    parts.some((part) => (names.includes(part) ? names[i] === part : names[i].includes(part))),
  );
}

/** Uses a new directory for each run. */
function fresh(options: TableOptions, plan: RowPlan<string>): Promise<Row> {
  return measured(options, plan, (turn) => inDirectory(options, (home) => plan.run(home, turn)));
}

/** Uses one server for all rows that are wanted, prepared once. */
async function together<T>(bed: TestBed, group: Group<T>): Promise<Row[]> {
  const { options } = bed;
  const plans = chosen(options, group.rows);
  if (plans.length === 0) return [];
  return inDirectory(options, (home) =>
    bed.served(
      join(home, "data"),
      group.flags,
      async (server) => {
        const on = await group.prepare(server, home);
        try {
          const rows: Row[] = [];
          for (const plan of plans) rows.push(await measured(options, plan, (turn) => plan.run(on, turn)));
          return rows;
        } finally {
          await group.end?.(on);
        }
      },
      group.pastMs,
    ),
  );
}

async function measured<T>(
  options: TableOptions,
  plan: RowPlan<T>,
  run: (turn: number) => Promise<Result>,
): Promise<Row> {
  const row: Row = {
    name: plan.name,
    unit: plan.unit,
    more: plan.more,
    must: plan.must,
    aim: plan.aim,
    runs: [],
    median: 0,
    errors: 0,
  };
  for (let turn = 0; turn < (plan.once ? 1 : options.runs); turn++) {
    const { value, errors, note, caveat } = await run(turn);
    row.runs.push(value);
    row.errors += errors;
    if (note) row.note = note;
    if (caveat) row.caveat = caveat;
  }
  row.median = median(row.runs);
  return row;
}

async function inDirectory<R>(options: TableOptions, work: (home: string) => Promise<R>): Promise<R> {
  const home = mkdtempSync(join(options.directory, "corvo-bench-"));
  try {
    return await work(home);
  } finally {
    rmSync(home, { recursive: true, force: true });
  }
}

/** Describes the machine and the settings of a run. */
export function conditions({ machine: m, syncsPerSecond, flags, versions }: TableReport): string {
  const computer = `${m.cpus} × ${m.cpu}, ${m.memory_gb} GiB, ${format(syncsPerSecond)} disk syncs a second, Node ${m.node}`;
  return `${[computer, flags && `\`${flags}\``, ...versions].filter(Boolean).join("; ")}.`;
}

export function verdict({ more, median, must, aim, errors, runs, compared }: Row): string {
  if (errors > 0) return "FAILED";
  if (must === undefined && (!compared || runs.length === 0)) return "no target";
  if (must === undefined) return median < 1 ? "behind" : "not behind";
  const meets = (bound: number): boolean => (more ? median >= bound : median <= bound);
  return aim !== undefined && meets(aim) ? "aim reached" : meets(must) ? "must reached" : "FALLS SHORT";
}

/** Returns a product's name and all of its figures. */
export function productText(result: ProductResult, { figure, unit }: Compared): string {
  const { name } = products[result.product];
  if (result.error) return `${name} failed`;
  const text = (key: keyof Figures, label: string, unit: string): string[] => {
    const value = figureOf(result, key);
    return value === undefined ? [] : [`${label}${format(unit === "ms" ? value : Math.round(value))} ${unit}`];
  };
  const figures = [
    figure === "perSecond" ? text(figure, "", unit) : text("p50Ms", "median ", "ms"),
    text("p99Ms", "p99 ", "ms"),
    text("serverCpuUs", "server CPU ", "µs"),
    text("clientCpuUs", "client CPU ", "µs"),
    text("memoryMb", "memory ", "MB"),
  ];
  return `${name} ${figures.flat().join(", ")}`;
}

/** Returns a row's median with its unit, such as `1.3 x BullMQ`. */
export function resultText({ median, unit, compared }: Row): string {
  return `${format(median)} ${unit}${compared ? ` ${compared.rival}` : ""}`;
}

/** Compares two reports row by row. */
export function compareTables(baseline: TableReport, current: TableReport): string {
  const lines = [
    `baseline ${baseline.commit} ${baseline.timestamp}`,
    `current  ${current.commit} ${current.timestamp}`,
    "",
  ];
  if (baseline.machine.cpu !== current.machine.cpu)
    lines.push("WARNING: other machine, the figures cannot be compared");
  for (const row of current.rows) {
    const before = baseline.rows.find((r) => r.name === row.name);
    if (before)
      lines.push(
        `${row.name}: ${format(before.median)} -> ${format(row.median)} ${row.unit} (${((row.median / before.median - 1) * 100).toFixed(1)} %)`,
      );
  }
  return lines.join("\n");
}

export function readReport(path: string): TableReport {
  return JSON.parse(readFileSync(path, "utf8")) as TableReport;
}
export function saveReport(path: string, report: unknown): void {
  writeFileSync(path, `${JSON.stringify(report, null, 2)}\n`);
}

export function renderRow(row: Row): string {
  const { runs, must, aim, errors, note, compared } = row;
  const result = runs.length > 0 ? `${resultText(row)} (${runs.map(format).join(", ")})` : "no result";
  const limits =
    (must === undefined ? "" : `, must ${format(must)}`) + (aim === undefined ? "" : `, aim ${format(aim)}`);
  const details = [
    ...(compared?.results.flatMap((one) => [productText(one, compared), one.error]) ?? []),
    errors > 0 && `errors: ${errors}`,
    note,
    row.caveat,
  ];
  return [`${row.name}: ${result}${limits}: ${verdict(row)}`, ...details.filter(Boolean)].join("\n    ");
}

export function format(value: number): string {
  return value >= 1000 ? Math.round(value).toLocaleString("en-US") : String(round(value));
}
export function commit(): string {
  try {
    return execFileSync("git", ["rev-parse", "--short", "HEAD"], {
      encoding: "utf8",
      stdio: ["ignore", "pipe", "ignore"],
    }).trim();
  } catch {
    return "unknown"; // not a git checkout
  }
}
