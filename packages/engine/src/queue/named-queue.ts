import { PauseQueueRequestReader } from "@corvo/gen/corvo/v1/queue_fast.js";
import { isRefusal, type Refusal } from "@corvo/protocol";
import type { Command } from "../state/command.js";
import { createQueue, findQueue, queueRefusal } from "../state/resolve.js";
import type { State } from "../state/state.js";
import type { Queue } from "../tables/queues.js";

/** All requests that name one queue have its name in field 1. */
const reader = new PauseQueueRequestReader();

/** The queue of a command, created if needed. */
export function settledQueue(s: State, c: Command): Queue | Refusal {
  const refusal = readName(s, c);
  if (refusal !== undefined) return refusal;
  const queue = createQueue(s, c.buf, reader.nameStart, reader.nameEnd);
  if (!isRefusal(queue)) s.touchQueue(queue);
  return queue;
}

/** The queue of a command, if it exists. */
export function knownQueue(s: State, c: Command): Queue | Refusal | undefined {
  const refusal = readName(s, c);
  if (refusal !== undefined) return refusal;
  const queue = findQueue(s, c.buf, reader.nameStart, reader.nameEnd);
  if (queue !== undefined) s.touchQueue(queue);
  return queue;
}

/** Gives the latest event the note of the command as its reason. */
export function explainEvent(s: State, c: Command): void {
  s.events.because(c.buf, reader.noteStart, reader.noteEnd);
}

function readName(s: State, c: Command): Refusal | undefined {
  reader.read(c.buf, c.start, c.end);
  return queueRefusal(s, c.buf, reader.nameStart, reader.nameEnd, "name");
}
