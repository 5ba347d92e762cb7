import { repeat } from "@corvo/protocol";
import { noteUsedKeys } from "../auth/key-use.js";
import { Conditions } from "../conditions.js";
import type { Group } from "../group.js";
import type { Closable } from "./closers.js";

const checkIntervalMs = 1000;

/** Starts periodic tasks: retention, use of keys, conditions for operators. */
export function startTimers({ replica, options, log, clock, guard, view, nowMs, membership }: Group): Closable {
  const conditions = new Conditions({ replica, view, clock: membership?.clock }, log);
  const stops = [
    repeat(clock, options.keyUseIntervalMs, () => noteUsedKeys(guard.directory, replica)),
    repeat(clock, options.retentionIntervalMs, () => replica.purge(Math.max(0, nowMs() - options.retentionMs))),
    repeat(clock, checkIntervalMs, () => conditions.check()),
  ];
  return {
    close() {
      for (const stop of stops) stop();
    },
  };
}
