import type { Storage } from "@corvo/storage";
import { noteUsedKeys } from "../auth/key-use.js";
import { Conditions } from "../conditions.js";
import type { Group } from "../group.js";
import type { Log } from "../log.js";
import type { Closable } from "./closers.js";

const checkIntervalMs = 1000;

/** Starts periodic tasks: retention, use of keys, disk reserve, conditions for operators. */
export function startTimers({ replica, options, log, shards, guard, view, nowMs, membership }: Group): Closable {
  const conditions = new Conditions({ replica, view, clock: membership?.clock }, log);
  const checkDisks = shards.map(({ stores }) => diskCheck(stores, log));
  const timers = [
    setInterval(() => noteUsedKeys(guard.directory, replica), options.keyUseIntervalMs),
    setInterval(() => replica.purge(Math.max(0, nowMs() - options.retentionMs)), options.retentionIntervalMs),
    setInterval(() => {
      conditions.check();
      for (const check of checkDisks) check();
    }, checkIntervalMs),
  ];
  return { close: () => timers.forEach(clearInterval) };
}

/** Refills the disk reserve, and logs when the disk becomes full or has space again. */
function diskCheck({ space }: Storage, log: Log): () => void {
  let pressure: typeof space.pressure = "none";
  return () => {
    space
      .refill()
      .catch((cause: unknown) => log.warn("cannot fill the disk reserve", { error: (cause as Error).message }));
    if (pressure === space.pressure) return;
    pressure = space.pressure;
    if (pressure === "none") log.info("disk space is available again; accepting new jobs");
    else
      log.warn("disk full; rejecting new jobs, other requests continue while the reserve lasts", {
        pressure,
      });
  };
}
