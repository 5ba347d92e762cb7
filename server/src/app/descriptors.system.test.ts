// Tests that the connection limits are lowered to fit the process's limit on open files.

import { execFileSync } from "node:child_process";
import { expect, test, vi } from "vitest";
import type { ServerOptions } from "../config/options.js";
import { descriptorsMax, fitConnections } from "./descriptors.js";

test.each([
  [undefined, 1, 10_000],
  [12_792, 1, 10_000],
  [12_792, 4, 7905],
  [4096, 1, 2094],
  [1024, 1, 232],
])("%s descriptors and %i shards leave %i connections", (descriptors, shards, expected) => {
  const log = { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() };
  const { connectionsMax } = fitConnections({ connectionsMax: 10_000, shards } as ServerOptions, descriptors, log);
  expect([connectionsMax, log.warn.mock.calls.length]).toEqual([expected, expected < 10_000 ? 1 : 0]);
});

test("the limit is the one that a shell reports, with and without /proc", () => {
  const limit = Number(execFileSync("sh", ["-c", "ulimit -n"], { encoding: "utf8" })) || undefined;
  expect([descriptorsMax(), descriptorsMax("/no/such/file")]).toEqual([limit, limit]);
});
