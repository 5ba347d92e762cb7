import { repeat } from "@corvo/protocol";
import { noteUsedKeys } from "../auth/key-use.js";
import { watchConditions } from "../conditions/watch.js";
import type { Groups } from "../group.js";
import type { Closable } from "./closers.js";

/** Starts periodic tasks: use of keys, conditions for operators. */
export function startTimers(groups: Groups): Closable {
  const [{ options, clock, guard, shard: first }] = groups;
  const conditions = watchConditions(groups);
  const stop = repeat(clock, options.keyUseIntervalMs, () => noteUsedKeys(guard.directory, first.relay));
  return {
    close() {
      stop();
      return conditions.close();
    },
  };
}
