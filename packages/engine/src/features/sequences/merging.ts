// The modes `replace` and `collect`, which merge a request into the last job of its sequence instead of adding a job.
// Only an open job takes requests. A job is closed for good when it is leased or moved, or when it is full. It also
// takes no requests once it has been held.
//
// Collecting needs the job's earlier items, and commands cannot read values. The payload of a job that collects therefore
// stays in memory until the job is closed.

import type { SequenceReader } from "@corvo/gen/corvo/v1/flow_fast.js";
import { SequenceMode } from "@corvo/gen/corvo/v1/flow_pb.js";
import type { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { EnqueueRequestSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { countJsonItems, isBlank, limits } from "@corvo/protocol";
import { defer } from "../../core/command.js";
import { perCommand } from "../../core/feature.js";
import { valueBytesMin } from "../../core/limits.js";
import { replacePayload, replaceRequest } from "../../core/memory.js";
import { isVisible, liveJobRow } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { encode, encodeUtf8 } from "../../core/tables/bytes.js";
import type { Queue } from "../../core/tables/queues.js";
import { Hashed } from "../../core/tables/rolling-hash.js";
import { resemblesReference } from "../../core/values.js";
import { textBytes } from "../../lifecycle/fetch.js";
import { wasEverHeld } from "../../lifecycle/holds.js";
import { reschedule } from "../../lifecycle/waiting-jobs.js";
import { lastMember, type Member } from "./members.js";

/**
 * A collected payload grows up to this size, and further items go into the next job. It is below `--max-payload-size`,
 * because the payload is in memory, and each merge copies it.
 */
const collectedBytesMax = 256 * 1024;

/** What decides whether a request can be merged into an open job. */
interface OpenJob {
  readonly mode: SequenceMode;
  /** The number of items that the job can still collect. */
  readonly room: number;
  readonly payloadBytes: number;
}

/** The requests that the current command has merged into one job. */
interface Merges {
  readonly payloads: Uint8Array[];
  payloadBytes: number;
  delayMs: number;
}

/**
 * The merges that have not been stored yet, by the number of their job. Each job is rewritten once at the end of the
 * command, because copying a large job for each of 10,000 items would stall the node.
 */
const unstored = perCommand(() => new Map<number, Merges>());

/** Returns the number of items that a request collects. A payload that is not an array fits into no job. */
function itemsOf(r: EnqueueRequestReader, { mode }: SequenceReader): number {
  if (mode !== SequenceMode.COLLECT) return 0;
  const payload = r.payloadJsonBytes;
  if (resemblesReference(payload)) return Infinity;
  const count = countJsonItems(payload, 0, payload.length);
  return count < 0 ? Infinity : count;
}

/** Returns the row of a member's job if requests can be merged into it, and otherwise -1. */
function openRow(s: State, member: Member | undefined): number {
  if (!member?.isOpen) return -1;
  const row = liveJobRow(s, member.seq);
  return isVisible(s, row) && !wasEverHeld(s, row) ? row : -1;
}

function describe(s: State, member: Member | undefined): OpenJob | undefined {
  const row = openRow(s, member);
  if (row === -1) return undefined;
  const { mode, room, seq } = member!;
  const payloadBytes = unstored(s).get(seq)?.payloadBytes ?? s.job(row).request.payloadJsonBytes.length;
  return { mode, room, payloadBytes };
}

/** Returns what an open job would be after a merge, or undefined if the request cannot be merged into it. */
function afterMerge(job: OpenJob | undefined, r: EnqueueRequestReader, options: SequenceReader): OpenJob | undefined {
  if (job?.mode !== options.mode) return undefined;
  if (job.mode === SequenceMode.REPLACE) return job;
  const room = job.room - itemsOf(r, options);
  const payloadBytes = job.payloadBytes + r.payloadJsonBytes.length - 1; // A comma replaces two brackets.
  return room >= 0 && payloadBytes <= collectedBytesMax ? { mode: job.mode, room, payloadBytes } : undefined;
}

function afterCreation(s: State, r: EnqueueRequestReader, options: SequenceReader): OpenJob {
  const payloadBytes = r.payloadJsonBytes.length;
  // At level 1, a job that no request could join stayed open, with its payload in memory.
  const isFull = payloadBytes > collectedBytesMax && s.level >= 2;
  return { mode: options.mode, room: isFull ? 0 : options.size - itemsOf(r, options), payloadBytes };
}

function takesMore({ mode, room }: OpenJob): boolean {
  return mode === SequenceMode.REPLACE || (mode === SequenceMode.COLLECT && room > 0);
}

/** The last job of each sequence as the earlier items of a list will leave it. It is undefined if it will be closed. */
const lastInList = perCommand(() => new Map<string, OpenJob | undefined>());

/** Predicts whether a request will be merged. `inList` says that earlier requests were checked but not yet added. */
export function willMerge(
  s: State,
  r: EnqueueRequestReader,
  options: SequenceReader,
  queue: Queue,
  inList: boolean,
): boolean {
  const id = inList ? `${queue.serial} ${options.key}` : "";
  const last = lastInList(s).has(id) ? lastInList(s).get(id) : describe(s, lastMember(s, queue, options.keyBytes));
  const merged = afterMerge(last, r, options);
  if (inList) {
    const job = merged ?? afterCreation(s, r, options);
    lastInList(s).set(id, takesMore(job) ? job : undefined);
  }
  return merged !== undefined;
}

/** Merges a request into the last job of its sequence. Returns that job's row, or -1 if the request needs a new job. */
export function merge(s: State, r: EnqueueRequestReader, options: SequenceReader, queue: Queue): number {
  const member = lastMember(s, queue, options.keyBytes);
  const merged = afterMerge(describe(s, member), r, options);
  if (member === undefined || merged === undefined) return -1;
  const row = liveJobRow(s, member.seq);
  s.jobs.touch(row);
  s.hash.mix(Hashed.merged, member.seq, r.payloadJsonBytes.length);
  if (merged.mode === SequenceMode.REPLACE) {
    const merges = mergesInto(s, member);
    merges.payloads[0] = new Uint8Array(r.payloadJsonBytes);
    merges.delayMs ||= r.delayMs;
    const dueMs = s.logTimeMs + Math.min(r.delayMs, limits.delayMsMax);
    if (r.delayMs > 0) reschedule(s, row, Math.min(dueMs, member.dueByMs || Infinity), "keep expiry");
  } else if (merged.room < member.room) {
    const merges = mergesInto(s, member);
    merges.payloads.push(new Uint8Array(r.payloadJsonBytes));
    merges.payloadBytes = merged.payloadBytes;
    member.room = merged.room;
    if (!takesMore(merged)) closeFullJob(s, member);
  }
  return row;
}

/**
 * Opens a new job for later requests. `previous` is the job before it. If both collect, the new job's items did not fit
 * into `previous`, which therefore has nothing left to wait for.
 */
export function open(
  s: State,
  row: number,
  r: EnqueueRequestReader,
  options: SequenceReader,
  member: Member,
  previous: Member | undefined,
): void {
  const job = afterCreation(s, r, options);
  member.isOpen = takesMore(job);
  if (options.maxDelayMs > 0) member.dueByMs = s.logTimeMs + options.maxDelayMs;
  if (job.mode !== SequenceMode.COLLECT) return;
  if (previous?.mode === SequenceMode.COLLECT && openRow(s, previous) !== -1) closeFullJob(s, previous);
  if (member.isOpen) member.room = job.room;
  else s.jobs.setDueMs(row, 0);
}

/** Reports whether later requests can add items to a job. */
export function isCollecting({ isOpen, mode }: Member): boolean {
  return isOpen && mode === SequenceMode.COLLECT;
}

/** Lets a job take no more requests. A large collected payload becomes a value at the end of the command. */
export function close(s: State, member: Member): void {
  const wasCollecting = isCollecting(member);
  member.isOpen = false;
  if (wasCollecting && s.job(liveJobRow(s, member.seq)).request.payloadJsonBytes.length >= valueBytesMin)
    mergesInto(s, member);
}

function closeFullJob(s: State, member: Member): void {
  close(s, member);
  reschedule(s, liveJobRow(s, member.seq), s.logTimeMs, "keep expiry");
}

function mergesInto(s: State, { seq, namespace, mode }: Member): Merges {
  let merges = unstored(s).get(seq);
  if (merges !== undefined) return merges;
  unstored(s).set(seq, (merges = { payloads: [], payloadBytes: 0, delayMs: 0 }));
  defer(s, { namespace, bytes: textBytes(s, liveJobRow(s, seq)), run: () => store(s, seq, mode, merges) });
  return merges;
}

/** Stores a job's new payload. A job that gets its first delay stores that too, so that `stepClock` shifts its due time. */
function store(s: State, seq: number, mode: SequenceMode, { payloads, delayMs }: Merges): void {
  unstored(s).delete(seq);
  const row = liveJobRow(s, seq);
  if (row === -1) return; // A later run of the same schedule has cancelled the job.
  const before = s.job(row).request;
  const getsDelay = delayMs > 0 && before.delayMs === 0;
  s.jobs.touch(row);
  replacePayload(
    s,
    row,
    mode === SequenceMode.REPLACE ? payloads[0] : joinArrays([before.payloadJsonBytes, ...payloads]),
  );
  if (!getsDelay) return;
  const delay = encode(EnqueueRequestSchema, { delayMs: BigInt(delayMs) });
  replaceRequest(s, row, Buffer.concat([s.arena.view(s.jobs.request(row)), delay]));
}

const [openingBracket, comma, closingBracket] = ["[", ",", "]"].map(encodeUtf8);

/** Joins JSON arrays into one. The items keep their exact text. */
function joinArrays(arrays: readonly Uint8Array[]): Uint8Array {
  if (arrays.length === 1) return arrays[0];
  const contents = arrays
    .map((array) => array.subarray(array.indexOf(openingBracket[0]) + 1, array.lastIndexOf(closingBracket[0])))
    .filter((content) => !isBlank(content, 0, content.length));
  return Buffer.concat([openingBracket, ...contents.flatMap((content) => [comma, content]).slice(1), closingBracket]);
}
