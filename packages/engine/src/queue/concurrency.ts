import { SetConcurrencyRequestReader } from "@corvo/gen/corvo/v1/queue_fast.js";
import { isRefusal, type Refusal } from "@corvo/protocol";
import { answerStatus, type Command } from "../state/command.js";
import type { State } from "../state/state.js";
import { EventType } from "../tables/events.js";
import { Hashed } from "../tables/rolling-hash.js";
import { settledQueue } from "./named-queue.js";

const reader = new SetConcurrencyRequestReader();

/** Limits the number of active jobs of a queue. 0 or less: no limit. Active jobs stay active. */
export function setConcurrency(s: State, c: Command): Refusal | undefined {
  const queue = settledQueue(s, c);
  if (isRefusal(queue)) return queue;
  queue.concurrencyMax = Math.max(0, reader.read(c.buf, c.start, c.end).max);
  s.hash.mix(Hashed.concurrency, queue.serial, queue.concurrencyMax);
  if (queue.pending > 0) s.wake(queue);
  s.queueChanged(EventType.queueLimitsChanged, queue);
  if (s.answering) answerStatus(s.out, "ok");
  return undefined;
}
