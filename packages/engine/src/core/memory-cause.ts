// Finds what takes most of the memory, so that an error or a condition can name a remedy that frees it.

import type { State } from "./state.js";
import { wholeServer } from "./tables/entities.js";
import type { NamespaceMemory } from "./tables/namespace-memory.js";

/** `jobs` includes what is kept about them, such as their steps and batches. The others outlast their jobs. */
export type MemoryCause = "jobs" | "keys" | "webhookEvents";

/** Looks at one namespace, or else at all. Server-wide webhooks take their memory from every namespace's share. */
export function memoryCause(s: State, namespace?: number): MemoryCause {
  const bytesIn = (memory: NamespaceMemory): number => (namespace === undefined ? memory.total : memory.of(namespace));
  const keys = bytesIn(s.keyMemory);
  const ownEvents = s.level < 2 ? 0 : bytesIn(s.webhookEventMemory);
  const sharedEvents = s.level < 2 || namespace === undefined ? 0 : s.webhookEventMemory.of(wholeServer);
  const jobs = bytesIn(s.memory) - keys - ownEvents;
  if (ownEvents + sharedEvents > Math.max(jobs, keys)) return "webhookEvents";
  return keys > jobs ? "keys" : "jobs";
}

/** Returns the end of an error's first sentence and the remedy, unless jobs take the memory. */
export function causeOtherThanJobs(s: State, namespace?: number): string | undefined {
  const cause = memoryCause(s, namespace);
  if (cause === "jobs") return undefined;
  if (cause === "webhookEvents")
    return "mostly because of events that wait for webhooks. Find the webhook with `corvo webhook list`, and repair its receiver, or discard it and its events with `corvo webhook delete`.";
  const keys = "mostly because of idempotency keys and unique periods, which outlast their jobs.";
  if (s.level < 2) return `${keys} New jobs are rejected until some keys expire or you raise --max-memory.`;
  return `${keys} Raise --max-memory, or make room with \`corvo job forget-keys --older-than 1h\`. After that, a request that repeats one of the older idempotency keys creates a second job.`;
}
