import { NoteKind } from "@corvo/engine";
import { NoteReader } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { commandFlags, namespaceIn, textOf, Verb } from "@corvo/protocol";
import type { Command } from "@corvo/replica";
import { withOwnId } from "./fetch.js";
import { divide, jobsIn, mayHaveField, type Part, stringField } from "./wire.js";

const keyField = 131;
const note = new NoteReader();
const request = new EnqueueRequestReader();

/** The idempotency key of a new job. */
export interface JobKey {
  namespace: string;
  key: Uint8Array;
  /** Both as one text. */
  name: string;
}

export function keyOf(command: Command, job: Uint8Array): JobKey | undefined {
  const r = request.read(job, 0, job.length);
  const key = job.subarray(r.idempotencyKeyStart, r.idempotencyKeyEnd);
  if (key.length === 0) return undefined;
  const reachesAll = (command.flags & commandFlags.allNamespaces) !== 0;
  const namespace = (reachesAll ? namespaceIn(textOf(job, r.queueStart, r.queueEnd)) : command.namespace) || "default";
  return named(namespace, Buffer.from(key));
}

export function keysIn(command: Command): JobKey[] {
  if (!mayHaveField(command.body, keyField)) return [];
  return jobsIn(command).flatMap((job) => {
    const key = keyOf(command, job);
    if (key === undefined) return [];
    return command.verb === Verb.STEP ? [key, inQueue(key, stringField(job, 1))] : [key];
  });
}

/** The key of a job that belongs to this namespace, if it has one. Empty: `default`. */
export function keysOfJob(namespace: string, job: Uint8Array): JobKey[] {
  const r = request.read(job, 0, job.length);
  const key = job.subarray(r.idempotencyKeyStart, r.idempotencyKeyEnd);
  return key.length === 0 ? [] : [named(namespace || "default", Buffer.from(key))];
}

/** The keys that a shard can take when it applies these notes. */
export function keysInNotes(notes: readonly Uint8Array[]): JobKey[] {
  return notes.flatMap((bytes) => {
    const n = note.read(bytes, 0, bytes.length);
    const job = bytes.subarray(n.requestStart, n.requestEnd);
    const isOfStep = (n.kind === NoteKind.addJob || n.kind === NoteKind.addStep) && n.seq !== 0;
    const takesKey = n.kind === NoteKind.runSlot || (isOfStep && !n.scoped && hasUniqueKey(job));
    return takesKey ? keysOfJob(textOf(bytes, n.namespaceStart, n.namespaceEnd), job) : [];
  });
}

export function hasUniqueKey(job: Uint8Array): boolean {
  const r = request.read(job, 0, job.length);
  return r.uniqueKeyEnd > r.uniqueKeyStart;
}

/** The key as a caller with a queue scope takes it. Only the shard of the queue has it, which need not be that of a step. */
function inQueue({ namespace, key }: JobKey, queue: string): JobKey {
  const own = queue.startsWith(`${namespace}::`) ? queue.slice(namespace.length + 2) : queue;
  return named(namespace, Buffer.concat([key, Buffer.of(0xff), Buffer.from(own)]));
}

function named(namespace: string, key: Buffer): JobKey {
  return { namespace, key, name: `${namespace} ${key.toString("latin1")}` };
}

/**
 * Like `divide`, for a request with new jobs in field `jobs`. The first job with a key must get it, so jobs that repeat it
 * in other shards are in further parts, after the others. The parts depend only on the request, so it can be repeated.
 */
export function divideWithKeys(
  command: Command,
  jobs: number,
  shards: number,
  shardOf: Parameters<typeof divide>[1],
): Part[] {
  // A caller with a queue scope takes a key only for one queue.
  if (command.queueScope || !mayHaveField(command.body, keyField)) return divide(command.body, shardOf);
  const shardsOfKey = new Map<string, number[]>();
  const partOf = (job: Uint8Array): number => {
    const shard = shardOf[jobs](job);
    const name = keyOf(command, job)?.name;
    if (name === undefined) return shard;
    const seen = shardsOfKey.get(name) ?? [];
    if (!seen.includes(shard)) seen.push(shard);
    shardsOfKey.set(name, seen);
    return shard + shards * seen.indexOf(shard);
  };
  const roundOf = ({ shard }: Part): number => Math.floor(shard / shards);
  return divide(command.body, { ...shardOf, [jobs]: partOf })
    .sort((a, b) => roundOf(a) - roundOf(b))
    .map((part) =>
      roundOf(part) === 0 ? part : { ...part, shard: part.shard % shards, body: withOwnId(part.body, roundOf(part)) },
    );
}
