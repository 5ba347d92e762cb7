// The source of randomness for the packages that take it as an argument.
import { randomFillSync } from "node:crypto";
import type { Random } from "@corvo/protocol";

/** Takes random bytes from the operating system. */
export const nodeRandom: Random = { fill: (bytes) => void randomFillSync(bytes) };
