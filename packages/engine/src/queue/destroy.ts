import { isRefusal, type Refusal } from "@corvo/protocol";
import { answerStatus, type Command } from "../state/command.js";
import type { State } from "../state/state.js";
import { EventType } from "../tables/events.js";
import { listsPerQueue } from "../tables/queues.js";
import { Hashed } from "../tables/rolling-hash.js";
import { clearActiveSuspects } from "../worker/crash-isolation.js";
import { forgetDepthLimit } from "./depth.js";
import { knownQueue } from "./named-queue.js";

/**
 * Deletes a queue with its jobs in every state, its settings and its unique keys. Live jobs are freed later. Finished
 * ones are void, because a new queue with the same name is younger than their place in the archive.
 */
export function destroyQueue(s: State, c: Command): Refusal | undefined {
  const queue = knownQueue(s, c);
  if (isRefusal(queue)) return queue;
  if (queue !== undefined) {
    clearActiveSuspects(s, queue);
    for (let list = 0; list < listsPerQueue; list++) s.garbage.unhook(queue, list);
    forgetDepthLimit(s, queue);
    s.queues.destroy(queue);
    s.queueChanged(EventType.queueDeleted, queue);
    s.feed?.destroyed(queue);
    s.garbage.dying.push({ queue, after: s.garbage.unhooked });
    s.hash.mix(Hashed.destroyed, queue.serial, 0);
  }
  if (s.answering) answerStatus(s.out, "deleted");
  return undefined;
}
