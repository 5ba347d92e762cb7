// The messages between the main thread and the search index's threads.

import type { ArchivePlace, ArchiveRange } from "@corvo/storage";
import type { CountQuery } from "./count.js";
import type { ExampleQuery, Examples, StoredErrorGroup } from "./error-groups.js";
import type { JobFilter } from "./filter.js";
import type { PageQuery } from "./search.js";
import type { Selection } from "./selection.js";
import type { FeedPart, LogPosition, Progress } from "./store.js";

/** The requests to the writing thread, and its response to each. */
export interface WriterCalls {
  /** Opens an existing file. If it cannot be used, the response says why, and the file is closed again. */
  open(request: { path: string; owner: string }): (Progress & { skipped: ArchiveRange[] }) | { fault: string };
  /** Creates an empty file. */
  create(request: { path: string; owner: string }): null;
  /** `index` is set if the parts end an interval. `logBytes` is the size of SQLite's write-ahead log. */
  apply(request: { parts: FeedPart[]; reached: LogPosition }): {
    index: number | undefined;
    buffers: ArrayBuffer[];
    logBytes: number;
  };
  /** See `ViewStore.rowsAfter`. */
  list(request: { after: number; max: number }): Float64Array;
  /** Records that the jobs in these damaged ranges of the archive are missing. */
  skip(request: readonly ArchiveRange[]): null;
  /** See `ViewStore.finishedJobsIn`. */
  locate(request: readonly ArchiveRange[]): { seq: number; place: ArchivePlace }[];
  /** Marks a new file as complete, after its first interval. */
  ready(request: null): null;
  /** Removes a part of what deleted jobs have left in the database. The response says whether any is left. */
  erase(request: null): boolean;
  /** Empties the write-ahead log. The response is false if a running query prevents that. */
  shorten(request: null): boolean;
  close(request: null): null;
}

export type ToWriter<Call extends keyof WriterCalls = keyof WriterCalls> = {
  call: Call;
  request: Parameters<WriterCalls[Call]>[0];
};

export type FromWriter = { response: unknown } | { error: string };

/** Queries for a reading thread. */
export type ViewQuery =
  | { ask: "examples"; query: ExampleQuery }
  | { ask: "storedErrors"; after: string }
  | { ask: "page"; query: PageQuery }
  | { ask: "count"; query: CountQuery }
  | { ask: "compare"; group: string; queue: string }
  | { ask: "runTimes"; queue: string }
  | { ask: "select"; filter: JobFilter; max: number; before: number | undefined }
  | { ask: "fulltext"; q: string; limit: number; onlyQueues: readonly string[] | undefined };

/** A query, with the engine level at which it was asked. */
export type Question = ViewQuery & { level?: number };

/** Messages to a reading thread. Each query gets one response before the next query is sent. */
export type ToReader = { type: "open"; path: string } | { type: "ask"; question: Question; timeMs: number };

export type FromReader =
  | { type: "answer"; bytes?: Uint8Array; selection?: Selection; examples?: Examples; stored?: StoredErrorGroup[] }
  | { type: "refused"; why: "slow" | "condition" | "damaged" | "failed"; error: string }
  /** The thread has had no query for a while. */
  | { type: "idle" };
