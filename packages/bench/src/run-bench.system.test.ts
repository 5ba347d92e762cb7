import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test, vi } from "vitest";
import { runBench } from "./run-bench.js";

const folder = mkdtempSync(join(tmpdir(), "corvo-bench-"));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

function saved(name: string, opsPerSec: number): string {
  const file = join(folder, name);
  const phase = { ops_per_sec: opsPerSec, p99_us: 2000 };
  writeFileSync(
    file,
    JSON.stringify({ timestamp: "t", commit: name, machine: { hostname: "h" }, config: {}, combined: phase }),
  );
  return file;
}

/** Exit code and complete output. */
async function run(...args: string[]): Promise<[number, string]> {
  const printed: string[] = [];
  const keep = (text: unknown): boolean => printed.push(String(text)) > 0;
  const spies = [
    vi.spyOn(process.stdout, "write").mockImplementation(keep),
    vi.spyOn(process.stderr, "write").mockImplementation(keep),
  ];
  try {
    return [await runBench(args), printed.join("")];
  } finally {
    for (const spy of spies) spy.mockRestore();
  }
}

test("two saved reports are compared without a server", async () => {
  const [code, out] = await run("--compare", saved("old.json", 1000), "--with", saved("new.json", 1500));
  expect([code, out]).toEqual([0, expect.stringMatching(/combined +\| ops\/sec +\| +1000.00 \| +1500.00 \| 50.0 %/)]);
});

test("a report that cannot be read is reported by its name, before anything is measured", async () => {
  const text = join(folder, "text.json");
  writeFileSync(text, "not a report");
  const nowhere = join(folder, "nowhere.json");
  expect(await run("--compare", text)).toEqual([1, expect.stringContaining(`${text} is not a report`)]);
  expect(await run("--compare", nowhere)).toEqual([1, expect.stringContaining(`cannot read ${nowhere}`)]);
  expect(await run("--with", text)).toEqual([2, expect.stringContaining("--with needs --compare")]);
});

test.each(["emails", "benchmarks"])("the queue %s is rejected, because its jobs would be deleted", async (queue) => {
  const result = await run("--queue", queue, "--server", "http://127.0.0.1:1");
  expect(result).toEqual([2, expect.stringContaining(`use bench.${queue}`)]);
});
