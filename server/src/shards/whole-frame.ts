import {
  AckBatchItemReader,
  EnqueueRequestReader,
  LifecycleStreamRequestReader,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { JobIdReader, textOf } from "@corvo/protocol";
import type { Command } from "@corvo/replica";
import type { Places } from "./place.js";
import { isPlain } from "./relations.js";

const frame = new LifecycleStreamRequestReader();
const ack = new AckBatchItemReader();
const job = new EnqueueRequestReader();
const id = new JobIdReader();

/**
 * The shard of a frame that concerns only one, as those of a worker with one queue do. It makes no object for an item.
 * Undefined: the frame needs a closer look.
 */
export function shardOfWholeFrame(place: Places, command: Command): number | undefined {
  const { body } = command;
  const r = frame.read(body, 0, body.length);
  let shard: number | undefined;
  const isSame = (other: number): boolean => other === (shard ??= other);
  for (let i = 0; i < r.queuesCount; i++)
    if (!isSame(place.queue(command, textOf(body, r.queuesStart[i], r.queuesEnd[i])))) return undefined;
  const mayHaveMoved = r.acksCount > 0 && place.engine.hadForeignJobs;
  for (let i = 0; i < r.acksCount; i++) {
    ack.read(body, r.acksStart[i], r.acksEnd[i]);
    if (!id.read(body, ack.jobIdStart, ack.jobIdEnd)) return undefined;
    if (!isSame(mayHaveMoved ? place.shardOf(id) : id.seq40 % place.shards)) return undefined;
  }
  for (let i = 0, known = 0, knownBytes = -1; i < r.enqueuesCount; i++) {
    const { queueStart, queueEnd } = job.read(body, r.enqueuesStart[i], r.enqueuesEnd[i]);
    if (!isPlain(job)) return undefined;
    if (queueEnd - queueStart === knownBytes && repeats(body, known, queueStart, knownBytes)) continue;
    if (!isSame(place.queue(command, textOf(body, queueStart, queueEnd)))) return undefined;
    known = queueStart;
    knownBytes = queueEnd - queueStart;
  }
  return shard;
}

function repeats(bytes: Uint8Array, first: number, second: number, length: number): boolean {
  for (let i = 0; i < length; i++) if (bytes[first + i] !== bytes[second + i]) return false;
  return true;
}
