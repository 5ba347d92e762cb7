// Runs new generated programs with each SDK. See README.md.
import { test } from "vitest";
import { scaled, seedOr } from "../../../tools/scale.js";
import { checkPrograms, seedsFrom, targets } from "./check.js";

test.each(targets)("no new program is silently wrong or stuck with $sdk on $place", (target) =>
  checkPrograms(target, seedsFrom(seedOr(1), scaled(40, 2000, 40))),
);
