// Keeps short-lived buffers from causing full garbage collections. Node allocates a buffer for every read from a socket.
// V8 starts a full collection whenever buffers have grown by 64 MiB, but by default it starts a minor collection, which
// would free them far more cheaply, only at 128 MiB. Large payloads therefore caused several full collections a second.
// A pool of buffers would avoid that too, but a mistake in it would show one tenant's data to another.

import { setFlagsFromString } from "node:v8";

/** Changes two settings of V8 for the whole process. A busy server needs both. */
export function collectBuffersEarly(): void {
  // A minor collection then runs after 32 MiB of new buffers, which is four times this value. The main thread's young generation keeps its
  // size, which V8 has fixed at startup. Node 26 has V8 14, which no longer has this flag and would print an error.
  if (Number.parseInt(process.versions.v8, 10) < 14) setFlagsFromString("--scavenger-max-new-space-capacity-mb=8");
  // New buffers also count as growth of the heap, for which V8 would choose a limit between 10 % and 300 %. The heap has
  // only about 35 MB, because jobs are stored outside it, so a low limit would be reached before that minor collection.
  setFlagsFromString("--heap-growing-percent=200");
}
