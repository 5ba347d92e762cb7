// Decides which parts of the dashboard's overview a caller may see.

import type { DescMethod } from "@bufbuild/protobuf";
import { BudgetService } from "@corvo/gen/corvo/v1/budget_pb.js";
import { ClusterService } from "@corvo/gen/corvo/v1/cluster_pb.js";
import { LimitService } from "@corvo/gen/corvo/v1/limit_pb.js";
import { QueueService } from "@corvo/gen/corvo/v1/queue_pb.js";
import { SearchService } from "@corvo/gen/corvo/v1/search_pb.js";
import { StatsService } from "@corvo/gen/corvo/v1/stats_pb.js";
import { WebhookService } from "@corvo/gen/corvo/v1/webhook_pb.js";
import { type Access, accessOf, type Call, restExtensions } from "@corvo/transport";
import { denied } from "../../auth/permissions.js";
import { principalOf } from "../../auth/principal.js";

const access = (method: DescMethod): Access => accessOf(method, restExtensions);

/**
 * Maps each part of the overview page to the permission needed to see it. This is the permission of the RPC method that
 * returns the same data.
 */
const needs = {
  cluster: access(ClusterService.method.getClusterStatus),
  queues: access(QueueService.method.listQueues),
  errors: access(StatsService.method.listErrorGroups),
  jobs: access(SearchService.method.searchJobs),
  limits: access(LimitService.method.listLimits),
  budgets: access(BudgetService.method.listBudgets),
  usage: access(BudgetService.method.getUsageSummary),
  webhooks: access(WebhookService.method.listWebhooks),
};

export type OverviewPart = keyof typeof needs;

const parts = Object.keys(needs) as OverviewPart[];

/** Returns the sections of the dashboard's overview page that the caller has permission to see. */
export function overviewPartsOf(call: Call): OverviewPart[] {
  const who = principalOf(call);
  return parts.filter((part) => who === undefined || denied(who, needs[part]) === undefined);
}
