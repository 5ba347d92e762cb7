import type { Storage } from "@corvo/storage";
import type { Log } from "../log.js";

/** Refills the disk reserve, and logs when the disk becomes full or has space again. */
export function diskCheck({ space }: Storage, log: Log): () => void {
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
