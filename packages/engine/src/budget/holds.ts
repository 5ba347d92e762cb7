import { isWorkSpent } from "../state/command-work.js";
import { changeDocument, edit } from "../state/document.js";
import { BudgetHold, factsOf, JobFacts } from "../state/job-facts.js";
import { seqKey } from "../state/keys.js";
import { assign, enter, leave, makePending } from "../state/lists.js";
import { isVisible, keptJob } from "../state/resolve.js";
import type { State } from "../state/state.js";
import { EntityKind, noNamespace } from "../tables/entities.js";
import { EventType } from "../tables/events.js";
import { JobFlag, JobState } from "../tables/job-table.js";
import type { Queue } from "../tables/queues.js";
import { Scope, targetBytesOf, targetOf } from "./budget-keys.js";
import {
  BudgetInt,
  BudgetNum,
  budgetEased,
  dailyExceeded,
  dayOf,
  OnExceed,
  perJobBudget,
  queueVerdict,
} from "./budgets.js";
import { dayMs } from "./ledger.js";
import { tagBudgets } from "./tag-budgets.js";

const encoder = new TextEncoder();
/** Key of the setting with the position of the walk over held jobs. */
const releaseKey = encoder.encode("budget-release");
const nothing = new Uint8Array(0);
const facts = new JobFacts();

/** Why the next job of a queue must be held instead of leased. Undefined: no budget prevents it. */
export function mustHold(s: State, row: number, queue: Queue, verdict: number): string | undefined {
  if ((s.jobs.flags(row) & JobFlag.overruled) !== 0) return undefined;
  if (verdict >= OnExceed.hold) return `budget exceeded for queue "${queue.ownName}"`;
  const tag = spentTag(s, row);
  return tag === undefined ? undefined : `budget exceeded for tag "${tag}"`;
}

/**
 * A tag of the job whose daily limit is reached, if the budget does more than alert. A fetch cannot be refused because
 * of one job's tag, so the job is held.
 */
function spentTag(s: State, row: number): string | undefined {
  for (const budget of tagBudgets(s, row)) {
    if (s.entities.int4(budget, BudgetInt.onExceed) > OnExceed.alertOnly && dailyExceeded(s, budget))
      return targetOf(s, budget);
  }
  return undefined;
}

/** Holds a job until its budget has room again. `why` is a `BudgetHold`. The job must be pending or active. */
export function holdForBudget(s: State, row: number, reason: string, why: number): void {
  const { jobs } = s;
  const queue = leave(s, row);
  const change = edit.clear(nothing);
  change.hold = encoder.encode(reason);
  change.facts = factsOf(s, row, facts);
  facts.budgetHold = why;
  facts.heldAtMs = s.logTimeMs;
  if (jobs.state(row) === JobState.active) facts.leaseLost = 1;
  facts.iterationEndsMs = 0;
  changeDocument(s, row, change);
  jobs.setDueMs(row, 0);
  assign(s, row, 0);
  enter(s, row, queue, JobState.held);
  keepHold(s, row);
  s.events.add(EventType.held, jobs.seq(row), jobs.createdMs(row), queue, s.logTimeMs);
  s.events.because(encoder.encode(reason));
}

/** Records that a budget holds the job. */
export function keepHold(s: State, row: number): void {
  const seq = s.jobs.seq(row);
  s.jobs.setFlags(row, s.jobs.flags(row) | JobFlag.overBudget);
  const hold = s.entities.add(EntityKind.budgetHold, noNamespace, seqKey(seq), 0, 8, nothing, 0, 0);
  s.entities.setNum(hold, 0, seq);
}

/** Resets a budget at the end of its UTC day, and releases the jobs that it held. */
export function budgetDue(s: State, budget: number): void {
  s.entities.setDue(budget, (dayOf(s.logTimeMs) + 1) * dayMs);
  const scope = s.entities.int4(budget, BudgetInt.scope);
  budgetEased(s, scope, scope === Scope.queue ? targetBytesOf(s, budget) : undefined);
  releaseLater(s);
}

/** Starts the walk over all jobs that budgets hold. The next tick continues it. */
export function releaseLater(s: State): void {
  const { entities: e } = s;
  let row = e.find(EntityKind.setting, noNamespace, releaseKey, 0, releaseKey.length);
  if (row === -1) row = e.add(EntityKind.setting, noNamespace, releaseKey, 0, releaseKey.length, nothing, 0, 0);
  e.setNum(row, 0, 0);
  e.setDue(row, Math.max(1, s.logTimeMs));
}

/** Continues the walk over held jobs if this setting is its position. Returns whether it is. */
export function releaseDue(s: State, setting: number): boolean {
  const { entities: e } = s;
  if (e.find(EntityKind.setting, noNamespace, releaseKey, 0, releaseKey.length) !== setting) return false;
  const after = e.num(setting, 0);
  let hold = e.bySerial(EntityKind.budgetHold, after);
  hold = hold === -1 ? e.first(EntityKind.budgetHold) : hold;
  for (; hold !== -1; s.memo.holdsWalked++) {
    if (isWorkSpent(s)) {
      e.setNum(setting, 0, e.serial(hold));
      e.setDue(setting, Math.max(1, s.logTimeMs));
      return true;
    }
    const next = e.following(hold);
    releaseHold(s, keptJob(s, e.num(hold, 0)));
    hold = next;
  }
  return true;
}

/** Releases a job that a budget holds, if its budgets have room now. */
function releaseHold(s: State, row: number): void {
  if (row === -1 || !isVisible(s, row) || s.jobs.state(row) !== JobState.held) return;
  const queue = s.queues.of(s.jobs.queue(row));
  factsOf(s, row, facts);
  if (facts.budgetHold === BudgetHold.perJob) {
    const budget = perJobBudget(s, row, queue);
    const over = budget !== -1 && facts.costNanos > s.entities.num(budget, BudgetNum.perJob);
    if (over && s.entities.int4(budget, BudgetInt.onExceed) > OnExceed.alertOnly) return;
  } else if (queueVerdict(s, queue.nameBytes) >= OnExceed.hold || spentTag(s, row) !== undefined) return;
  const change = edit.clear(nothing);
  change.clearHold = true;
  s.jobs.touch(row);
  changeDocument(s, row, change);
  s.events.add(EventType.released, s.jobs.seq(row), s.jobs.createdMs(row), makePending(s, row), s.logTimeMs);
}
