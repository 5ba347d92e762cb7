import { ErrorGroupTextReader } from "@corvo/gen/corvo/internal/v1/stats_fast.js";
import { decodeUtf8, formatJobId } from "@corvo/protocol";
import { errorGroupStates } from "../errors/set-error-group.js";
import { textOf } from "../state/command.js";
import type { State } from "../state/state.js";
import { GroupNumber, groupRow } from "../state/statistics.js";
import type { Tenant } from "../state/tenant.js";
import { EntityKind } from "../tables/entities.js";

const text = new ErrorGroupTextReader();

/** Similar errors of one queue. */
export interface ErrorGroupRecord {
  id: string;
  queue: string;
  words: string;
  sample: string;
  failures: number;
  dead: number;
  firstMs: number;
  lastMs: number;
  lastJobId: string;
  /** Failed attempts in each of the last 48 half hours, oldest first. Empty: none since this node started. */
  trend: number[];
  /** `open`, `muted`, `resolved` or `regressed`. */
  state: string;
  note: string;
}

/** Groups of the queues that `isWanted` accepts by their full names, the most recent first, up to `max`. */
export function errorGroups(s: State, max: number, isWanted: (queue: string) => boolean): ErrorGroupRecord[] {
  const { entities } = s;
  const rows: [row: number, lastMs: number][] = [];
  for (let row = entities.first(EntityKind.fingerprint); row !== -1; row = entities.following(row))
    rows.push([row, entities.num(row, GroupNumber.lastMs)]);
  rows.sort((a, b) => b[1] - a[1] || b[0] - a[0]);
  const found: ErrorGroupRecord[] = [];
  // Only those that are returned are decoded.
  for (const [row] of rows) {
    if (found.length >= max) break;
    const bytes = entities.textOf(row);
    const t = text.read(bytes, 0, bytes.length);
    if (isWanted(textOf(bytes, t.queueStart, t.queueEnd))) found.push(groupRecord(s, row));
  }
  return found;
}

/** The group with this ID, of any queue in the namespaces of the tenant. */
export function errorGroup(s: State, tenant: Tenant, id: string): ErrorGroupRecord | undefined {
  const key = new TextEncoder().encode(id);
  const row = groupRow(s, tenant, key, 0, key.length);
  return row === -1 ? undefined : groupRecord(s, row);
}

function groupRecord(s: State, row: number): ErrorGroupRecord {
  const { entities } = s;
  const bytes = entities.textOf(row);
  const t = text.read(bytes, 0, bytes.length);
  return {
    id: decodeUtf8(entities.keyOf(row)),
    queue: textOf(bytes, t.queueStart, t.queueEnd),
    words: textOf(bytes, t.wordsStart, t.wordsEnd),
    sample: textOf(bytes, t.sampleStart, t.sampleEnd),
    failures: entities.num(row, GroupNumber.failures),
    dead: entities.num(row, GroupNumber.dead),
    firstMs: entities.num(row, GroupNumber.firstMs),
    lastMs: entities.num(row, GroupNumber.lastMs),
    lastJobId: formatJobId(entities.num(row, GroupNumber.lastCreatedMs), entities.num(row, GroupNumber.lastSeq)),
    trend: s.errorTrends.of(entities.serial(row), s.logTimeMs),
    state: stateOf(s, row),
    note: textOf(bytes, t.noteStart, t.noteEnd),
  };
}

function stateOf({ entities }: State, row: number): string {
  const state = errorGroupStates[entities.flag(row)];
  const hasReturned = entities.num(row, GroupNumber.lastMs) > entities.num(row, GroupNumber.setMs);
  return state === "resolved" && hasReturned ? "regressed" : state;
}
