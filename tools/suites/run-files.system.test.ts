// Tests that a failure outside of any test is reported at once. CI may stop the suite before Vitest prints its summary.
import { mkdtempSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import { expect, onTestFinished, test } from "vitest";

const { supervise } = await import(new URL("supervise.mjs", import.meta.url).href);

test.each([
  ["a file that cannot be loaded", `throw new Error("broken");`],
  ["a rejection that nothing handles", `test("a", () => void Promise.reject(new Error("broken")));`],
  [
    "a group whose hook throws",
    `describe("a", () => { beforeAll(() => { throw new Error("broken"); }); test("b", () => {}); });`,
  ],
])("%s counts as a failure before the run ends", async (_, broken) => {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), "corvo-broken-")));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const path = join(folder, "broken.mjs");
  const file = relative(join(import.meta.dirname, "../.."), path);
  const hangs = `test("c", () => new Promise(() => {}));`;
  writeFileSync(
    path,
    `import { beforeAll, describe, test } from "${import.meta.resolve("vitest")}";\n${broken}\n${hangs}`,
  );

  const stop = new AbortController();
  const output: string[] = [];
  await supervise(["tools/suites/run-files.mjs", JSON.stringify({ files: [{ file }] })], {
    signal: stop.signal,
    onLine: (line: string) => output.push(line),
    onMessage: (state: string) => state === "failed" && stop.abort(),
  });
  expect(output.join("\n")).toMatch(/failed: .*broken/);
  expect(stop.signal.aborted).toBe(true);
});
