// How much a job's steps may hold. Large results and signals are values in the archive, so they count only towards the
// total. All else is in memory, and in the job's record when it finishes, so that part has a lower limit of its own.

import type { StepFactsReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import type { StepRecordReader } from "@corvo/gen/corvo/v1/step_fast.js";
import { limits, limitsOfLevel1 } from "@corvo/protocol";
import { noteIfEncoded } from "../../core/encoded-jobs.js";
import { perEngine } from "../../core/feature.js";
import { hasRoomForData } from "../../core/memory.js";
import type { State } from "../../core/state.js";
import { valueLength } from "../../core/tables/value-reference.js";
import { storeAsValue, storeValue } from "../../core/values.js";
import { listRows, type Run, type Step, stepTable } from "./tables.js";

/** Each signal or child that an open wait listens for counts this much. */
export const listenerSize = 200;

/** Once a job's steps are larger than this, short results go to the archive too, because thousands of them add up. */
const smallJournalBytesMax = 256 * 1024;
/** A shorter result would save little, because its reference takes memory too. */
const shortValueBytesMin = 64;

/** Returns what a step stores for a result or a signal: the text itself, or a reference to a new value. */
export function storeResult({ s, row, journal }: Run, text: Uint8Array): Uint8Array {
  noteIfEncoded(s, row, text);
  const isShortOfMemory = journal.size > smallJournalBytesMax || !hasRoomForData(s, journal.namespace);
  const savesMemory = isShortOfMemory && text.length >= shortValueBytesMin && s.level >= 2;
  return savesMemory ? storeAsValue(s, row, text) : storeValue(s, row, text);
}

/** Returns what a result or a signal counts towards its size limit. */
export function countedSize(s: State, textBytes: number): number {
  return s.level >= 2 ? textBytes : Math.min(textBytes, limitsOfLevel1.payloadBytesMax);
}

export function unreadSignalsBytesMax(s: State): number {
  return (s.level >= 2 ? limits : limitsOfLevel1).unreadSignalsBytesMax;
}

/** Returns what a step's values count. `facts` is needed only for a step that has enqueued a child. */
export function sizeOfValues(s: State, record: StepRecordReader, facts: StepFactsReader | undefined): number {
  // A wait shares its result with the step that has started the child.
  const isShared = record.hasChild && s.level >= 2;
  const own = isShared ? 0 : valueLength(record.resultJsonBytes);
  const ofChild = facts ? valueLength(facts.childResultJsonBytes) : 0;
  return countedSize(s, own) + countedSize(s, ofChild);
}

/**
 * Returns the end of a sentence about the limit that a job's steps would exceed, such as "exceed 8388608 bytes", or
 * undefined if there is room. `results` is the `countedSize` of new results and signals, and `others` that of all else.
 */
export function excessOf(s: State, run: Run | undefined, results: number, others = 0): string | undefined {
  const size = run?.journal.size ?? 0;
  const { stepsBytesMax } = s.level >= 2 ? limits : limitsOfLevel1;
  if (size + results + others > stepsBytesMax) return `exceed ${stepsBytesMax} bytes`;
  const { stepsMemoryBytesMax } = limits;
  const fits = size + others <= stepsMemoryBytesMax || size + others - archivedSize(run) <= stepsMemoryBytesMax;
  return fits ? undefined : `take more than ${stepsMemoryBytesMax} bytes of memory for their undos and errors`;
}

/**
 * How much of a journal's size is in the archive, by the journal's serial. Only journals above the limit for memory
 * need this. An entry is computed on first use and then kept current, so it does not matter whether a node has it.
 */
const archivedSizes = perEngine(() => new Map<number, number>());

function archivedSize(run: Run | undefined): number {
  if (run === undefined) return 0;
  return archivedSizes(run.s).getOrInsertComputed(run.journal.serial, () => sumArchivedSizes(run));
}

function sumArchivedSizes({ s, journal }: Run): number {
  return listRows(s, stepTable, journal.lastStep).reduce((sum, step) => sum + archivedSizeOf(step), 0);
}

/** Returns the part of a step's size that is in the archive. An open step has no result. */
export function archivedSizeOf(step: Step): number {
  return step.isOpen ? 0 : step.size - step.byteLength;
}

/** Call this with each change of `archivedSizeOf` a step. */
export function countArchivedSize({ s, journal }: Run, change: number): void {
  const known = change === 0 ? undefined : archivedSizes(s).get(journal.serial);
  if (known !== undefined) archivedSizes(s).set(journal.serial, known + change);
}

/** Call this when a job loses its steps. */
export function forgetArchivedSize({ s, journal }: Run): void {
  archivedSizes(s).delete(journal.serial);
}

/** Reports whether what this node remembers about a journal agrees with its steps. */
export function knowsArchivedSize(run: Run): boolean {
  const known = archivedSizes(run.s).get(run.journal.serial);
  return known === undefined || known === sumArchivedSizes(run);
}
