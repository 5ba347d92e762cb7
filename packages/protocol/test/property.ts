import * as fc from "fast-check";
import { forEachSeed } from "../../../tools/seeded.js";

/** Checks a property on `numRuns` inputs from a fixed seed. A proof repeats that with new seeds. */
export function checkProperty<Inputs>(property: fc.Property<Inputs>, numRuns = 100): Promise<void> {
  return forEachSeed([1], 0.02, (seed) => fc.assert(property, { seed, numRuns }));
}
