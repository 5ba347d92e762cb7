import { isRefusal, type Refusal } from "@corvo/protocol";
import { answerStatus, type Command } from "../state/command.js";
import type { State } from "../state/state.js";
import { EventType } from "../tables/events.js";
import { Hashed } from "../tables/rolling-hash.js";
import { knownQueue } from "./named-queue.js";

/** Resumes a queue. Does not create it. */
export function resumeQueue(s: State, c: Command): Refusal | undefined {
  const queue = knownQueue(s, c);
  if (isRefusal(queue)) return queue;
  if (queue !== undefined) {
    queue.paused = false;
    s.hash.mix(Hashed.paused, queue.serial, 0);
    if (queue.pending > 0) s.wake(queue);
    s.queueChanged(EventType.queueResumed, queue);
  }
  if (s.answering) answerStatus(s.out, "resumed");
  return undefined;
}
