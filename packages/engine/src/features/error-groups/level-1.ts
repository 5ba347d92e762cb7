// The error groups of engine level 1, which follow an older rule and store the text of their errors, and the command
// that replaces them once the level has risen.

import type { RegroupErrorsCommand, StoredErrors } from "@corvo/gen/corvo/internal/v1/stats_pb.js";
import { FailureKind } from "@corvo/gen/corvo/v1/job_pb.js";
import {
  errorCause,
  errorCauseOfLevel1,
  errorWordsOfLevel1,
  isCauseOfLevel1,
  type Refusal,
  refuse,
} from "@corvo/protocol";
import type { Failure } from "../../core/hooks.js";
import { findQueueByFullName } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { encodeUtf8, textOf } from "../../core/tables/bytes.js";
import { type Group, groups, hasRoomForGroup, queueOf } from "./groups.js";

const sampleCharsMax = 500;
/** One command converts at most this many old groups. */
const convertedMax = 200;
/** These end a job without a failed attempt, so they form no groups. */
const ungroupedKinds = [FailureKind.EXPIRED, FailureKind.DEPENDENCY_MISSING, FailureKind.REJECTED];

/** Returns the ID of a failure's group, and the text that the group stores. */
export function groupOfLevel1(queue: string, { error, kind }: Failure): { id: string; words: string; sample: string } {
  const text = textOf(error.subarray(0, 4 * sampleCharsMax));
  const words = errorWordsOfLevel1(text);
  return { id: errorCauseOfLevel1(queue, kind, words), words, sample: text.slice(0, sampleCharsMax) };
}

/** Rows are in the order of their creation, so those of level 1 come first. */
export function hasErrorsToRegroup(s: State): boolean {
  const [oldest] = groups.rows(s);
  return s.level >= 2 && oldest !== undefined && isCauseOfLevel1(oldest.key);
}

export function regroup(s: State, command: RegroupErrorsCommand): Refusal | undefined {
  if (s.level < 2) return refuse("UNSUPPORTED", "Errors can be regrouped only from engine level 2 on.");
  s.change();
  for (const stored of command.groups) if (!ungroupedKinds.includes(stored.kind)) addStored(s, stored);
  if (command.groups.length > 0) return undefined;
  for (let i = 0; i < convertedMax && hasErrorsToRegroup(s); i++) convert(s, groups.rows(s).next().value!);
  // Old snapshots have the texts too, perhaps of jobs that were erased long ago.
  s.archive.noteDeletion(s.logTimeMs);
  return undefined;
}

/** The group may have counted some of these jobs already, so its numbers are raised to theirs, and nothing is added. */
function addStored(
  s: State,
  { id, queue, kind, jobs, dead, firstMs, lastMs, lastSeq, lastCreatedMs }: StoredErrors,
): void {
  const name = encodeUtf8(queue);
  const namespace = findQueueByFullName(s, name)?.namespace;
  if (namespace === undefined) return;
  let group = groups.find(s, namespace, id);
  // The old groups still take their room.
  if (group === undefined && hasRoomForGroup(s, namespace, 2)) group = groups.add(s, namespace, id, { queue, kind });
  if (group === undefined || queueOf(group) !== queue) return;
  group.failures = Math.max(group.failures, jobs);
  group.dead = Math.max(group.dead, dead);
  group.firstMs = Math.min(group.firstMs || firstMs, firstMs);
  if (lastMs > group.lastMs) Object.assign(group, { lastMs, lastSeq, lastCreatedMs });
}

/** Passes an old group's state and note to the group of its latest message, which is the one that people saw. */
function convert(s: State, old: Group): void {
  const { queue, kind, sample, note } = old.load();
  const { namespace, failures, dead, firstMs, lastMs, lastSeq, lastCreatedMs, state, stateSetMs } = old;
  old.remove();
  const id = errorCause(queue, { kind, error: sample, step: "", errorType: "" });
  let group = groups.find(s, namespace, id);
  if (group === undefined) {
    group = groups.add(s, namespace, id, { queue, kind });
    Object.assign(group, { failures, dead, firstMs, lastMs, lastSeq, lastCreatedMs });
  }
  if (queueOf(group) !== queue) return;
  if (stateSetMs > group.stateSetMs) Object.assign(group, { state, stateSetMs });
  if (note !== "" && group.load().note === "") group.save({ queue, kind, note });
}
