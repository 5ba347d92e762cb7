import { repeat } from "@corvo/protocol";
import { noteUsedKeys } from "../auth/key-use.js";
import { Conditions } from "../conditions.js";
import type { Groups } from "../group.js";
import type { Closable } from "./closers.js";

const checkIntervalMs = 1000;

/** Starts periodic tasks: use of keys, conditions for operators. */
export function startTimers(groups: Groups): Closable {
  const [{ options, clock, guard, membership, shard: first }] = groups;
  const stops = groups.flatMap(({ replica, view, shard }) => {
    const conditions = new Conditions(
      { replica, view, clock: shard === first ? membership?.clock : undefined },
      shard.log,
    );
    return [repeat(clock, checkIntervalMs, () => conditions.check())];
  });
  stops.push(repeat(clock, options.keyUseIntervalMs, () => noteUsedKeys(guard.directory, first.relay)));
  return {
    close() {
      for (const stop of stops) stop();
    },
  };
}
