import { Presence } from "@corvo/engine";
import { ChainReader, ChainStepReader, EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { commandFlags, namespaceIn, parseEntityId, parseJobId, type Refusal, refuse, Verb } from "@corvo/protocol";
import type { Command } from "@corvo/replica";
import { bareBatchId } from "./merge-relations.js";
import type { Places } from "./place.js";
import { addsJobs, batchIdField, jobsIn, mayHaveField, stringField } from "./wire.js";

const request = new EnqueueRequestReader();
const chain = new ChainReader();
const step = new ChainStepReader();

/** True if nothing but its queue decides where and how a new job is added. */
export function isPlain(r: EnqueueRequestReader): boolean {
  const hasTexts = r.idempotencyKeyEnd > r.idempotencyKeyStart || r.batchIdEnd > r.batchIdStart;
  return !hasTexts && r.dependsOnCount === 0 && !r.hasChain;
}

/** Why a new job in this shard cannot have the relations that its request names. `joinsIn`: the shard that checks its batch. */
export function relationsFault(
  place: Places,
  command: Command,
  job: Uint8Array,
  shard: number,
  joinsIn = shard,
): Refusal | undefined {
  const r = request.read(job, 0, job.length);
  const batchId = textOf(job, r.batchIdStart, r.batchIdEnd);
  if (isBeyondScope(place, command, batchId, joinsIn))
    return refuse("NOT_FOUND", `batch "${batchId}" not found`, { field: "batch_id" });
  if (!r.hasChain && r.dependsOnCount === 0) return undefined;
  for (let i = 0; i < r.dependsOnCount; i++) {
    const fault = dependencyFault(place, textOf(job, r.dependsOnStart[i], r.dependsOnEnd[i]), shard);
    if (fault !== undefined) return { ...fault, field: `depends_on[${i}]` };
  }
  return r.hasChain ? chainFault(place, command, r, shard) : undefined;
}

/** The part of a batch in this shard does not know the callback, so the shard of the batch says who may join. */
function isBeyondScope(place: Places, command: Command, batchId: string, shard: number): boolean {
  if (!command.queueScope || batchId === "") return false;
  const home = place.batch(batchId);
  return home !== shard && !place.hasBatch(home, command, batchId);
}

/** A job of another shard: that shard says when it is completed. */
function dependencyFault(place: Places, text: string, shard: number): Refusal | undefined {
  const id = parseJobId(text);
  const other = place.job(text);
  if (id === undefined || other === shard) return undefined;
  return place.presence(other, id) === Presence.future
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
  /** As the job names it. */
  batchId: string;
  namespace: string;
  shard: number;
}

/** The parts of batches that the jobs of this command need and that do not exist yet. Those of a step join in its shard. */
export function wantedParts(places: Places, command: Command): WantedPart[] {
  if (!addsJobs(command.verb) || !mayHaveField(command.body, batchIdField)) return [];
  const place = places.reading(command);
  const ofStep =
    command.verb === Verb.STEP ? (place.ofRepeated(command) ?? place.job(stringField(command.body, 1))) : undefined;
  const wanted = new Map<string, WantedPart>();
  for (const job of jobsIn(command)) {
    const batchId = stringField(job, batchIdField);
    const queue = place.fullName(command, stringField(job, 1));
    const shard = ofStep ?? place.queue({ namespace: "" }, queue);
    const namespace = namespaceIn(queue);
    if (parseEntityId("batch_", bareBatchId(batchId)) === undefined || place.batch(batchId) === shard) continue;
    // Such a job is refused, and its caller must not learn whether the batch exists.
    const isForeign = namespace !== command.namespace && (command.flags & commandFlags.allNamespaces) === 0;
    if (isForeign || isBeyondScope(place, command, batchId, shard)) continue;
    if (!place.hasBatch(shard, { flags: 0, namespace }, batchId))
      wanted.set(`${batchId} ${shard}`, { batchId, namespace, shard });
  }
  return [...wanted.values()];
}

function textOf(bytes: Uint8Array, start: number, end: number): string {
  return Buffer.from(bytes.subarray(start, end)).toString();
}
