import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { updateDocument } from "./document.js";
import { sdkRows } from "./rows-of-sdks.js";
import { aloneRows, groups, type Row, type TableReport } from "./table.js";
import { TestBed } from "./test-bed.js";

const document = readFileSync(new URL("../../../docs/performance.md", import.meta.url), "utf8");
const ceilings = {
  fdatasyncPerSecond: 5000,
  http2RoundTripsPerSecond: 4000,
  tcpRoundTripsPerSecond: 9000,
  memoryCopyGbPerSecond: 7,
};
const report = (rows: Row[]): TableReport => ({
  timestamp: "2027-01-02T03:04:05.000Z",
  commit: "abc1234",
  machine: { os: "linux", arch: "x64", cpus: 2, memory_gb: 24, hostname: "h", cpu: "EPYC", node: "24.1.0" },
  ceilings,
  rows,
});
const row = (name: string): Row => ({
  name,
  unit: "jobs/s",
  more: true,
  must: 100_000,
  aim: 200_000,
  runs: [110_000, 120_000, 130_000],
  median: 120_000,
  errors: 0,
});

test("the document has each row of the table, and its limits", async () => {
  const options = { corvo: "", directory: "", runs: 1, seconds: 1, only: "", say: () => {} };
  const bed = new TestBed(options, ceilings);
  const plans = [...aloneRows(bed), ...(await groups(bed)).flatMap(({ rows }) => rows), ...sdkRows()];
  const all = plans.map(({ name, must, aim }) => ({ ...row(name), must, aim }));
  const updated = updateDocument(document, report(all)).split("\n");
  const limits = (lines: string[]) => lines.filter((line) => line.startsWith("| ")).map((line) => line.split(" | "));
  const before = limits(document.split("\n"));
  expect(limits(updated).map((cells) => cells.slice(2, 4))).toEqual(before.map((cells) => cells.slice(2, 4)));
});

test("measured rows are replaced, others stay", () => {
  const updated = updateDocument(document, report([row("enqueue only, streams")]));
  expect(updated).toContain(
    "\n| enqueue only, streams | 120,000 jobs/s (110,000 to 130,000) | 100,000 | 200,000 | must reached | 2027-01-02, abc1234 |\n",
  );
  expect(updated).toContain("\nLast measured on 2 × EPYC, 24 GiB, Node 24.1.0. Its ceilings");
  const changed = updated.split("\n").filter((line, i) => line !== document.split("\n")[i]);
  expect(changed).toHaveLength(2);
});

test("a row without a place in the document is an error", () => {
  expect(() => updateDocument(document, report([row("enqueue by pigeon")]))).toThrow('no row "enqueue by pigeon"');
});
