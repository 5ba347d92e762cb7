// Starting again makes a new job, whose steps have new keys. It can take over the records before one of the old job's
// steps. This file also previews both kinds of retry.

import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import {
  encodeStepFacts,
  JobDocumentTag,
  StepFactsReader,
  StepFactsTag,
  StoredUndoTag,
} from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { StoredUndoSchema } from "@corvo/gen/corvo/internal/v1/job_pb.js";
import { SequenceMode } from "@corvo/gen/corvo/v1/flow_pb.js";
import { RetryJobRequestReader } from "@corvo/gen/corvo/v1/job_fast.js";
import { StepRecordReader, StepRecordTag } from "@corvo/gen/corvo/v1/step_fast.js";
import { StepState, UndoState } from "@corvo/gen/corvo/v1/step_pb.js";
import { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { EnqueueRequestSchema, FailureReason } from "@corvo/gen/corvo/v1/worker_pb.js";
import { formatJobId, isRefusal, limits, quoted, type Refusal, refuse } from "@corvo/protocol";
import { type AttachedValue, dryRun, staleLookup } from "../../core/command.js";
import { updateFacts } from "../../core/document.js";
import { noteIfEncoded } from "../../core/encoded-jobs.js";
import type { JobRef, RetryOptions } from "../../core/hooks.js";
import { type ArchivedJob, readArchivedJob } from "../../core/job-view.js";
import { enter, leave } from "../../core/lists.js";
import { copyBytes, readValue, ValueUnreadable } from "../../core/read-values.js";
import { findSeq40, liveJobRow } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import type { ArchivePlace } from "../../core/tables/archive.js";
import { decode, encode, encodeUtf8, replaceField, textOf } from "../../core/tables/bytes.js";
import { JobState } from "../../core/tables/job-table.js";
import { isReference, valueLength } from "../../core/tables/value-reference.js";
import type { Tenant } from "../../core/tenant.js";
import { storeAsValue, storeValue } from "../../core/values.js";
import { capacityRefusal, insert } from "../../lifecycle/enqueue.js";
import { archivedJob, queueOfRecord, rearchive } from "../../lifecycle/finished-jobs.js";
import { holdsIn, restoreHolds } from "../../lifecycle/holds.js";
import { addWithLineage } from "../../lifecycle/inheritance.js";
import { readOptions, restartedOptions } from "../../lifecycle/job-options.js";
import { archivedQueue } from "../../lifecycle/queried-job.js";
import type { ParsedId } from "../../lifecycle/reads.js";
import { holderOfKey, releaseKeyOfFinished } from "../unique-keys/index.js";
import { reviewPins } from "./pins.js";
import { enqueuesChild, type StoredStep } from "./records.js";
import { archivedWorkflow, type History, insertSteps, liveWorkflow } from "./restore.js";
import { finishedRefusal, liveRetryRefusal, reopenedSteps, replacedRefusal } from "./retry.js";
import { endingOf, findOrAddRun, findRun, stepTable, undosOf, undoTable } from "./tables.js";
import { advanceTrace } from "./traces.js";
import { insertUndo } from "./undos.js";

/** What a new job takes over from a finished one. Each step has its stored bytes. */
interface Copies {
  steps: (StoredStep & { bytes: Uint8Array })[];
  undos: Uint8Array[];
}

/** Returns what a new job takes over, or why it cannot. The copied values have to fit into the log entry of the command. */
function copiesFor(s: State, job: ArchivedJob, fromStep: string): Copies | Refusal {
  const copies = copiesBefore(job, fromStep);
  if (isRefusal(copies) || copies.steps.length === 0 || s.level < 2) return copies;
  const bytes = textsToCopy(job, copies).reduce((sum, text) => sum + valueLength(text), job.encodedLength);
  if (bytes <= limits.entryBytesMax) return copies;
  const message = `A new job cannot start at step ${quoted(fromStep)}, because it would have to copy ${bytes} bytes, and the limit is ${limits.entryBytesMax}. Start at an earlier step, or retry the job without "as_new" to continue it.`;
  return refuse("TOO_LARGE", message, { field: "from_step" });
}

function copiesBefore(job: ArchivedJob, fromStep: string): Copies | Refusal {
  const { id } = job;
  const replaced = replacedRefusal(job);
  if (replaced !== undefined) return replaced;
  if (job.document.hasUndoing)
    return refuse("WRONG_STATE", `Job "${id}" is an undo job. Retry its parent instead.`, { field: "as_new" });
  if (fromStep === "") return { steps: [], undos: [] };
  const stored = job.recordsIn(stepTable);
  const all = archivedWorkflow(job).steps.map((step, i) => ({ ...step, bytes: stored[i] }));
  const first = all.find(({ name }) => name === fromStep);
  if (first === undefined || fromStep.includes("/")) {
    const message = `Job "${id}" has no step ${quoted(fromStep)} outside of groups. Run "corvo job steps ${id}" to see its steps.`;
    return refuse(first ? "INVALID_VALUE" : "NOT_FOUND", message, { field: "from_step" });
  }
  const { iteration, hasParentStep, detached } = job.document;
  if (iteration > 1) {
    const message = `A new job cannot start at step ${quoted(fromStep)}, because that step belongs to iteration ${iteration} of job "${id}", and a new job begins with the first iteration. Omit "from_step" to repeat all iterations, or retry the job without "as_new" to continue it.`;
    return refuse("WRONG_STATE", message, { field: "from_step" });
  }
  const steps = all.filter(({ createdVersion }) => createdVersion < first.createdVersion);
  const names = new Set(steps.map(({ name }) => name));
  const undos = job.recordsIn(undoTable).filter((bytes) => names.has(decode(StoredUndoSchema, bytes).holder));
  if (undos.length > 0 && job.state === JobState.completed && hasParentStep && !detached) {
    const message = `A new job cannot start at step ${quoted(fromStep)}, because job "${id}" has handed the undos of its earlier steps to its parent. Retry the parent instead, or omit "from_step".`;
    return refuse("WRONG_STATE", message, { field: "from_step" });
  }
  const undone = undos
    .map((bytes) => decode(StoredUndoSchema, bytes))
    .find(({ state }) => state !== UndoState.RECORDED);
  const stopped = steps.find((step) => enqueuesChild(step) && !step.detached && wasCancelled(step));
  if (undone === undefined && stopped === undefined) return { steps, undos };
  const message = `A new job cannot start at step ${quoted(fromStep)}, because the earlier step ${quoted(undone?.holder ?? stopped!.name)} was ${undone ? "undone" : "cancelled"}. Start at that step or an earlier one.`;
  return refuse("WRONG_STATE", message, { field: "from_step" });
}

function wasCancelled({ childEndedVersion, childReason, finishedVersion }: StoredStep): boolean {
  return childEndedVersion === 0 || (childReason === FailureReason.CANCELLED && childEndedVersion !== finishedVersion);
}

/** Returns the stored payload and checkpoint of a job, followed by the results of the copied steps and undos. */
function textsToCopy(job: ArchivedJob, { steps, undos }: Copies): Uint8Array[] {
  const r = job.request;
  return [
    r.payloadJsonBytes,
    r.checkpointJsonBytes,
    ...steps.map(({ bytes }) => resultOf(bytes).text),
    ...resultsOfUndos({ steps, undos }),
  ];
}

/** Returns the references to the values that only undos have, because children have handed them over. */
function resultsOfUndos({ steps, undos }: Copies): Uint8Array[] {
  const functions = new Set(steps.filter((step) => !enqueuesChild(step)).map(({ name }) => name));
  return undos
    .map((bytes) => decode(StoredUndoSchema, bytes))
    .filter(({ holder, resultJson }) => resultJson.length > 0 && !functions.has(holder))
    .map(({ resultJson }) => resultJson);
}

/** A stored step has either its own result or that of its child. */
function resultOf(bytes: Uint8Array): { tag: number; text: Uint8Array } {
  const facts = new StepFactsReader().read(bytes);
  if (facts.hasChildResultJson) return { tag: StepFactsTag.childResultJson, text: facts.childResultJsonBytes };
  return { tag: StepRecordTag.resultJson, text: new StepRecordReader().read(bytes).resultJsonBytes };
}

/** Reads the values that an encoded `RetryJobRequest` copies from a finished job, because the leader must attach them. */
export function valuesOfNewJob(
  s: State,
  tenant: Tenant,
  body: Uint8Array,
  found: { bytes: Uint8Array; place: ArchivePlace },
): AttachedValue[] | ValueUnreadable {
  const { asNew, fromStep } = new RetryJobRequestReader().read(body);
  if (!asNew || !archivedQueue(s, tenant, readArchivedJob(found.bytes), found.place)) return [];
  const job = readArchivedJob(found.bytes);
  const copies = copiesFor(s, job, fromStep);
  if (isRefusal(copies)) return []; // The command is rejected when it is applied.
  const values: AttachedValue[] = [];
  for (const [i, text] of textsToCopy(job, copies).entries()) {
    if (!isReference(text)) continue;
    const content = readValue(s, job, i === 0 ? "payload" : i === 1 ? "checkpoint" : "result", text);
    if (content instanceof ValueUnreadable) return content;
    values.push({ reference: copyBytes(text), content: copyBytes(content) });
  }
  return values;
}

/** Enqueues a new job in place of `archivedJob`. */
export function retryAsNew(s: State, fromStep: string): JobRef | Refusal {
  const old = archivedJob;
  const queue = queueOfRecord(s);
  const copies = copiesFor(s, old, fromStep);
  if (isRefusal(copies)) return copies;
  const texts = textsToCopy(old, copies).map((text) => s.command.resolve(text));
  if (!texts.every((text) => text !== undefined)) return staleLookup;
  const [payload, checkpoint, ...results] = texts;
  const options = readOptions(old.requestBytes, restartedOptions);
  // The job has had its turn to replace or join others.
  if (options.flow?.sequence) options.flow.sequence.mode = SequenceMode.APPEND;
  const holder = options.uniqueKey ? holderOfKey(s, queue, encodeUtf8(options.uniqueKey)) : undefined;
  if (holder !== undefined && holder.seq !== old.seq) {
    const message = `A new job cannot be enqueued, because job "${formatJobId(holder.createdMs, holder.seq)}" now holds the unique key.`;
    return refuse("ALREADY_EXISTS", message);
  }
  const fields = { ...options, queue: queue.name, payloadJson: textOf(payload), checkpointJson: textOf(checkpoint) };
  const request = new EnqueueRequestReader().read(encode(EnqueueRequestSchema, fields));
  const { document } = old;
  const lineage = document.lineageBytes.slice();
  const refusal = capacityRefusal(s, request) ?? dryRun(s, s.logTimeMs, () => [insert(s, request)].find(isRefusal));
  if (refusal !== undefined) return refusal;
  if (holder !== undefined) releaseKeyOfFinished(s, queue, encodeUtf8(options.uniqueKey!));
  const added = addWithLineage(s, lineage, () => insert(s, request), old.endedMs);
  if (isRefusal(added)) return added;
  const row = liveJobRow(s, added.seq);
  if (copies.steps.length > 0) addCopies(s, row, copies, results);
  restoreHolds(s, row, holdsIn(document));
  rearchive(s, s.command, queue, replaceField(document.encoded, JobDocumentTag.retriedAs, s.jobId(row)));
  return added;
}

function addCopies(s: State, row: number, { steps, undos }: Copies, results: Uint8Array[]): void {
  const [state, queue] = [s.jobs.state(row), leave(s, row)];
  const run = findOrAddRun(s, row);
  /** The new job's references, by those of the old job. */
  const references = new Map<string, Uint8Array>();
  const copy = (text: Uint8Array, content: Uint8Array): Uint8Array => {
    noteIfEncoded(s, row, content);
    if (!isReference(text)) return storeValue(s, row, content);
    const reference = storeAsValue(s, row, content);
    references.set(textOf(text), reference);
    return reference;
  };
  const copied = steps.map((step, i) => {
    const { tag, text } = resultOf(step.bytes);
    const bytes = replaceField(step.bytes, tag, copy(text, results[i]));
    return enqueuesChild(step) ? Buffer.concat([bytes, ofEarlierChild(step)]) : bytes;
  });
  insertSteps(run, copied);
  advanceTrace(s, row);
  for (const [i, text] of resultsOfUndos({ steps, undos }).entries()) copy(text, results[steps.length + i]);
  for (const bytes of undos) {
    const reference = references.get(textOf(decode(StoredUndoSchema, bytes).resultJson));
    insertUndo(run, reference ? replaceField(bytes, StoredUndoTag.resultJson, reference) : bytes);
  }
  updateFacts(s, row, { undoCount: undos.length });
  reviewPins(run);
  enter(s, row, queue, state);
}

/** Returns the fields that say that the child of a copied step reports only to the earlier job. */
function ofEarlierChild({ childEndedVersion, createdVersion }: StoredStep): Uint8Array {
  const w = new Writer(128);
  encodeStepFacts(w, { childObstacle: "belongs to an earlier job" });
  if (childEndedVersion > 0) return w.view();
  const childError = "The child job belongs to an earlier job, which did not get its outcome.";
  encodeStepFacts(w, { childEndedVersion: createdVersion, childReason: FailureReason.EXHAUSTED, childError });
  return w.view();
}

/** Previews the retry of a finished job. The caller must have checked that the tenant may see the job. */
export function previewRetry(s: State, _tenant: Tenant, record: Uint8Array, { asNew, fromStep }: RetryOptions) {
  const job = readArchivedJob(record);
  const history = archivedWorkflow(job);
  const undos = job.recordsIn(undoTable);
  if (!asNew) return finishedRefusal(job, false) ?? preview(history, undos, continuedSteps(history));
  const copies = copiesFor(s, job, fromStep);
  if (isRefusal(copies)) return copies;
  const kept = new Set(copies.steps.map(({ name }) => name));
  return preview(
    history,
    undos,
    history.steps.filter(({ name }) => !kept.has(name)),
  );
}

/** Previews the retry of an unfinished job, or returns undefined if the job is not in memory. */
export function previewLiveRetry(s: State, tenant: Tenant, id: ParsedId, options: RetryOptions) {
  const row = findSeq40(s, tenant, id.createdMs, id.seq40);
  if (row < 0) return undefined;
  const run = findRun(s, row);
  const refusal = liveRetryRefusal(s, row, options);
  if (refusal !== undefined || run === undefined) return refusal ?? { repeatedSteps: [], keptSteps: [] };
  const history = liveWorkflow(run);
  const undos = undosOf(run).map(({ bytes }) => bytes);
  return preview(history, undos, endingOf(run) === 0 ? continuedSteps(history) : []);
}

function continuedSteps(history: History): StoredStep[] {
  return [...reopenedSteps(history), ...history.steps.filter(({ state }) => state === StepState.OPEN)];
}

function preview({ steps }: History, undos: Uint8Array[], repeated: StoredStep[]) {
  const completed = undos
    .map((bytes) => decode(StoredUndoSchema, bytes))
    .filter(({ state }) => state === UndoState.COMPLETED);
  const undone = new Set(completed.map(({ holder }) => holder));
  const isRepeated = new Set(repeated.map(({ name }) => name));
  const all = steps
    .toSorted((a, b) => a.createdVersion - b.createdVersion)
    .map(({ name, kind, state }) => ({ name, kind, state, undone: undone.has(name) }));
  return {
    repeatedSteps: all.filter(({ name }) => isRepeated.has(name)),
    keptSteps: all.filter(({ name }) => !isRepeated.has(name)),
  };
}
