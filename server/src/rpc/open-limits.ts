// Limits how many streams, waiting fetches and other long-running requests can be open at once. Each limit is shared
// fairly, so that no namespace can use up what the others need.
import { type ClientNames, OpenLimit } from "@corvo/transport";
import type { ServerOptions } from "../config/options.js";

/** The server-wide limits on open event streams and on waiting fetches. One API key can use a third of each limit. */
const eventStreamsMax = 12_000;
const waitingFetchesMax = 60_000;
/** The server-wide limit on open `StreamCalls` streams. Beyond it, the SDKs send their frames as POST requests. */
const callStreamsMax = 30_000;
/** The maximum number of jobs that requests wait for. Each takes a few hundred bytes of memory. */
const awaitedJobsMax = 600_000;
/** The maximum number of running and waiting searches. A single client can use half of them. */
const searchesMax = 256;
/**
 * The maximum number of bulk operations that can run at once while their callers wait. Each operation holds up to a
 * megabyte of finished jobs in memory, plus copies of those jobs.
 */
const bulkActionsMax = 128;
/**
 * The maximum number of read requests that can be waiting for this node, or its search index, to catch up to a
 * requested Raft log index.
 */
const waitingReadsMax = 6000;
/**
 * The maximum number of concurrent exports. The number is small because each export keeps a list in memory of all the
 * jobs that it has seen.
 */
const exportsMax = 8;
/**
 * The maximum number of concurrent imports. The number is small because each running import takes some CPU time in
 * every iteration of the event loop.
 */
const importsMax = 8;

export interface OpenLimits {
  /**
   * Limits the number of open `StreamLifecycle` streams. It is undefined if `--stream-max-open` is 0, which means that
   * there is no limit.
   */
  readonly lifecycleStreams: OpenLimit | undefined;
  readonly callStreams: OpenLimit;
  readonly eventStreams: OpenLimit;
  readonly waitingFetches: OpenLimit;
  readonly awaitedJobs: OpenLimit;
  readonly waitingReads: OpenLimit;
  readonly searches: OpenLimit;
  readonly bulkActions: OpenLimit;
  readonly exports: OpenLimit;
  readonly imports: OpenLimit;
}

/**
 * Returns the key under which a caller counts towards per-tenant limits. That is the first of the caller's
 * `limitNames`: its namespace, or its network address if it is unauthenticated. The list is empty for unauthenticated
 * callers behind a trusted proxy, so they all share one key.
 */
export function tenantOf(names: readonly string[]): string {
  return names[0] ?? "behind a proxy";
}

export function openLimits({ streamsOpenMax }: ServerOptions, namesOf: ClientNames): OpenLimits {
  // One namespace must be able to open `--stream-max-open` streams. An `OpenLimit` gives a single namespace at most
  // half of its capacity, so we pass twice the flag's value.
  const tenants: ClientNames = (principal, peer) => [tenantOf(namesOf(principal, peer))];
  return {
    lifecycleStreams:
      streamsOpenMax === 0 ? undefined : new OpenLimit("open lifecycle streams", 2 * streamsOpenMax, tenants),
    callStreams: new OpenLimit("open streams of calls", callStreamsMax, namesOf),
    eventStreams: new OpenLimit("open event streams", eventStreamsMax, namesOf),
    waitingFetches: new OpenLimit("waiting fetches", waitingFetchesMax, namesOf),
    awaitedJobs: new OpenLimit("awaited jobs", awaitedJobsMax, namesOf),
    waitingReads: new OpenLimit("reads waiting for a log index", waitingReadsMax, namesOf, "OVERLOADED"),
    searches: new OpenLimit("searches", searchesMax, tenants, "OVERLOADED"),
    bulkActions: new OpenLimit("bulk actions", bulkActionsMax, tenants, "OVERLOADED"),
    exports: new OpenLimit("exports", exportsMax, namesOf, "OVERLOADED"),
    imports: new OpenLimit("imports", importsMax, namesOf, "OVERLOADED"),
  };
}
