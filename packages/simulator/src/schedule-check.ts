// Checks schedules from commands and events alone: each run time matches the schedule's expression and gets at most one
// job, no run is early, and runs are in order.

import { isSlot } from "./calendar.js";
import type { Entry } from "./model/command.js";
import { namespaceOf } from "./model/workflows.js";
import type { SeenEvent } from "./subject.js";

export class ScheduleCheck {
  /** The newest event that was checked. */
  seq = 0;
  /** The time of each schedule's last run, by the schedule's ID. */
  readonly #lastSlots = new Map<string, number>();
  /** The latest time from which the clock was set back. Slots up to this time can still wait for an earlier job. */
  #putBackFromMs = 0;
  /** All expressions that a schedule with this name ever had. */
  readonly #expressions = new Map<string, Set<string>>();

  /** Returns the effects of schedules since the last call: added jobs, and jobs that they or sequences cancelled. */
  check(
    events: readonly SeenEvent[],
    { commands, clockMs, clockStepMs = 0 }: Entry,
  ): { added: string[]; cancelled: string[] } {
    if (clockStepMs < 0) this.#lastSlots.clear(); // After the clock is set back, the same run times can occur again.
    if (clockStepMs < 0) this.#putBackFromMs = Math.max(this.#putBackFromMs, clockMs - clockStepMs);
    for (const command of commands) {
      if (command.verb !== "putSchedule") continue;
      const known = this.#expressions.get(command.name) ?? new Set();
      this.#expressions.set(command.name, known.add(command.cron));
    }
    this.seq = events.at(-1)?.seq ?? this.seq;
    const added = events.filter(({ type }) => type === "schedule_fired");
    for (const event of added) this.#fired(event);
    const cancelled = events.filter(({ type, reason }) => type === "cancelled" && /schedule|replaced by/.test(reason));
    return { added: added.map(({ jobId }) => jobId), cancelled: cancelled.map(({ jobId }) => jobId) };
  }

  #fired({ jobId, atMs, queue, data }: SeenEvent): void {
    const { schedule: name, schedule_id: id, slot_ms: slotMs, by_hand: byHand } = JSON.parse(data) as Fired;
    if (byHand) return;
    const schedule = queue.includes("::") ? `${namespaceOf(queue)}::${name}` : name;
    const last = this.#lastSlots.get(id) ?? 0;
    assert(slotMs > last, `schedules: ${schedule} had a job for its slot ${slotMs} after one for ${last}`);
    assert(
      slotMs <= Math.max(atMs, this.#putBackFromMs),
      `schedules: the slot ${slotMs} of ${schedule} had its job at ${atMs}`,
    );
    if (slotMs <= atMs) this.#lastSlots.set(id, slotMs);
    const known = [...(this.#expressions.get(schedule) ?? [])];
    const meant = known.some((cron) => cron.startsWith("@every") || isSlot(cron, slotMs));
    assert(meant, `schedules: ${jobId} was added for ${slotMs}, which is no slot of ${schedule} (${known})`);
  }
}

/** The data of the event `schedule_fired`. */
interface Fired {
  schedule: string;
  schedule_id: string;
  slot_ms: number;
  by_hand?: boolean;
}

function assert(condition: boolean, what: string): void {
  if (!condition) throw new Error(what);
}
