import type { ServerResponse } from "node:http";
import type { Writable } from "node:stream";

/**
 * Memory of a write that waits, without its bytes: its buffer object, its callback, and what that keeps. Measured for
 * connect-node, whose writes cost the most. An event has a tenth of this size.
 */
const writeOverheadBytes = 1280;

/** Memory of the writes that wait in a socket or in a stream of HTTP/2. */
export function waitingMemory(writable: Writable): number {
  const { writableLength } = writable;
  if (writableLength === 0) return 0;
  // Unlike `writableBuffer`, this includes those that Node has passed on together.
  const { pendingcb } = (writable as unknown as { _writableState: { pendingcb: number } })._writableState;
  return writableLength + pendingcb * writeOverheadBytes;
}

/** The same for a response of HTTP/1.1, while it waits behind an earlier one. Afterwards its socket has the writes. */
export function pipelinedMemory(response: ServerResponse): number {
  if (response.socket !== null) return 0;
  const { outputData } = response as unknown as { outputData: unknown[] };
  return response.writableLength + outputData.length * writeOverheadBytes;
}
