import { OperationService } from "@corvo/gen/codeq/v1/operation_pb.js";
import { SubscriptionService as CodeqSubscriptionService } from "@corvo/gen/codeq/v1/subscription_pb.js";
import { AdminService } from "@corvo/gen/corvo/v1/admin_pb.js";
import { AgentService } from "@corvo/gen/corvo/v1/agent_pb.js";
import { AuthService } from "@corvo/gen/corvo/v1/auth_pb.js";
import { BatchService } from "@corvo/gen/corvo/v1/batch_pb.js";
import { BudgetService } from "@corvo/gen/corvo/v1/budget_pb.js";
import { BulkService } from "@corvo/gen/corvo/v1/bulk_pb.js";
import { ClusterService } from "@corvo/gen/corvo/v1/cluster_pb.js";
import { DevService } from "@corvo/gen/corvo/v1/dev_pb.js";
import { EventService } from "@corvo/gen/corvo/v1/event_pb.js";
import { ExplainService } from "@corvo/gen/corvo/v1/explain_pb.js";
import { JobService } from "@corvo/gen/corvo/v1/job_pb.js";
import { LiveService } from "@corvo/gen/corvo/v1/live_pb.js";
import { NamespaceService } from "@corvo/gen/corvo/v1/namespace_pb.js";
import { QueueService } from "@corvo/gen/corvo/v1/queue_pb.js";
import { ScheduleService } from "@corvo/gen/corvo/v1/schedule_pb.js";
import { SearchService } from "@corvo/gen/corvo/v1/search_pb.js";
import { StatsService } from "@corvo/gen/corvo/v1/stats_pb.js";
import { SubscriptionService } from "@corvo/gen/corvo/v1/subscription_pb.js";
import { WebhookService } from "@corvo/gen/corvo/v1/webhook_pb.js";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { ProducerStream } from "@corvo/gen/producerpb/producer_pb.js";
import { WorkerStream } from "@corvo/gen/workerpb/worker_pb.js";
import type { Route } from "@corvo/transport";
import { operationService } from "./codeq/operations.js";
import { shortFields } from "./codeq/short-fields.js";
import { producerStream } from "./codeq/streams/producer.js";
import { TenantStreams } from "./codeq/streams/tenant-streams.js";
import { workerStream } from "./codeq/streams/worker.js";
import { subscriptionService as codeqSubscriptionService } from "./codeq/subscriptions.js";
import { taskRoutes } from "./codeq/tasks.js";
import type { Group, Groups } from "./group.js";
import { audit } from "./interceptors/audit.js";
import { fieldLimits } from "./interceptors/field-limits.js";
import { logIndex } from "./interceptors/log-index.js";
import { oneChange } from "./interceptors/one-change.js";
import { readTurns } from "./interceptors/read-turns.js";
import { nativeHandlers } from "./native/methods.js";
import { methodRoutes, serviceRoutes } from "./rpc/service.js";
import { adminService } from "./services/admin.js";
import { agentService } from "./services/agent.js";
import { authService } from "./services/auth.js";
import { batchService } from "./services/batch.js";
import { budgetService } from "./services/budget.js";
import { bulkService } from "./services/bulk.js";
import { clusterService } from "./services/cluster.js";
import { devService } from "./services/dev.js";
import { eventService } from "./services/event.js";
import { explainService } from "./services/explain.js";
import { jobService } from "./services/job.js";
import { liveService } from "./services/live.js";
import { namespaceService } from "./services/namespace.js";
import { queueService } from "./services/queue.js";
import { scheduleService } from "./services/schedule.js";
import { searchService } from "./services/search.js";
import { statsService } from "./services/stats.js";
import { subscriptionService } from "./services/subscription.js";
import { webhookService } from "./services/webhook.js";
import { workerMethods } from "./services/worker.js";
import { dispatchByNamespace } from "./shards/dispatch.js";
import type { Tracing } from "./tracing/spans.js";

/** Every method of the public API with its handler. */
export function publicRoutes(groups: Groups, traces: Tracing | undefined): Route[] {
  const [first] = groups;
  const ofServer = { auth: authService(first), namespaces: namespaceService(first), admin: adminService(first) };
  const ofShards = groups.map((group) => shardRoutes(group, ofServer, traces));
  return [
    ...dispatchByNamespace(ofShards, first.namespaces),
    { method: ProducerStream.method.stream, handler: new TenantStreams(groups, producerStream), hot: true },
    { method: WorkerStream.method.stream, handler: new TenantStreams(groups, workerStream), hot: true },
  ];
}

/** Services that exist once. Their calls still pass the interceptors of the caller's shard, whose log index they report. */
interface ServerServices {
  auth: ReturnType<typeof authService>;
  namespaces: ReturnType<typeof namespaceService>;
  admin: ReturnType<typeof adminService>;
}

function shardRoutes(group: Group, ofServer: ServerServices, traces: Tracing | undefined): Route[] {
  const { clock } = group;
  const tracing = traces === undefined ? [] : [traces.interceptor];
  const interceptors = [
    audit(group.guard),
    ...tracing,
    fieldLimits(group), // before all that waits: a decoded request can be much larger than its counted bytes
    logIndex(group),
    readTurns(group),
  ];
  const ofAccess = [...interceptors, oneChange(group)];
  const ofCodeq = [shortFields, ...interceptors];
  const traced = (routes: Route[]): Route[] => traces?.wrap(routes) ?? routes;
  const live = liveService(group);
  return [
    ...traced(nativeRoutes(group)),
    ...methodRoutes(clock, WorkerService, workerMethods(group), tracing),
    ...serviceRoutes(clock, JobService, jobService(group), interceptors),
    ...serviceRoutes(clock, QueueService, queueService(group), interceptors),
    ...serviceRoutes(clock, ScheduleService, scheduleService(group), interceptors),
    ...serviceRoutes(clock, BatchService, batchService(group), interceptors),
    ...serviceRoutes(clock, BulkService, bulkService(group), interceptors),
    ...serviceRoutes(clock, SearchService, searchService(group), interceptors),
    ...serviceRoutes(clock, StatsService, statsService(group), interceptors),
    ...serviceRoutes(clock, EventService, eventService(group), interceptors),
    ...serviceRoutes(clock, ExplainService, explainService(group), interceptors),
    live.watch,
    ...methodRoutes(clock, LiveService, live.poll, interceptors),
    ...serviceRoutes(clock, WebhookService, webhookService(group), interceptors),
    ...serviceRoutes(clock, SubscriptionService, subscriptionService(group), interceptors),
    ...serviceRoutes(clock, AgentService, agentService(group), interceptors),
    ...serviceRoutes(clock, BudgetService, budgetService(group), interceptors),
    ...serviceRoutes(clock, ClusterService, clusterService(group), interceptors),
    ...serviceRoutes(clock, AuthService, ofServer.auth, ofAccess),
    ...serviceRoutes(clock, NamespaceService, ofServer.namespaces, ofAccess),
    ...serviceRoutes(clock, AdminService, ofServer.admin, interceptors),
    ...serviceRoutes(clock, DevService, devService(group), interceptors),
    ...traced(taskRoutes(group)),
    ...serviceRoutes(clock, CodeqSubscriptionService, codeqSubscriptionService(group), ofCodeq),
    ...serviceRoutes(clock, OperationService, operationService(group), ofCodeq),
  ];
}

function nativeRoutes(group: Group): Route[] {
  const handlers = nativeHandlers(group);
  return Object.entries(handlers).map(([name, handler]) => {
    const method = WorkerService.method[name as keyof typeof handlers];
    return { method, handler, hot: true, singleExchange: method === WorkerService.method.streamLifecycle };
  });
}
