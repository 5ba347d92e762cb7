// The bulk actions and their labels.
import type { IconName } from "../../components/icon.js";
import { exact } from "../../words/numbers.js";

/** The actions that can be applied to many jobs at once. */
export type BulkAction = "retry" | "cancel" | "hold" | "move" | "delete" | "approve" | "reject" | "change_priority";

interface Words {
  /** The first word of the button's label, such as `Retry`. */
  verb: string;
  /** The past participle for the toast, as in `312 jobs retried`. */
  done: string;
  icon: IconName;
  key?: string;
  /** True if the action loses jobs. */
  destroys?: boolean;
}

export const actionWords: Readonly<Record<BulkAction, Words>> = {
  retry: { verb: "Retry", done: "retried", icon: "retrying", key: "r" },
  cancel: { verb: "Cancel", done: "cancelled", icon: "cancelled", key: "c" },
  hold: { verb: "Hold", done: "held", icon: "held", key: "h" },
  move: { verb: "Move", done: "moved", icon: "move" },
  delete: { verb: "Delete", done: "deleted", icon: "trash", destroys: true },
  approve: { verb: "Approve", done: "approved", icon: "completed" },
  reject: { verb: "Reject", done: "rejected", icon: "dead", destroys: true },
  change_priority: { verb: "Change the priority of", done: "reprioritized", icon: "up" },
};

/** Returns the label of an action's button, such as `Retry 308 jobs`. */
export function actionText(action: BulkAction, jobs: number | bigint): string {
  return `${actionWords[action].verb} ${exact(jobs)} ${Number(jobs) === 1 ? "job" : "jobs"}`;
}

/** Returns the title of an action's dialog. */
export function actionTitle(action: BulkAction, jobs: number | bigint): string {
  return Number(jobs) === 0
    ? `None of these jobs can be ${actionWords[action].done} in bulk`
    : actionText(action, jobs);
}
