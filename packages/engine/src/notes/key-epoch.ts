import { KeyEpochCommandReader } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import { type Refusal, refuse } from "@corvo/protocol";
import type { Command } from "../state/command.js";
import { addToCount, countOf } from "../state/counts.js";
import type { State } from "../state/state.js";

/**
 * With several shards, one node compares their idempotency keys before it sends a command that has some. The command carries
 * that node's epoch, and is refused if another one has begun: meanwhile, a job of another shard may have taken its key.
 */

const name = "key epoch";
const reader = new KeyEpochCommandReader();

export const otherKeyEpoch: Refusal = refuse("UNAVAILABLE", "the leader of a shard has changed; try again", {
  retryAfterMs: 100,
});

export function keyEpoch(s: State): number {
  return countOf(s, name);
}

/** Each number is accepted once, so no two nodes have the same epoch. */
export function beginKeyEpoch(s: State, c: Command): Refusal | undefined {
  const rise = reader.read(c.buf, c.start, c.end).epoch - keyEpoch(s);
  if (rise <= 0) return otherKeyEpoch;
  addToCount(s, name, rise);
  return undefined;
}
