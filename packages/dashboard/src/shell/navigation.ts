// The entries of the navigation.
import { OptionalFeature } from "@corvo/gen/corvo/v1/live_pb.js";
import type { IconName } from "../components/icon.js";

export interface Destination {
  /** The page's path below `/ui/`. */
  to: string;
  label: string;
  icon: IconName;
  /** The key that opens the page when it is pressed after `g`. */
  key?: string;
  /**
   * The page is listed only for those who may call this method of `corvo.v1`. It is a name, because a descriptor would add
   * its whole proto file to the first script that the browser loads.
   */
  method?: `${string}Service/${string}`;
  /** The sidebar leaves the page out until this feature is used. */
  feature?: OptionalFeature;
  /** Other paths that belong to this entry. */
  also?: readonly string[];
}

/** The sidebar's entries, by group. Add a new page here and in `routes.ts`. */
export const navigation: readonly { title: string; pages: readonly Destination[] }[] = [
  {
    title: "Monitor",
    pages: [
      { to: "", label: "Overview", icon: "overview", key: "o", method: "StatsService/GetStats" },
      { to: "queues", label: "Queues", icon: "queues", key: "q", method: "QueueService/ListQueues" },
      { to: "jobs", label: "Jobs", icon: "jobs", key: "j", method: "SearchService/SearchJobs" },
      {
        to: "workflows",
        label: "Workflows",
        icon: "workflows",
        method: "QueueService/ListWaitingSteps",
        feature: OptionalFeature.WORKFLOWS,
      },
      {
        to: "batches",
        label: "Batches",
        icon: "batches",
        method: "BatchService/ListBatches",
        feature: OptionalFeature.BATCHES,
      },
      { to: "workers", label: "Workers", icon: "workers", key: "w", method: "ClusterService/ListWorkers" },
      { to: "tail", label: "Live tail", icon: "tail", key: "l", method: "WorkerService/Subscribe" },
    ],
  },
  {
    title: "Resolve",
    pages: [
      { to: "failures", label: "Failures", icon: "failures", key: "f", method: "StatsService/ListErrorGroups" },
      { to: "inbox", label: "Inbox", icon: "inbox", key: "i", method: "SearchService/SearchJobs" },
      {
        to: "operations",
        label: "Bulk operations",
        icon: "operations",
        key: "b",
        method: "BulkService/ListBulkTasks",
        feature: OptionalFeature.BULK_TASKS,
      },
    ],
  },
  {
    title: "Configure",
    pages: [
      {
        to: "schedules",
        label: "Schedules",
        icon: "schedules",
        key: "s",
        method: "ScheduleService/ListSchedules",
        feature: OptionalFeature.SCHEDULES,
      },
      {
        to: "limits",
        label: "Limits",
        icon: "limits",
        method: "LimitService/ListLimits",
        feature: OptionalFeature.LIMITS,
      },
      {
        to: "cost",
        label: "Cost and budgets",
        icon: "cost",
        key: "c",
        method: "BudgetService/ListBudgets",
        feature: OptionalFeature.COST,
      },
      {
        to: "webhooks",
        label: "Webhooks",
        icon: "webhooks",
        key: "h",
        method: "WebhookService/ListWebhooks",
        feature: OptionalFeature.WEBHOOKS,
      },
    ],
  },
  {
    title: "System",
    pages: [
      { to: "cluster", label: "Cluster", icon: "cluster", key: "k", method: "ClusterService/GetClusterStatus" },
      {
        to: "api-keys",
        label: "Access",
        icon: "access",
        method: "AuthService/ListApiKeys",
        also: ["roles", "namespaces"],
      },
      { to: "audit-logs", label: "Audit log", icon: "audit", method: "AuthService/ListAuditLogs" },
      { to: "settings", label: "Settings", icon: "settings" },
    ],
  },
];

/** The pages in the bottom bar on a phone. The other pages are under "More". */
export const onPhones: readonly string[] = ["", "jobs", "inbox", "failures"];
