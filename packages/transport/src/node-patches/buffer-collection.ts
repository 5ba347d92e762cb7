// Keeps short-lived buffers from causing full garbage collections. Node allocates a buffer for every read from a socket.
// By default, V8 starts a full collection whenever buffers have grown by 64 MiB, although a minor collection would free
// them far more cheaply. Large payloads therefore caused several full collections a second.
// A pool of buffers would avoid that too, but a mistake in it would show one tenant's data to another.

import { setFlagsFromString } from "node:v8";

/** Changes two settings of V8 for the whole process. A busy server needs both. */
export function collectBuffersEarly(): void {
  // Buffers then have no limit of their own, and count as growth of the heap.
  setFlagsFromString("--external-memory-accounted-in-global-limit");
  // For that growth, V8 would choose a limit between 10 % and 300 %. The heap has only about 35 MB, because jobs are
  // stored outside it, so a low limit would be reached before a minor collection.
  setFlagsFromString("--heap-growing-percent=200");
}
