import {
  ScheduleSlotReader,
  ScheduleSlotsCommandReader,
  ScheduleSlotsReader,
} from "@corvo/gen/corvo/internal/v1/log_fast.js";
import type { Command } from "../state/command.js";
import type { State } from "../state/state.js";
import { EntityKind } from "../tables/entities.js";
import {
  ask,
  catchUp,
  catchUpMax,
  contentOf,
  Flag,
  fireBuffered,
  Int,
  missedCountedMax,
  Num,
  setNextRun,
} from "./schedule.js";

const reader = new ScheduleSlotsCommandReader();
const slots = new ScheduleSlotsReader();
const slot = new ScheduleSlotReader();

/**
 * Stores the slots that the leader computed. They are ignored if the schedule was changed, was paused or got slots
 * since the request, so that no slot repeats.
 */
export function scheduleSlots(s: State, c: Command): void {
  const r = reader.read(c.buf, c.start, c.end);
  for (let i = 0; i < r.slotsCount; i++) applySlots(s, slots.read(r.buf, r.slotsStart[i], r.slotsEnd[i]));
}

function applySlots(s: State, r: ScheduleSlotsReader): void {
  const { entities: e } = s;
  const row = e.bySerial(EntityKind.schedule, r.serial);
  if (row === -1) return;
  const settled = e.num(row, Num.settledMs);
  if ((e.flag(row) & Flag.asks) === 0 || e.int4(row, Int.revision) !== r.revision || settled !== r.afterMs) return;
  const content = contentOf(s, row);
  const late = (e.flag(row) & Flag.late) !== 0;
  ask(s, row, 0);
  const until = Math.min(Math.max(r.untilMs, settled), s.logTimeMs);
  if (fireBuffered(s, row, content)) e.setDue(row, 0);
  if (until > settled) e.setNum(row, Num.settledMs, until);
  if (late) {
    // Only slots in the gap count, each once, whatever the leader sent.
    const passed: number[] = [];
    for (let i = 0, last = settled; i < r.pastCount; i++) {
      const { atMs } = slot.read(r.buf, r.pastStart[i], r.pastEnd[i]);
      if (atMs > last && atMs <= until) passed.push((last = atMs));
    }
    const kept = Math.min(passed.length, catchUpMax);
    const from = passed.length - kept;
    catchUp(s, row, content, kept, Math.min(Math.max(r.pastTotal, kept), missedCountedMax), (i) => passed[from + i]);
  }
  const next = r.nextMs > e.num(row, Num.settledMs) ? r.nextMs : 0;
  e.setNum(row, Num.nextMs, next);
  if (next === 0) return; // no further slots until the schedule is changed
  setNextRun(s, row, content);
}
