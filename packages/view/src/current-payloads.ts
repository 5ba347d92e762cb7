// Finds the current payloads of jobs for the search index's threads. It runs on the main thread.

import { isReference, parseReference, type ViewFeed } from "@corvo/engine";
import type { ArchiveStore } from "@corvo/storage";
import { type Payload, type PayloadRequest, payloadOfRecord, payloadOfRequest } from "./payloads.js";

/**
 * Returns a copy of each job's payload. The search index lags behind the engine, so a job that it has as unfinished may
 * be in the archive by now.
 */
export async function currentPayloads(
  feed: ViewFeed,
  archive: Pick<ArchiveStore, "findEach" | "readValue">,
  { seqs, readsValues }: PayloadRequest,
): Promise<Payload[]> {
  const found = new Map<number, Payload>();
  const take = (seq: number, field: Uint8Array): void =>
    void found.set(seq, readsValues && isReference(field) ? readValue(archive, seq, field) : new Uint8Array(field));
  const takeUnfinished = (seq: number): boolean => {
    const request = feed.requestOf(seq);
    if (request !== undefined) take(seq, payloadOfRequest(request));
    return request !== undefined;
  };
  const others = seqs.filter((seq) => !takeUnfinished(seq));
  let missing: Payload = "gone";
  try {
    if (others.length > 0)
      await archive.findEach(
        others,
        ({ seq, place, bytes }) => {
          if (feed.hasJob(place, bytes)) take(seq, payloadOfRecord(bytes));
          return true;
        },
        (seq) => found.set(seq, "damaged"),
      );
  } catch {
    missing = "damaged"; // The archive reports the cause itself.
  }
  // A job may have been retried while the archive was being read.
  for (const seq of others) takeUnfinished(seq);
  return seqs.map((seq) => found.get(seq) ?? missing);
}

function readValue(archive: Pick<ArchiveStore, "readValue">, seq: number, field: Uint8Array): Payload {
  const reference = parseReference(field);
  try {
    const value = archive.readValue(reference, seq, reference.length);
    return value === undefined ? "damaged" : new Uint8Array(value);
  } catch {
    return "damaged";
  }
}
