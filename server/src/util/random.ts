// Provides the random number source that the server passes to Corvo's other packages.
import { randomFillSync } from "node:crypto";
import type { Random } from "@corvo/protocol";

/** Takes random bytes from the operating system. */
export const nodeRandom: Random = { fill: (bytes) => void randomFillSync(bytes) };
