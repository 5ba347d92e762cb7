import { ChainReader, ChainStepReader, EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { commandFlags, namespaceIn, parseEntityId, parseJobId, type Refusal, refuse, Verb } from "@corvo/protocol";
import type { Command } from "@corvo/replica";
import type { Places } from "./place.js";
import { everybody, unsupported } from "./unsupported.js";
import { divide, frameFields, mayHaveField, stringField } from "./wire.js";

const request = new EnqueueRequestReader();
const chain = new ChainReader();
const step = new ChainStepReader();

/** True if nothing but its queue decides where and how a new job is added. */
export function isPlain(r: EnqueueRequestReader): boolean {
  const hasTexts = r.idempotencyKeyEnd > r.idempotencyKeyStart || r.batchIdEnd > r.batchIdStart;
  return !hasTexts && r.dependsOnCount === 0 && !r.hasChain;
}

/** Why a new job in this shard cannot have the relations that its request names. */
export function relationsFault(place: Places, command: Command, job: Uint8Array, shard: number): Refusal | undefined {
  const r = request.read(job, 0, job.length);
  const batchId = textOf(job, r.batchIdStart, r.batchIdEnd);
  if (batchId.includes("::")) return unsupported("a namespace before the ID of a batch", "batch_id");
  if (isBeyondScope(place, command, batchId, shard))
    return refuse("NOT_FOUND", `batch "${batchId}" not found`, { field: "batch_id" });
  if (!r.hasChain && r.dependsOnCount === 0) return undefined;
  for (let i = 0; i < r.dependsOnCount; i++) {
    const fault = dependencyFault(place, command, textOf(job, r.dependsOnStart[i], r.dependsOnEnd[i]), shard);
    if (fault !== undefined) return { ...fault, field: `depends_on[${i}]` };
  }
  return r.hasChain ? chainFault(place, command, r, shard) : undefined;
}

/** The part of a batch in this shard does not know the callback, so the shard of the batch says who may join. */
function isBeyondScope(place: Places, command: Command, batchId: string, shard: number): boolean {
  if (!command.queueScope || batchId === "") return false;
  const home = place.entity("batch_", batchId);
  return home !== shard && place.engine.inShard(home, command).batch(batchId) === undefined;
}

/** A job of another shard: that shard says when it is completed. */
function dependencyFault(place: Places, command: Command, text: string, shard: number): Refusal | undefined {
  const id = parseJobId(text);
  const other = place.job(text);
  if (id === undefined || other === shard) return undefined;
  // The shard that the ID names would say that the job does not exist. `ScopedDependencies` checks the other IDs.
  if (command.queueScope && id.seq40 % place.shards === shard && place.engine.reads(command).stateOfLive(id))
    return unsupported("depending on a job that has left this shard with a key that has a queue scope");
  const reads = place.engine.inShard(other, everybody);
  const isUnknown = reads.stateOfLive(id) === undefined && reads.finishedSeq(id) === undefined;
  return isUnknown && id.createdMs >= reads.logTimeMs
    ? refuse("DEPENDENCY_CYCLE", `job "${text}" does not exist yet; a job can only depend on earlier ones`)
    : undefined;
}

function chainFault(place: Places, command: Command, r: EnqueueRequestReader, shard: number): Refusal | undefined {
  const { buf } = r;
  const c = chain.read(buf, r.chainStart, r.chainEnd);
  const queueOf = (start: number, end: number): string =>
    textOf(buf, step.read(buf, start, end).queueStart, step.queueEnd);
  const queues = new Set(Array.from({ length: c.stepsCount }, (_, i) => queueOf(c.stepsStart[i], c.stepsEnd[i])));
  if (c.hasOnFailure) queues.add(queueOf(c.onFailureStart, c.onFailureEnd));
  if (c.hasOnExit) queues.add(queueOf(c.onExitStart, c.onExitEnd));
  for (const queue of queues) {
    const full = place.noRoomIn(command, queue, shard);
    if (full !== undefined) return full;
  }
  return undefined;
}

/** A batch that jobs of another shard want to join. */
export interface WantedPart {
  batchId: string;
  namespace: string;
  shard: number;
}

/** Field of the jobs in a request. 0: the request is a job. */
const jobsField: Readonly<Record<number, number>> = {
  [Verb.ENQUEUE]: 0,
  [Verb.ENQUEUE_BATCH]: 1,
  [Verb.LIFECYCLE]: frameFields.enqueues,
};

/** The parts of batches that the jobs of this command need and that do not exist yet. */
export function wantedParts(place: Places, command: Command): WantedPart[] {
  const field = jobsField[command.verb];
  if (field === undefined || !mayHaveField(command.body, 121)) return [];
  const wanted = new Map<string, WantedPart>();
  const look = (job: Uint8Array): number => {
    const batchId = stringField(job, 121);
    const queue = place.fullName(command, stringField(job, 1));
    const shard = place.queue({ namespace: "" }, queue);
    const namespace = namespaceIn(queue);
    if (parseEntityId("batch_", batchId) === undefined || place.entity("batch_", batchId) === shard) return 0;
    // Such a job is refused, and its caller must not learn whether the batch exists.
    const isForeign = namespace !== command.namespace && (command.flags & commandFlags.allNamespaces) === 0;
    if (isForeign || isBeyondScope(place, command, batchId, shard)) return 0;
    if (place.engine.inShard(shard, { flags: 0, namespace }).batch(batchId) === undefined)
      wanted.set(`${batchId} ${shard}`, { batchId, namespace, shard });
    return 0;
  };
  if (field === 0) look(command.body);
  else divide(command.body, { [field]: look });
  return [...wanted.values()];
}

function textOf(bytes: Uint8Array, start: number, end: number): string {
  return Buffer.from(bytes.subarray(start, end)).toString();
}
