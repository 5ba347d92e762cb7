import { noteUsedKeys } from "../auth/key-use.js";
import { Conditions } from "../conditions.js";
import type { Group } from "../group.js";
import type { Closable } from "./closers.js";

const checkIntervalMs = 1000;

/** Starts periodic tasks: retention, use of keys, conditions for operators. */
export function startTimers({ replica, options, log, guard, view, nowMs, membership }: Group): Closable {
  const conditions = new Conditions({ replica, view, clock: membership?.clock }, log);
  const timers = [
    setInterval(() => noteUsedKeys(guard.directory, replica), options.keyUseIntervalMs),
    setInterval(() => replica.purge(Math.max(0, nowMs() - options.retentionMs)), options.retentionIntervalMs),
    setInterval(() => conditions.check(), checkIntervalMs),
  ];
  return { close: () => timers.forEach(clearInterval) };
}
