// Gives each pause an ID, so that a resume can say which pause it means and leaves someone else's newer pause alone. This
// is the same for everything that an operator can pause. Whether something is paused is stored by its own feature.

import { PausedPatternSchema } from "@corvo/gen/corvo/internal/v1/job_pb.js";
import { quoted, type Refusal, refuse } from "@corvo/protocol";
import type { State } from "../core/state.js";
import { defineTable } from "../core/table.js";
import { encodeUtf8, textOf, truncateText } from "../core/tables/bytes.js";
import { eventReasonBytesMax } from "../core/tables/events.js";
import type { Queue } from "../core/tables/queues.js";

export interface Pausable {
  kind: "queue" | "pattern" | "schedule" | "key" | "worker";
  namespace: number;
  name: string;
  /** The limit that a key belongs to. */
  limit?: string;
}

/** A row stands for the latest pause of one thing, and its serial is the pause's ID. */
export const pauseIdTable = defineTable({
  kind: 93,
  owner: "namespace",
  value: PausedPatternSchema,
  numbers: ["atMs"],
  administrative: true,
  unmetered: true,
});
/** Only the latest pauses have a row, so one that expires or is deleted with its owner need not remove it. */
const pauseIdsMax = 10_000;
/** The ID of any older pause. */
const oldPauseId = "0";

export const pausableQueue = ({ namespace, ownName }: Queue): Pausable => ({ kind: "queue", namespace, name: ownName });
export const pausablePattern = (namespace: number, name: string): Pausable => ({ kind: "pattern", namespace, name });

const keyOf = ({ kind, limit = "", name }: Pausable): string => `${kind} ${limit} ${name}`;
const rowOf = (s: State, thing: Pausable) => pauseIdTable.find(s, thing.namespace, keyOf(thing));

/** Returns undefined below engine level 2, which would reject a request that has an ID. */
export function pauseIdOf(s: State, thing: Pausable): string | undefined {
  return s.level >= 2 ? String(rowOf(s, thing)?.serial ?? oldPauseId) : undefined;
}

/** Returns who has asked for the latest pause, when and why. Only the latest pauses of engine level 2 are known. */
export function pauseOf(s: State, thing: Pausable): { actor: string; atMs: number; reason: string } | undefined {
  const row = rowOf(s, thing);
  if (row === undefined) return undefined;
  const { actor, reason } = row.load();
  return { actor, atMs: row.atMs, reason };
}

export interface PauseFacts {
  pauseId?: string;
  pausedBy?: string;
  pausedMs?: number;
}

/** Returns what the API says about something that is paused. */
export function pauseFacts(s: State, thing: Pausable): PauseFacts {
  const pause = pauseOf(s, thing);
  return { pauseId: pauseIdOf(s, thing), pausedBy: pause?.actor, pausedMs: pause?.atMs };
}

/** Records a pause, also of something that is already paused, and returns its ID. */
export function notePause(s: State, thing: Pausable, note = ""): string | undefined {
  if (s.level < 2) return undefined;
  rowOf(s, thing)?.remove();
  if (pauseIdTable.count(s) >= pauseIdsMax) pauseIdTable.rows(s).next().value!.remove();
  const reason = textOf(truncateText(encodeUtf8(note), eventReasonBytesMax));
  const row = pauseIdTable.add(s, thing.namespace, keyOf(thing), { actor: s.events.actor, reason });
  row.atMs = s.logTimeMs;
  return String(row.serial);
}

/** Records a resume, or returns an error if the request means an earlier pause. An empty `seenId` means any pause. */
export function noteResume(s: State, thing: Pausable, seenId: string): Refusal | undefined {
  const row = rowOf(s, thing);
  if (row === undefined || seenId === "" || seenId === String(row.serial)) return void row?.remove();
  const message = `The ${thing.kind} ${quoted(thing.name)} was not resumed, because someone has paused it again in the meantime. Look at it again.`;
  return refuse("WRONG_STATE", message, { field: "pause_id" });
}

/** Returns the ID of the pause that must end first for a queue to run, or undefined if the queue is not paused. */
export function pauseIdOfQueue(s: State, queue: Queue): string | undefined {
  if (queue.pausedBy !== undefined) return pauseIdOf(s, pausablePattern(queue.namespace, queue.pausedBy.pattern));
  return queue.paused ? pauseIdOf(s, pausableQueue(queue)) : undefined;
}
