// The token with which a request deletes no more from a queue than its dry run has counted. It has the sequence number
// of the newest job at that time, and the count, so the server need not remember anything.

import { type Refusal, refuse } from "@corvo/protocol";
import type { State } from "../core/state.js";

export interface Counted {
  lastSeq: number;
  jobs: number;
}

/** Returns no token below engine level 2, which would reject a request that has one. */
export const tokenOf = (s: State, jobs: number): string => (s.level >= 2 ? `${s.lastSeq}-${jobs}` : "");

export function readToken(token: string): Counted | undefined {
  if (token === "") return undefined;
  const [lastSeq, jobs] = token.split("-").map(Number);
  return { lastSeq, jobs };
}

export function moreThanCounted({ jobs }: Counted): Refusal {
  const message = `Nothing was deleted, because there are now other jobs than the ${jobs} that were counted. Count them again.`;
  return refuse("SCOPE_CHANGED", message, { field: "token" });
}
