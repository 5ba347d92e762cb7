// The size limits for payloads, results, checkpoints and signals. A cluster at engine level 1 keeps the limits of that
// level, so that a request gets the same response from every leader, and the cluster can still be downgraded.

import { limitsOfLevel1 } from "@corvo/protocol";
import type { ServerOptions } from "../config/options.js";

/** The limits in bytes, where 0 means that only the size of a request is limited. */
export interface SizeLimits {
  /** This also applies to a step's result and to a signal. */
  readonly payloadBytesMax: number;
  /** This also applies to a checkpoint. */
  readonly resultBytesMax: number;
}

export function sizeLimitsAt(level: number, options: ServerOptions): SizeLimits {
  return level >= 2
    ? { payloadBytesMax: options.payloadBytesMax, resultBytesMax: options.payloadBytesMax }
    : { payloadBytesMax: options.level1PayloadBytesMax, resultBytesMax: limitsOfLevel1.resultBytesMax };
}
