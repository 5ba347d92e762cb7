// Remembers since when each condition holds, and logs one line when it starts and another when it is over. It limits
// the logging when a condition comes and goes, or affects thousands of queues.
import { timestampMs } from "@bufbuild/protobuf/wkt";
import { type Condition, type ConditionKind, ConditionSeverity } from "@corvo/gen/corvo/v1/condition_pb.js";
import { type Clock, durationText } from "@corvo/protocol";
import { nameOf } from "../../cluster/condition-names.js";
import type { Log } from "../../util/log.js";
import type { Holding } from "./row.js";

interface Tracked extends Holding {
  /** All times are monotonic. */
  noticedMs: number;
  sinceMs: number;
  /** The time of the first check at which the condition no longer held. */
  goneMs?: number;
  isLogged: boolean;
  isFlapping: boolean;
}

/**
 * A condition that comes back within this time after it ended is flapping. A flapping condition is logged as over only
 * after it has been absent for this long.
 */
const flappingMs = 60_000;
const loggedPerKindMax = 20;

const keyOf = ({ kind, subject }: Condition): string => `${kind} ${subject}`;

function levelOf({ row, condition: { severity } }: Holding): keyof Log {
  if (severity === ConditionSeverity.NOTICE) return "info";
  // The level `error` is for faults of the server, and an application's jobs cannot cause it.
  return severity === ConditionSeverity.ERROR && "about" in row ? "error" : "warn";
}

export class Tracker {
  private readonly tracked = new Map<string, Tracked>();
  /** When each recently ended condition was logged as over. */
  private readonly endedMs = new Map<string, number>();

  constructor(
    private readonly log: Log,
    private readonly clock: Pick<Clock, "nowMs" | "monotonicMs">,
  ) {}

  /** Returns for how many milliseconds a condition has held, as far as this node has noticed. */
  ageOf(condition: Condition): number {
    const known = this.tracked.get(keyOf(condition));
    return known === undefined ? 0 : this.clock.monotonicMs() - known.sinceMs;
  }

  /** Logs the conditions that have started or ended. Call this regularly, with all conditions that hold. */
  update(present: readonly Holding[]): void {
    const nowMs = this.clock.monotonicMs();
    for (const [key, atMs] of this.endedMs) if (nowMs - atMs > flappingMs) this.endedMs.delete(key);
    const holding = new Map(present.map((one) => [keyOf(one.condition), one]));
    for (const [key, one] of this.tracked) if (!holding.has(key)) this.absent(key, one, nowMs);
    const logged = new Map<ConditionKind, number>();
    const count = ({ kind }: Condition): void => void logged.set(kind, (logged.get(kind) ?? 0) + 1);
    for (const { condition, isLogged } of this.tracked.values()) if (isLogged) count(condition);
    for (const [key, found] of holding) {
      const one = this.holds(key, found, nowMs);
      const { kind, subject, message, remedy, runbook } = one.condition;
      const others = logged.get(kind) ?? 0;
      if (one.isLogged || nowMs - one.noticedMs < one.logAfterMs || others >= loggedPerKindMax) continue;
      one.isLogged = true;
      count(one.condition);
      this.log[levelOf(one)](message, {
        condition: nameOf(kind),
        ...(subject && { subject }),
        ...(remedy && { hint: remedy }),
        ...(runbook && { runbook }),
        ...(others + 1 === loggedPerKindMax && { note: "further problems of this kind are not logged" }),
      });
    }
  }

  private holds(key: string, found: Holding, nowMs: number): Tracked {
    const { since } = found.condition;
    const known = this.tracked.get(key) ?? {
      noticedMs: nowMs,
      sinceMs: nowMs - (since === undefined ? 0 : this.clock.nowMs() - timestampMs(since)),
      logAfterMs: 0,
      isLogged: false,
      isFlapping: this.endedMs.has(key),
    };
    // The longest delay applies, because a restarting node looks like a crashed one once it has connected again.
    const one = { ...known, ...found, logAfterMs: Math.max(known.logAfterMs, found.logAfterMs), goneMs: undefined };
    this.tracked.set(key, one);
    return one;
  }

  private absent(key: string, one: Tracked, nowMs: number): void {
    one.goneMs ??= nowMs;
    if (one.isLogged && one.isFlapping && nowMs - one.goneMs < flappingMs) return;
    this.tracked.delete(key);
    if (!one.isLogged) return;
    this.endedMs.set(key, nowMs);
    const { kind, subject } = one.condition;
    // The problem may be solved, or this node may no longer see it, for example because it has stopped leading.
    this.log.info("a condition is no longer reported", {
      condition: nameOf(kind),
      ...(subject && { subject }),
      duration: durationText(one.goneMs - one.sinceMs),
    });
  }
}
