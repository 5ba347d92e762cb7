// Finds a job by its ID. Unfinished jobs are in the engine's memory, and finished jobs are in the archive on disk.
import type { ParsedId, QueriedJob, Reads, ValueRange } from "@corvo/engine";
import { parseJobId } from "@corvo/protocol";
import { JobDamaged } from "@corvo/replica";
import type { ArchiveStore } from "@corvo/storage";
import { type Call, RpcError, rejected } from "@corvo/transport";
import { toRpcError } from "../util/messages.js";
import { type Caller, callerOf } from "./context.js";
import type { RpcDeps } from "./deps.js";

/** Returns the job whose ID is `text`, or undefined if the job does not exist or the caller may not see it. */
export function findJob(deps: RpcDeps, call: Call, text: string): Promise<QueriedJob | undefined> {
  return findJobOf(deps, () => callerOf(call), text);
}

/**
 * Finds a job like `findJob` does, and also preloads its large values from disk. Use this function if you are going to
 * read the job's payload, checkpoint, result or backtraces.
 */
export function findWholeJob(deps: RpcDeps, call: Call, text: string): Promise<QueriedJob | undefined> {
  return withWarmValues(
    deps,
    () => findJob(deps, call, text),
    (job) => job?.values ?? [],
  );
}

/**
 * Runs a query, and preloads from disk the payloads and other large fields that its result refers to, so that reading
 * them later does not block the main thread. If the state changes during the preload, the query runs again, because
 * some of that data may have been deleted.
 */
export async function withWarmValues<T>(
  { archive, replica }: { archive: Pick<ArchiveStore, "warm">; replica: Pick<RpcDeps["replica"], "engine"> },
  query: () => T | Promise<T>,
  valuesOf: (result: T) => readonly ValueRange[],
): Promise<T> {
  const result = await query();
  const values = valuesOf(result);
  if (values.length === 0) return result;
  const index = replica.engine.appliedIndex;
  await archive.warm(values);
  return replica.engine.appliedIndex === index ? result : query();
}

/**
 * Finds a job like `findJob` does, for code that has no `Call` object. The `caller` function returns the identity whose
 * access rights apply.
 */
export function findJobOf(deps: RpcDeps, caller: () => Caller, text: string): Promise<QueriedJob | undefined> {
  return queryJob(deps, caller, text, wholeRecord);
}

/**
 * Describes how to read some data of a job. `live` reads an unfinished job from memory, and returns undefined if the
 * job is not there. `archived` reads a finished job's record from the archive.
 */
interface JobQuery<T> {
  live(engine: Reads, id: ParsedId): T | undefined;
  archived(engine: Reads, bytes: Uint8Array, record: QueriedJob): T;
}

const wholeRecord: JobQuery<QueriedJob> = {
  live: (engine, id) => engine.findLive(id),
  archived: (_engine, _bytes, record) => record,
};

/**
 * Finds the job whose ID is `text`, in memory or in the archive, and runs `query` on it. Returns undefined if the
 * caller has no such job. The lookup is repeated if the job may have changed while the archive was being read.
 */
export async function queryJob<T>(
  deps: RpcDeps,
  caller: () => Caller,
  text: string,
  query: JobQuery<T>,
): Promise<T | undefined> {
  const id = parseJobId(text);
  if (!id) return undefined;
  for (let attempt = 0; attempt < 5; attempt++) {
    const engine = deps.replica.engine.reads(caller());
    const live = query.live(engine, id);
    if (live) return live;
    const seq = engine.finishedSeq(id);
    if (seq === undefined) return undefined;
    const index = engine.appliedIndex;
    const found = await readFinished(deps, seq, text);
    const record = found && engine.readArchived(found.bytes, found.place);
    if (record) return record.id === text ? query.archived(engine, found.bytes, record) : undefined;
    if (engine.appliedIndex === index) return undefined;
  }
  return undefined;
}

/** Reads a finished job from the archive. If the record is damaged, it throws an RpcError that says what to do. */
export async function readFinished({ replica }: RpcDeps, seq: number, id?: string): ReturnType<ArchiveStore["find"]> {
  try {
    return await replica.archive.find(seq);
  } catch (cause) {
    throw cause instanceof JobDamaged ? toRpcError(cause.toRefusal(id)) : cause;
  }
}

export function jobNotFound(jobId: string): RpcError {
  return rejected("NOT_FOUND", `job "${jobId}" not found`, { field: "job_id" });
}

/** Reports whether a read has failed because no node has an intact copy of a job's data. */
export function isDataLost(cause: unknown): boolean {
  return cause instanceof RpcError && cause.reason === "DATA_LOST";
}

const warnedJobsMax = 10;

/**
 * Adds a `corvo-warning` header that lists the response's `damagedJobIds`, so that the CLI and clients that do not read
 * that field still learn that jobs were skipped.
 */
export function warnOfDamage<Response extends { damagedJobIds?: string[] }>(call: Call, response: Response): Response {
  const { damagedJobIds: ids = [] } = response;
  const named = ids.slice(0, warnedJobsMax).join(", ") + (ids.length > warnedJobsMax ? " and others" : "");
  if (ids.length > 0) call.addHeader("corvo-warning", `skipped because of damage on disk: ${named}; run corvo doctor`);
  return response;
}

/** Tells the caller that a condition on payloads has left out the jobs whose payloads the server cannot read. */
export function warnOfEncoded(call: Call, { skippedEncoded }: { skippedEncoded?: boolean }): void {
  if (skippedEncoded) call.addHeader("corvo-warning", "skipped jobs with encoded payloads; filter by tags instead");
}
