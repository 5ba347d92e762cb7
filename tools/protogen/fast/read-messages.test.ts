import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { root } from "../../lib.mjs";
import { readMessages } from "./read-messages.ts";

test("the product uses the reader of every listed message", () => {
  const sources = globSync("{packages/*,server,sdks/typescript}/src/**/*.ts", { cwd: root, exclude: ["**/*.test.ts"] });
  const used = new Set(sources.flatMap((path) => readFileSync(join(root, path), "utf8").match(/\w+Reader\b/g) ?? []));
  expect(readMessages.filter((name) => !used.has(`${name.split(".").at(-1)}Reader`))).toEqual([]);
});
