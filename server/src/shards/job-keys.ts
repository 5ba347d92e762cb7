import { commandFlags, namespaceIn } from "@corvo/protocol";
import type { Command } from "@corvo/replica";
import { withOwnId } from "./fetch.js";
import { divide, jobsIn, mayHaveField, messageField, type Part, stringField } from "./wire.js";

const keyField = 131;

/** The idempotency key of a new job. */
export interface JobKey {
  namespace: string;
  key: Uint8Array;
  /** Both as one text. */
  name: string;
}

export function keyOf(command: Command, job: Uint8Array): JobKey | undefined {
  const key = messageField(job, keyField);
  if (key.length === 0) return undefined;
  const reachesAll = (command.flags & commandFlags.allNamespaces) !== 0;
  const namespace = (reachesAll ? namespaceIn(stringField(job, 1)) : command.namespace) || "default";
  const own = Buffer.from(key);
  return { namespace, key: own, name: `${namespace} ${own.toString("latin1")}` };
}

export function keysIn(command: Command): JobKey[] {
  return mayHaveField(command.body, keyField) ? jobsIn(command).flatMap((job) => keyOf(command, job) ?? []) : [];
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
