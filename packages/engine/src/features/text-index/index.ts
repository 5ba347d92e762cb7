// Stores which queues have a text index. The engine only keeps the setting, and each node's search index builds the
// index.

import { StorageService } from "@corvo/gen/corvo/v1/storage_pb.js";
import { isRefusal } from "@corvo/protocol";
import { command, defineFeature } from "../../core/feature.js";
import { existingQueue, getOrCreateQueue } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { defineTable } from "../../core/table.js";
import type { Queue } from "../../core/tables/queues.js";

/** Has a row for each queue with a text index. The key is the queue's name. */
const indexedQueues = defineTable({ kind: 47, owner: "namespace" });

const rowOf = (s: State, queue: Queue) => indexedQueues.find(s, queue.namespace, queue.ownName);

export const textIndex = defineFeature({
  tables: [indexedQueues],
  commands: [
    command(StorageService.method.setTextIndex, (s, { name, enabled }) => {
      const queue = enabled ? getOrCreateQueue(s, name) : existingQueue(s, name);
      if (isRefusal(queue)) return queue;
      if (queue === undefined || queue.hasTextIndex === enabled) return {};
      if (enabled) indexedQueues.add(s, queue.namespace, queue.ownName);
      else rowOf(s, queue)!.remove();
      queue.hasTextIndex = enabled;
      return {};
    }),
  ],
  hooks: {
    queueDestroyed: (s, queue) => rowOf(s, queue)?.remove(),
    restored(s) {
      for (const queue of s.queues.bySerial.values()) queue.hasTextIndex = rowOf(s, queue) !== undefined;
    },
  },
});
