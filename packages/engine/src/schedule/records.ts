import { ChainReader, EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { formatJobId } from "@corvo/protocol";
import { pageBytesMax, recordBytes } from "../reads/page-size.js";
import { textOf } from "../state/command.js";
import { findEntity } from "../state/resolve.js";
import { writtenNameFor } from "../state/shown-names.js";
import type { State } from "../state/state.js";
import type { Tenant } from "../state/tenant.js";
import { EntityKind } from "../tables/entities.js";
import { contentOf, Flag, Int, Num, reachesSchedule, scheduleId } from "./schedule.js";

/** A schedule that needs slots. */
export interface ScheduleAwaitingSlots {
  serial: number;
  revision: number;
  cron: string;
  /** Empty: UTC. */
  timezone: string;
  /** Slots after this time are needed. */
  afterMs: number;
  /** True: slots were missed; those up to now are needed too. */
  late: boolean;
}

export interface ScheduleRecord {
  serial: number;
  /** Number of its namespace. */
  namespace: number;
  id: string;
  name: string;
  /** The PutScheduleRequest. */
  content: Uint8Array;
  paused: boolean;
  createdMs: number;
  updatedMs: number;
  /** Including jitter. 0: none, or not known yet. */
  nextMs: number;
  /** Slots after this time are still to come. */
  settledMs: number;
  lastSlotMs: number;
  /** Empty: none yet. */
  lastJobId: string;
  runs: number;
  skipped: number;
  missed: number;
  bufferedMs: number;
}

export function schedulesAwaitingSlots(s: State, max: number, without: ReadonlySet<number>): ScheduleAwaitingSlots[] {
  const { entities: e } = s;
  const found: ScheduleAwaitingSlots[] = [];
  for (const serial of s.asking) {
    if (found.length >= max) break;
    if (without.has(serial)) continue;
    const row = e.bySerial(EntityKind.schedule, serial);
    const r = contentOf(s, row);
    found.push({
      serial,
      revision: e.int4(row, Int.revision),
      cron: textOf(r.buf, r.cronStart, r.cronEnd),
      timezone: textOf(r.buf, r.timezoneStart, r.timezoneEnd),
      afterMs: e.num(row, Num.settledMs),
      late: (e.flag(row) & Flag.late) !== 0,
    });
  }
  return found;
}

export function scheduleNamed(s: State, tenant: Tenant, name: string): ScheduleRecord | undefined {
  const bytes = new TextEncoder().encode(name);
  const row = findEntity(s, EntityKind.schedule, bytes, 0, bytes.length, tenant);
  return row === -1 || !reachesSchedule(s, tenant, row) ? undefined : recordOf(s, tenant, row);
}

export interface SchedulePage {
  found: ScheduleRecord[];
  /** Serial after which the next page begins. 0: there are no more schedules. */
  next: number;
}

export function schedulePage(s: State, tenant: Tenant, afterSerial: number, max: number): SchedulePage {
  const { entities: e } = s;
  const found: ScheduleRecord[] = [];
  const known = afterSerial === 0 ? -1 : e.bySerial(EntityKind.schedule, afterSerial);
  let next = 0;
  let bytes = 0;
  for (let row = known === -1 ? e.first(EntityKind.schedule) : e.following(known); row !== -1; row = e.following(row)) {
    if (e.serial(row) <= afterSerial || !(tenant.allNamespaces || e.namespace(row) === tenant.namespace)) continue;
    const isShown = reachesSchedule(s, tenant, row);
    if (bytes >= pageBytesMax || (isShown && found.length === max)) return { found, next };
    if (isShown) found.push(recordOf(s, tenant, row));
    bytes += bytesOf(s, row);
    next = e.serial(row);
  }
  return { found, next: 0 };
}

const job = new EnqueueRequestReader();
const chain = new ChainReader();

function bytesOf(s: State, row: number): number {
  const { buf, jobStart, jobEnd } = contentOf(s, row);
  job.read(buf, jobStart, jobEnd);
  return recordBytes(jobEnd - jobStart, job.hasChain ? chain.read(buf, job.chainStart, job.chainEnd).stepsCount : 0);
}

function nameOf(s: State, tenant: Tenant, row: number): string {
  const key = s.entities.keyOf(row);
  return writtenNameFor(s, tenant, s.entities.namespace(row), textOf(key, 0, key.length));
}

function recordOf(s: State, tenant: Tenant, row: number): ScheduleRecord {
  const { entities: e } = s;
  const seq = e.num(row, Num.lastSeq);
  return {
    serial: e.serial(row),
    namespace: e.namespace(row),
    id: scheduleId(s, row),
    name: nameOf(s, tenant, row),
    content: e.textOf(row),
    paused: (e.flag(row) & Flag.paused) !== 0,
    createdMs: e.num(row, Num.createdMs),
    updatedMs: e.num(row, Num.updatedMs),
    nextMs: e.num(row, Num.nextMs) === 0 ? 0 : e.dueMs(row),
    settledMs: e.num(row, Num.settledMs),
    lastSlotMs: e.num(row, Num.lastSlotMs),
    lastJobId: seq === 0 ? "" : formatJobId(e.num(row, Num.lastCreatedMs), seq),
    runs: e.int4(row, Int.runs),
    skipped: e.int4(row, Int.skipped),
    missed: e.int4(row, Int.missed),
    bufferedMs: e.num(row, Num.bufferedMs),
  };
}
