import { isRefusal, type Refusal } from "@corvo/protocol";
import { answerStatus, type Command } from "../state/command.js";
import type { State } from "../state/state.js";
import { EventType } from "../tables/events.js";
import { JobState } from "../tables/job-table.js";
import { blockedList, listOf, priorities } from "../tables/queues.js";
import { Hashed } from "../tables/rolling-hash.js";
import { knownQueue } from "./named-queue.js";

/**
 * Deletes the pending and scheduled jobs of a queue. Takes the same short time for any number of jobs, because the
 * lists are unlinked and freed later (see `garbage.ts`).
 */
export function clearQueue(s: State, c: Command): Refusal | undefined {
  const queue = knownQueue(s, c);
  if (isRefusal(queue)) return queue;
  if (queue !== undefined) {
    for (let priority = 0; priority < priorities; priority++) s.garbage.unhook(queue, priority);
    s.garbage.unhook(queue, listOf(JobState.scheduled, 0, 0));
    s.garbage.unhook(queue, blockedList);
    queue.epoch++;
    s.queueChanged(EventType.queueCleared, queue);
    s.feed?.cleared(queue);
    s.hash.mix(Hashed.cleared, queue.serial, queue.epoch);
  }
  if (s.answering) answerStatus(s.out, "cleared");
  return undefined;
}
