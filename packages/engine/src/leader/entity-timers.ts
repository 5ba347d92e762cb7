import { budgetDue, releaseDue } from "../budget/holds.js";
import { usageDue } from "../budget/ledger.js";
import { forgetTask } from "../bulk/bulk.js";
import { scheduleDue } from "../schedule/schedule.js";
import type { State } from "../state/state.js";
import { EntityKind } from "../tables/entities.js";

/** Handles a due timer of an entity (see `EntityTable.setDue`), which has no timer any more at this point. */
export function onEntityTimer(s: State, row: number): void {
  const kind = s.entities.kind(row);
  s.entities.setDue(row, 0);
  switch (kind) {
    case EntityKind.budget:
      return budgetDue(s, row);
    case EntityKind.usage:
      return usageDue(s, row);
    case EntityKind.setting:
      releaseDue(s, row);
      return;
    case EntityKind.schedule:
      return scheduleDue(s, row);
    case EntityKind.document:
    case EntityKind.workerOrder:
      return s.entities.remove(row);
    case EntityKind.bulkTask:
      return forgetTask(s, row);
    default:
      return;
  }
}
