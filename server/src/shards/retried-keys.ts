import { ArchivedJobReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { namespaceIn, parseJobId, type Refusal, refuse, textOf, Verb } from "@corvo/protocol";
import { type Command, type Replica, unreadableJob } from "@corvo/replica";
import type { ArchiveAccess, ShardReads } from "./interfaces.js";
import type { Places } from "./place.js";
import { stringField } from "./wire.js";

const record = new ArchivedJobReader();
const request = new EnqueueRequestReader();
const done: Readonly<Record<number, string>> = { [Verb.RETRY]: "retried", [Verb.REQUEUE]: "requeued" };

/** Why a finished job cannot run again: another job holds its unique key, in a shard that the job has left. */
export async function keyHeldElsewhere(
  places: Places,
  parts: readonly (Pick<Replica, "dryRun"> & { engine: ShardReads })[],
  archive: ArchiveAccess,
  command: Command,
): Promise<Refusal | undefined> {
  const { verb, namespace: caller, body, requestHash } = command;
  const jobId = verb in done ? stringField(body, 1) : "";
  const id = parseJobId(jobId);
  if (id === undefined || places.engine.shardOfLive(id) !== undefined) return undefined;
  const found = await archive.find(places.engine.seqOf(id)).catch(() => null);
  if (!found) return found === null ? unreadableJob() : undefined;
  const { buf, queueStart, queueEnd, requestStart, requestEnd } = record.read(found.bytes, 0, found.bytes.length);
  const r = request.read(buf, requestStart, requestEnd);
  const key = textOf(buf, r.uniqueKeyStart, r.uniqueKeyEnd);
  const queue = textOf(buf, r.queueStart, r.queueEnd);
  const namespace = namespaceIn(textOf(buf, queueStart, queueEnd));
  const [ofKey, ofJob] = [places.queue({ namespace }, queue), places.shardOf(id)];
  if (key === "" || ofKey === ofJob) return undefined;
  const holder = parts[ofKey].engine.holderOfUniqueKey(namespace, queue, key);
  if (holder === undefined || holder === jobId) return undefined;
  if (requestHash !== undefined && places.engine.remembers(verb, caller, body)) return undefined;
  // Other refusals come first: the caller may not be allowed to know of the job.
  return (
    (await parts[ofJob].dryRun(command)) ??
    refuse("ALREADY_EXISTS", `job "${jobId}" cannot be ${done[verb]}: job "${holder}" has its unique key "${key}"`)
  );
}
