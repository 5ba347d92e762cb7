// Names the settings of a queue's retention.
import type { Retention } from "@corvo/gen/corvo/v1/queue_pb.js";

export type RetentionChange = Partial<Pick<Retention, "completedMs" | "deadMs" | "cancelledMs" | "maxBytes">>;

export const finishedStates = [
  { state: "completed", field: "completedMs", title: "Completed jobs" },
  { state: "dead", field: "deadMs", title: "Dead jobs" },
  { state: "cancelled", field: "cancelledMs", title: "Cancelled jobs" },
] as const;
