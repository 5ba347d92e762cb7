// The wording for each type of event.
import type { SubscribeEvent } from "@corvo/gen/corvo/v1/worker_pb.js";
import type { StateName } from "./states.js";
import { objectOf } from "./untrusted.js";

/** An event as a sentence: what happened, and details. */
export interface EventWords {
  title: string;
  detail: string;
  tone: StateName;
}

/** An event type without an entry here is shown by its name, so a new type needs no change in the dashboard. */
const titles: Readonly<Record<string, readonly [title: string, tone: StateName]>> = {
  enqueued: ["Enqueued", "pending"],
  started: ["started", "active"],
  completed: ["Completed", "completed"],
  failed: ["failed", "dead"],
  retried: ["Retried", "retrying"],
  retrying: ["Retry scheduled", "retrying"],
  cancelling: ["Asked to cancel", "cancelled"],
  cancelled: ["Cancelled", "cancelled"],
  held: ["Held", "held"],
  approved: ["Approved", "completed"],
  rejected: ["Rejected", "dead"],
  revised: ["Sent back", "pending"],
  progress: ["Progress", "active"],
  moved: ["Moved", "pending"],
  deleted: ["Deleted", "cancelled"],
  undeleted: ["Undeleted", "pending"],
  promoted: ["Ready to run", "pending"],
  reclaimed: ["Lease expired", "dead"],
  expired: ["Expired", "cancelled"],
  dead: ["Died", "dead"],
  continued: ["Continued", "active"],
  requeued: ["Requeued", "pending"],
  released: ["Released", "pending"],
  suspended: ["Suspended", "waiting"],
  rolling_back: ["Rollback started", "rolling_back"],
  parked: ["Parked", "parked"],
  resumed: ["Resumed", "pending"],
  signalled: ["Signal received", "active"],
  priority_changed: ["Priority changed", "pending"],
  breaker_tripped: ["Circuit breaker tripped", "held"],
  breaker_recovered: ["Circuit breaker recovered", "completed"],
  batch_completed: ["Batch completed", "completed"],
};

const holdEvents = ["held", "approved", "rejected", "revised"];

export function eventWords({ type, attempt, workerId, actor, reason, dataJson }: SubscribeEvent): EventWords {
  const [word, tone] = titles[type] ?? [type.replaceAll("_", " "), "pending" as const];
  const title = /^[a-z]/.test(word)
    ? attempt > 0 && titles[type]
      ? `Attempt ${attempt} ${word}`
      : capital(word)
    : word;
  const { hold_id, kind } = (holdEvents.includes(type) && objectOf(dataJson)) || {};
  const resultError = type === "completed" && objectOf(dataJson)?.result_error;
  const changes = (type === "changed" && objectOf(dataJson)) || {};
  const detail = [
    changes.scheduled_at && "new time",
    changes.priority && `priority ${changes.priority}`,
    changes.payload_replaced && "new payload",
    resultError && `result not stored: ${resultError}`,
    hold_id && `${String(kind).replaceAll("_", " ")} hold`,
    workerId && `on ${workerId}`,
    actor && `by ${actor}`,
    reason.split("\n", 1)[0],
  ];
  return { title, tone, detail: detail.filter(Boolean).join(", ") };
}

const capital = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);
