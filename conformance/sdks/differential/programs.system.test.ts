// Runs the same generated programs with each SDK. See README.md.
import { test } from "vitest";
import { checkPrograms, seedsFrom, targets } from "./check.js";

/** Add every later seed that has found a bug. */
const seeds = [...seedsFrom(1, 150)];

test.each(targets)("no program is silently wrong or stuck with $sdk on $place", { timeout: 600_000 }, (target) =>
  checkPrograms(target, seeds),
);
