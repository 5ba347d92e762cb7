// Computes the run times of cron schedules for the engine, which cannot interpret cron expressions or time zones
// itself.

import type { Engine, ScheduleAwaitingSlots } from "@corvo/engine";
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeScheduleSlotsCommand } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import { type Clock, Verb } from "@corvo/protocol";
import type { Command, Reply } from "./commands.js";
import { internalCommand } from "./internal-commands.js";

/** Interprets cron expressions and time zones. It is passed in, so that the engine needs no time zone data. */
export interface Calendar {
  /**
   * Returns the first scheduled time after `afterMs`, in Unix milliseconds, or 0 if there is none or the expression is
   * invalid.
   */
  next(cron: string, timezone: string, afterMs: number): number;
  /** Returns the latest `max` scheduled times after `afterMs` and up to `untilMs`, in ascending order. */
  past(cron: string, timezone: string, afterMs: number, untilMs: number, max: number): number[];
}

/** The most missed runs that a command lists for one schedule. The engine never makes up for more than this. */
const pastMax = 100;
/** The most missed runs that are counted for one schedule. */
const countedMax = 200;
/** The most schedules in one command. */
const batchMax = 256;
/** The longest time that is spent on computing run times before the event loop gets a turn. */
const sliceMs = 5;

/**
 * Computes the run times of schedules on the leader, and proposes them. A lost command does no harm, because the next
 * leader computes them again.
 */
export class CronScheduler {
  /** The serial numbers of the schedules whose run times have been proposed but not yet applied. */
  private readonly proposed = new Set<number>();
  /** Whether a timer will continue with the schedules that did not fit into the last command. */
  private willContinue = false;

  constructor(
    private readonly engine: Engine,
    private readonly calendar: Calendar,
    private readonly clock: Clock,
    private readonly propose: (command: Command, reply: Reply) => void,
  ) {}

  /**
   * Starts over when this node becomes the leader, because the commands that it proposed earlier may have been lost.
   */
  start(): void {
    this.proposed.clear();
    this.willContinue = false;
    this.proposeRunTimes();
  }

  /** Proposes run times for the schedules that need them. Call it after entries were applied. It is cheap when idle. */
  proposeRunTimes(): void {
    if (this.willContinue || !this.engine.asksForSlots) return;
    const awaiting = this.engine.schedulesAwaitingSlots(batchMax, this.proposed);
    if (awaiting.length === 0) return;
    const untilMs = Math.max(this.clock.nowMs(), this.engine.logTimeMs);
    const endMs = this.clock.monotonicMs() + sliceMs;
    const slots: ReturnType<CronScheduler["runTimesOf"]>[] = [];
    for (const one of awaiting) {
      if (slots.length > 0 && this.clock.monotonicMs() >= endMs) break;
      slots.push(this.runTimesOf(one, untilMs));
    }
    for (const { serial } of slots) this.proposed.add(serial);
    const done = (): void => {
      for (const { serial } of slots) this.proposed.delete(serial);
    };
    const w = new Writer(slots.length * 40 + 64);
    encodeScheduleSlotsCommand(w, { slots });
    this.propose(internalCommand(Verb.SCHEDULE_SLOTS, w.copy()), { respond: done, reject: done });
    if (slots.length === awaiting.length && awaiting.length < batchMax) return;
    this.willContinue = true;
    this.clock.after(0, () => {
      this.willContinue = false;
      this.proposeRunTimes();
    });
  }

  private runTimesOf({ serial, revision, cron, timezone, afterMs, late }: ScheduleAwaitingSlots, nowMs: number) {
    const untilMs = late ? Math.max(nowMs, afterMs) : afterMs;
    const passed = late ? this.calendar.past(cron, timezone, afterMs, untilMs, countedMax) : [];
    const nextMs = this.calendar.next(cron, timezone, untilMs);
    return {
      serial,
      revision,
      afterMs,
      past: passed.slice(-pastMax).map((atMs) => ({ atMs })),
      pastTotal: passed.length,
      untilMs,
      nextMs,
    };
  }
}
