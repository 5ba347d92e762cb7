import { isRefusal, type Refusal } from "@corvo/protocol";
import { answerStatus, type Command } from "../state/command.js";
import type { State } from "../state/state.js";
import { EventType } from "../tables/events.js";
import { Hashed } from "../tables/rolling-hash.js";
import { explainEvent, settledQueue } from "./named-queue.js";

/** Pauses a queue: no jobs are leased, everything else continues. */
export function pauseQueue(s: State, c: Command): Refusal | undefined {
  return pause(s, c, "paused", EventType.queuePaused);
}

/** Same for DrainQueue, with another status and event. */
export function pause(s: State, c: Command, status: string, event: number): Refusal | undefined {
  const queue = settledQueue(s, c);
  if (isRefusal(queue)) return queue;
  queue.paused = true;
  s.hash.mix(Hashed.paused, queue.serial, 1);
  s.queueChanged(event, queue);
  queue.pauseSeq = s.events.lastSeq;
  explainEvent(s, c);
  if (s.answering) answerStatus(s.out, status);
  return undefined;
}
