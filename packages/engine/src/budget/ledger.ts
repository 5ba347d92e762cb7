import { decodeUtf8, limits, overflowPrefix } from "@corvo/protocol";
import { hasRoomFor } from "../state/namespace-quotas.js";
import { findQueueByFullName } from "../state/resolve.js";
import type { State } from "../state/state.js";
import { EntityKind } from "../tables/entities.js";
import type { Queue } from "../tables/queues.js";
import type { UsageReport } from "./usage-report.js";

/**
 * The usage ledger: totals per minute, queue, model and provider. Minutes are merged into hours after 25 hours (so that
 * the current UTC day can always be summed exactly), hours into days after 35 days. It does not refer to jobs, so it is
 * kept longer than they are.
 */
export const Grain = { minute: 1, hour: 2, day: 3, /** All acks of a queue ever: for its average. */ ever: 4 } as const;

export const grainMs = [0, 60_000, 3_600_000, 86_400_000, 0];
const keptMs = [0, 25 * 3_600_000, 35 * 86_400_000, 0, 0];
export const dayMs = grainMs[Grain.day];

/** Numbers of a row. */
export const UsageNumber = {
  startMs: 0,
  input: 1,
  output: 2,
  cacheCreation: 3,
  cacheRead: 4,
  cost: 5,
  count: 6,
} as const;

/** grain, start, then queue, model and provider, each with its length (two bytes) first. */
const key = new Uint8Array(9 + 3 * (2 + 255) + limits.namespaceBytesMax + 2);
const view = new DataView(key.buffer);
const encoder = new TextEncoder();
const nothing = new Uint8Array(0);

function keyOf(grain: number, startMs: number): number {
  key[0] = grain;
  view.setFloat64(1, startMs);
  return 9;
}

function name(at: number, buf: Uint8Array, start: number, end: number): number {
  view.setUint16(at, end - start);
  for (let i = start; i < end; i++) key[at + 2 + i - start] = buf[i];
  return at + 2 + end - start;
}

/** Records a usage report for a job of this queue. */
export function enterUsage(s: State, { nameBytes: queue, namespace }: Queue, u: UsageReport, byAck: boolean): void {
  const startMs = Math.floor(s.logTimeMs / grainMs[Grain.minute]) * grainMs[Grain.minute];
  let at = name(keyOf(Grain.minute, startMs), queue, 0, queue.length);
  at = name(name(at, u.buf, u.modelStart, u.modelEnd), u.buf, u.providerStart, u.providerEnd);
  add(
    s,
    rowFor(s, namespace, Grain.minute, startMs, at),
    u.inputTokens,
    u.outputTokens,
    u.cacheCreationTokens,
    u.cacheReadTokens,
    u.costNanos,
    1,
  );
  if (!byAck) return;
  at = name(keyOf(Grain.ever, 0), queue, 0, queue.length);
  const known = s.entities.find(EntityKind.usage, namespace, key, 0, at);
  if (known === -1 && !hasRoomFor(s, EntityKind.usage, namespace, s.usageRowsMax)) return;
  const ever = known === -1 ? s.entities.add(EntityKind.usage, namespace, key, 0, at, nothing, 0, 0) : known;
  s.entities.setNum(ever, UsageNumber.cost, s.entities.num(ever, UsageNumber.cost) + u.costNanos);
  s.entities.setNum(ever, UsageNumber.count, s.entities.num(ever, UsageNumber.count) + 1);
}

/** The row for the current key. Above the limit of the namespace, one common row for all its queues and models. */
function rowFor(s: State, namespace: number, grain: number, startMs: number, keyBytes: number): number {
  const { entities } = s;
  let end = keyBytes;
  let row = entities.find(EntityKind.usage, namespace, key, 0, end);
  if (row !== -1) return row;
  if (!hasRoomFor(s, EntityKind.usage, namespace, s.usageRowsMax)) {
    const queue = namespace === 0 ? nothing : encoder.encode(`${s.namespaceNames[namespace]}::${overflowPrefix}usage`);
    end = name(name(name(keyOf(grain, startMs), queue, 0, queue.length), nothing, 0, 0), nothing, 0, 0);
    row = entities.find(EntityKind.usage, namespace, key, 0, end);
    if (row !== -1) return row;
  }
  row = entities.add(EntityKind.usage, namespace, key, 0, end, nothing, 0, 0);
  entities.setNum(row, UsageNumber.startMs, startMs);
  if (keptMs[grain] > 0) entities.setDue(row, startMs + grainMs[grain] + keptMs[grain]);
  return row;
}

function add(
  s: State,
  row: number,
  input: number,
  output: number,
  creation: number,
  read: number,
  cost: number,
  count: number,
): void {
  const { entities: e } = s;
  if (input !== 0) e.setNum(row, UsageNumber.input, e.num(row, UsageNumber.input) + input);
  if (output !== 0) e.setNum(row, UsageNumber.output, e.num(row, UsageNumber.output) + output);
  if (creation !== 0) e.setNum(row, UsageNumber.cacheCreation, e.num(row, UsageNumber.cacheCreation) + creation);
  if (read !== 0) e.setNum(row, UsageNumber.cacheRead, e.num(row, UsageNumber.cacheRead) + read);
  if (cost !== 0) e.setNum(row, UsageNumber.cost, e.num(row, UsageNumber.cost) + cost);
  e.setNum(row, UsageNumber.count, e.num(row, UsageNumber.count) + count);
}

/** Merges an old row into the next coarser grain. */
export function usageDue(s: State, row: number): void {
  const { entities: e } = s;
  s.usageFolds++;
  const old = e.keyOf(row);
  const grain = old[0] + 1;
  const startMs = Math.floor(e.num(row, UsageNumber.startMs) / grainMs[grain]) * grainMs[grain];
  key.set(old);
  keyOf(grain, startMs);
  const sums = [
    UsageNumber.input,
    UsageNumber.output,
    UsageNumber.cacheCreation,
    UsageNumber.cacheRead,
    UsageNumber.cost,
    UsageNumber.count,
  ].map((i) => e.num(row, i));
  const namespace = e.namespace(row);
  e.remove(row);
  add(s, rowFor(s, namespace, grain, startMs, old.length), sums[0], sums[1], sums[2], sums[3], sums[4], sums[5]);
}

/** Cost on the UTC day of this log time, in billionths of a dollar: of one queue, of some, or of all. */
export function spentToday(s: State, queue: Uint8Array | undefined, ofQueue?: (queue: string) => boolean): number {
  const { entities: e } = s;
  const fromMs = Math.floor(s.logTimeMs / dayMs) * dayMs;
  let sum = 0;
  // Minutes are stored in order, so the first one of yesterday ends the loop.
  for (let row = e.last(EntityKind.usage); row !== -1; row = e.preceding(row)) {
    const bytes = e.keyOf(row);
    if (bytes[0] !== Grain.minute) continue;
    const startMs = e.num(row, UsageNumber.startMs);
    if (startMs < fromMs) break;
    if (startMs >= fromMs + dayMs) continue; // recorded before the clock was set back
    if (queue !== undefined && !sameName(bytes, queue)) continue;
    if (ofQueue === undefined || ofQueue(decodeUtf8(bytes.subarray(11, nameEnd(bytes, 9)))))
      sum += e.num(row, UsageNumber.cost);
  }
  return sum;
}

function sameName(keyBytes: Uint8Array, queue: Uint8Array): boolean {
  if (nameEnd(keyBytes, 9) !== 11 + queue.length) return false;
  for (let i = 0; i < queue.length; i++) if (keyBytes[11 + i] !== queue[i]) return false;
  return true;
}

/** End of the name whose length is at this position of a key. */
export function nameEnd(keyBytes: Uint8Array, at: number): number {
  return at + 2 + keyBytes[at] * 256 + keyBytes[at + 1];
}

/** Average cost of the acks of a queue, in billionths of a dollar. 0: there were none. */
export function averageCost(s: State, queue: Uint8Array): number {
  const at = name(keyOf(Grain.ever, 0), queue, 0, queue.length);
  const namespace = findQueueByFullName(s, queue, 0, queue.length)?.namespace ?? 0;
  const row = s.entities.find(EntityKind.usage, namespace, key, 0, at);
  return row === -1 ? 0 : s.entities.num(row, UsageNumber.cost) / s.entities.num(row, UsageNumber.count);
}

/** Totals for one combination of names. */
export interface UsageRecord {
  startMs: number;
  queue: string;
  model: string;
  provider: string;
  inputTokens: number;
  outputTokens: number;
  cacheCreationTokens: number;
  cacheReadTokens: number;
  costNanos: number;
  count: number;
}

/** Usage since the minute, hour or day that contains this time. */
export function usageSince(s: State, fromMs: number): UsageRecord[] {
  const { entities: e } = s;
  const records: UsageRecord[] = [];
  for (let row = e.first(EntityKind.usage); row !== -1; row = e.following(row)) {
    const startMs = e.num(row, UsageNumber.startMs);
    const grain = s.arena.memory(e.keyAddress(row))[s.arena.start(e.keyAddress(row))];
    if (grain === Grain.ever || startMs + grainMs[grain] <= fromMs) continue;
    const bytes = e.keyOf(row);
    let at = 9;
    const text = (): string => {
      const from = at + 2;
      at = nameEnd(bytes, at);
      return decodeUtf8(bytes.subarray(from, at));
    };
    const [queue, model, provider] = [text(), text(), text()];
    records.push({
      ...{ startMs, queue, model, provider },
      inputTokens: e.num(row, UsageNumber.input),
      outputTokens: e.num(row, UsageNumber.output),
      cacheCreationTokens: e.num(row, UsageNumber.cacheCreation),
      cacheReadTokens: e.num(row, UsageNumber.cacheRead),
      costNanos: e.num(row, UsageNumber.cost),
      count: e.num(row, UsageNumber.count),
    });
  }
  return records;
}
