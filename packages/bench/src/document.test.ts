import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { backlogRows } from "./backlog.js";
import { type ProductResult, rowsOf } from "./comparison-row.js";
import { updateDocument } from "./document.js";
import { charts, chartsOf, labels, updatePage } from "./page.js";
import type { Installer } from "./program.js";
import { type Product, shapes } from "./shapes.js";
import { aloneRows, chosen, groups, type Row, type TableReport } from "./table.js";
import { TestBed } from "./test-bed.js";

const document = readFileSync(new URL("../RESULTS.md", import.meta.url), "utf8");
const page = readFileSync(new URL("../../../docs/operations/performance.md", import.meta.url), "utf8");
const report = (commit: string, ...rows: Row[]): TableReport => ({
  timestamp: "2027-01-02T03:04:05.000Z",
  commit,
  machine: { os: "linux", arch: "x64", cpus: 2, memory_gb: 24, hostname: "h", cpu: "EPYC", node: "24.1.0" },
  syncsPerSecond: 5000,
  flags: "--runs 3 --seconds 1",
  versions: ["Redis 8.0.1"],
  rows,
});
const product = (product: Product, ...values: number[]): ProductResult => ({
  product,
  turns: values.map((value) => ({ perSecond: value, p50Ms: value })),
});
const [corvo, nats] = [product("corvo", 1000, 2000, 900), product("nats", 9, 4000, 9)];
const products = [corvo, product("asynq", 2000, 1000, 1500), nats];
const row = (name: string, results = products): Row => rowsOf(chosen({ only: name }, shapes)[0], results)[0];

test("each round is compared with the row's rival, or else with its best peer that syncs every write", () => {
  expect(row("enqueue, Go, c=1")).toMatchObject({ runs: [0.5, 2, 0.6], must: 0.7 });
  expect(row("enqueue, Go, c=10")).toMatchObject({ runs: [0.5, 0.5, 0.6], must: 1.2 });
  const withoutRival = row("slow disk", [corvo, nats, product("everysec", 1, 1, 1)]);
  expect([withoutRival.runs, withoutRival.must]).toEqual([[0.01, 2, 0.01], undefined]);
});

test("another checkout replaces the rival and the targets", () => {
  const results = [...products, product("baseline", 1000, 1000, 1000)];
  expect(row("enqueue, Go, c=1", results)).toMatchObject({ runs: [1, 2, 0.9], must: 0.85 });
  expect(() => updateDocument(document, report("a", row("enqueue, Go, c=1", results)))).toThrow("--against");
});

test("--only takes parts of names, and a whole name selects only that row", () => {
  const names = chosen({ only: "ENQUEUE, go, c=1|python, c=10" }, shapes).map(({ name }) => name);
  expect(names).toEqual(["enqueue, Go, c=1", "worker, Python, c=10"]);
});

test("the document has every row, with its targets", async () => {
  const bed = new TestBed({ corvo: "", directory: "", runs: 1, seconds: 1, only: "", print: () => {} });
  const plans = [
    ...shapes,
    ...shapes.flatMap(({ memoryRow }) => memoryRow ?? []),
    ...backlogRows,
    ...aloneRows(bed, {} as Installer),
    ...(await groups(bed, {} as Installer)).flatMap(({ rows }) => rows),
  ];
  const all = plans.map(({ name, must, aim }) => ({ ...row("enqueue"), name, must, aim }));
  const targets = (text: string) =>
    text.match(/^\| .*/gm)?.map((line) =>
      line
        .split("|")
        .slice(3, 5)
        .map((cell) => cell.trim()),
    );
  expect(targets(updateDocument(document, report("a", ...all)))).toEqual(targets(document));
  expect(plans.map(({ name }) => name)).toEqual(expect.arrayContaining(Object.keys({ ...labels, ...charts })));
});

test("publishing rewrites every result and every chart of the users' page", () => {
  const firstCells = page.match(/(?<=^\| ).*?(?= \|)(?!.*\n\|-)/gm);
  expect(firstCells?.sort()).toEqual(Object.values(labels).sort());
  expect(page.match(/[\w-]+\.svg/g)).toEqual(Object.values(charts).map(([file]) => file));
});

test("the users' page has none of the benchmark's targets", () => {
  expect(page).not.toMatch(/\| *(must|aim|target)\b|falls short/i);
});

test("users see the fastest peer, and how a run differed from the standard one", () => {
  const measured = {
    ...row("enqueue, Go, c=1", [...products.slice(0, 2), product("nats", 3333, 3333, 3333)]),
    caveat: "short",
  };
  expect(updatePage(page, report("a", measured))).toContain(
    "in Go | 1,000 jobs/s | 3,330 jobs/s (NATS) | **slower** | 2027-01-02 (short) |",
  );
});

test("a chart's bars are in proportion", () => {
  const results: ProductResult[] = [
    { product: "corvo", turns: [{ p50Ms: 2, p99Ms: 40 }] },
    { product: "bullmq", turns: [{ p50Ms: 4, p99Ms: 10 }] },
  ];
  const [{ svg }] = chartsOf(report("a", row("slow disk", results)));
  expect(svg.match(/\d+(?=" height="18")/g)).toEqual(["100", "200", "200", "50"]);
  expect(svg).toContain("One round of 5 s");
});

test("a report replaces only its own rows, and a run's conditions stay while a row names the run", () => {
  const [one, ten] = [row("enqueue, Go, c=1"), row("enqueue, Go, c=10")];
  const both = [report("a", one, ten), report("b", ten)].reduce(updateDocument, document);
  expect(both).toContain(
    "\n| enqueue, Go, c=1 | 0.6 x Asynq (0.5 to 2) | 0.7 | 1 | falls short | Corvo 1,000 jobs/s | Asynq 1,500 jobs/s<br>NATS 9 jobs/s | 2027-01-02 03:04, a |\n",
  );
  expect(both).toContain(
    "\n- **2027-01-02 03:04, a:** 2 × EPYC, 24 GiB, 5,000 disk syncs a second, Node 24.1.0; `--runs 3 --seconds 1`; Redis 8.0.1.\n",
  );
  expect(both).toContain("03:04, b:**");
  expect(updateDocument(both, report("b", ten))).toBe(both);
  expect(updateDocument(both, report("c", one))).not.toContain("03:04, a");
});

test("a product that failed is shown, and its row has no ratio", () => {
  const failed = [products[0], { ...product("asynq"), error: "it crashed" }];
  expect(updateDocument(document, report("a", row("enqueue, Go, c=1", failed)))).toContain(
    "| enqueue, Go, c=1 | none | 0.7 | 1 | failed | Corvo 1,000 jobs/s | Asynq failed |",
  );
});

test("a row without a place in the document is an error", () => {
  expect(() => updateDocument(document, report("a", { ...row("enqueue"), name: "enqueue by pigeon" }))).toThrow(
    'no row "enqueue by pigeon"',
  );
});
