// A job as the output of an earlier command has shown it. A command that reads this output sends these facts along, so
// that the server leaves the job alone if it has changed since.

import { ServerError } from "./failure.js";

export interface SeenJob {
  id: string;
  state?: string;
  started_at?: string;
  hold_id?: string;
}

/** Sends a request with `seen`, or without it if the leader is still at Corvo 0.5 during a rolling upgrade. */
export async function withSeen<Seen, T>(seen: Seen | undefined, send: (seen?: Seen) => Promise<T>): Promise<T> {
  try {
    return await send(seen);
  } catch (cause) {
    if (cause instanceof ServerError && cause.reason === "INVALID_VALUE" && cause.field === "seen") return await send();
    throw cause;
  }
}
