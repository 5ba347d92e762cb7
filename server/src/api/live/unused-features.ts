// Tells the dashboard which features it can leave out of its navigation.

import type { DescMethod } from "@bufbuild/protobuf";
import { BatchService } from "@corvo/gen/corvo/v1/batch_pb.js";
import { BudgetService } from "@corvo/gen/corvo/v1/budget_pb.js";
import { BulkService } from "@corvo/gen/corvo/v1/bulk_pb.js";
import { LimitService } from "@corvo/gen/corvo/v1/limit_pb.js";
import { OptionalFeature } from "@corvo/gen/corvo/v1/live_pb.js";
import { QueueService } from "@corvo/gen/corvo/v1/queue_pb.js";
import { ScheduleService } from "@corvo/gen/corvo/v1/schedule_pb.js";
import { WebhookService } from "@corvo/gen/corvo/v1/webhook_pb.js";
import { accessOf, type Call, restExtensions } from "@corvo/transport";
import { denied } from "../../auth/permissions.js";
import { principalOf } from "../../auth/principal.js";
import { readsOf } from "../../rpc/context.js";
import type { LiveDeps } from "./deps.js";

/** The methods that list each feature's data. Only those who may call them learn that there is none. */
const listedBy: Record<OptionalFeature, readonly DescMethod[]> = {
  [OptionalFeature.UNSPECIFIED]: [],
  [OptionalFeature.WORKFLOWS]: [QueueService.method.listWaitingSteps],
  [OptionalFeature.BATCHES]: [BatchService.method.listBatches],
  [OptionalFeature.SCHEDULES]: [ScheduleService.method.listSchedules],
  [OptionalFeature.LIMITS]: [LimitService.method.listLimits],
  [OptionalFeature.COST]: [BudgetService.method.listBudgets, BudgetService.method.getUsageSummary],
  [OptionalFeature.WEBHOOKS]: [WebhookService.method.listWebhooks],
  [OptionalFeature.BULK_TASKS]: [BulkService.method.listBulkTasks],
};

export function unusedFeatures(deps: LiveDeps, call: Call): OptionalFeature[] {
  const who = principalOf(call);
  const mayCall = (method: DescMethod): boolean =>
    who === undefined || denied(who, accessOf(method, restExtensions)) === undefined;
  const unused = readsOf(deps, call).unusedFeatures();
  return unused.filter((feature) => listedBy[feature].every(mayCall));
}
