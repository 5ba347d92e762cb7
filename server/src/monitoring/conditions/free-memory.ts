// What an operator can do about a full memory, by what takes most of it.
import type { MemoryCause } from "@corvo/engine";

export const freeMemory: Readonly<Record<MemoryCause, string>> = {
  jobs: "raise --max-memory, start more workers or delete jobs; without a backlog, corvo job purge deletes finished jobs and frees what is kept about their batches, chains and costs",
  keys: "raise --max-memory, or release the older idempotency keys with corvo job forget-keys --older-than 1h; they then no longer prevent duplicates",
  webhookEvents:
    "find the webhook with corvo webhook list, and repair its receiver; if you cannot wait, raise --max-memory, or discard the webhook and its events with corvo webhook delete",
};
