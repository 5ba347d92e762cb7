import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { expect, it } from "vitest";

const root = fileURLToPath(new URL("../../..", import.meta.url));

it("every complaint has a test that exists", () => {
  const table = readFileSync(`${root}packages/dashboard/test/complaints.md`, "utf8");
  const rows = [...table.matchAll(/^\| (\d+) \|[^|]+\| `([^`]+)` \| `([^`]+)` \|$/gm)];
  expect(rows.length).toBeGreaterThanOrEqual(33);
  const missing = rows.filter(([, , file, name]) => !readFileSync(root + file, "utf8").includes(name));
  expect(missing.map(([, number, , name]) => `${number}: ${name}`)).toEqual([]);
});
