// Lists every method of the public API with its handler and its interceptors.

import type { DescMethod, DescService } from "@bufbuild/protobuf";
import { OperationService } from "@corvo/gen/codeq/v1/operation_pb.js";
import { SubscriptionService } from "@corvo/gen/codeq/v1/subscription_pb.js";
import { services as corvoServices } from "@corvo/gen/corvo/services.js";
import { AdminService } from "@corvo/gen/corvo/v1/admin_pb.js";
import { AgentService } from "@corvo/gen/corvo/v1/agent_pb.js";
import { AuthService } from "@corvo/gen/corvo/v1/auth_pb.js";
import { BatchService } from "@corvo/gen/corvo/v1/batch_pb.js";
import { BudgetService } from "@corvo/gen/corvo/v1/budget_pb.js";
import { BulkService } from "@corvo/gen/corvo/v1/bulk_pb.js";
import { CallService } from "@corvo/gen/corvo/v1/call_pb.js";
import { ClusterService } from "@corvo/gen/corvo/v1/cluster_pb.js";
import { DevService } from "@corvo/gen/corvo/v1/dev_pb.js";
import { EventService } from "@corvo/gen/corvo/v1/event_pb.js";
import { ExplainService } from "@corvo/gen/corvo/v1/explain_pb.js";
import { JobService } from "@corvo/gen/corvo/v1/job_pb.js";
import { LiveService } from "@corvo/gen/corvo/v1/live_pb.js";
import { NamespaceService } from "@corvo/gen/corvo/v1/namespace_pb.js";
import { OutputService } from "@corvo/gen/corvo/v1/output_pb.js";
import { QueueService } from "@corvo/gen/corvo/v1/queue_pb.js";
import { ScheduleService } from "@corvo/gen/corvo/v1/schedule_pb.js";
import { SearchService } from "@corvo/gen/corvo/v1/search_pb.js";
import { StatsService } from "@corvo/gen/corvo/v1/stats_pb.js";
import { StepService } from "@corvo/gen/corvo/v1/step_pb.js";
import { UndeleteService } from "@corvo/gen/corvo/v1/undelete_pb.js";
import { WebhookService } from "@corvo/gen/corvo/v1/webhook_pb.js";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import type { Listener, Route } from "@corvo/transport";
import { audit, auditedJobQueue, isAudited } from "../api/interceptors/audit.js";
import { fieldLimits } from "../api/interceptors/field-limits.js";
import { logIndex } from "../api/interceptors/log-index.js";
import { oneChange } from "../api/interceptors/one-change.js";
import { readTurns } from "../api/interceptors/read-turns.js";
import { tokenSignals } from "../api/interceptors/token-signals.js";
import { mayNameQueues, unknownQueues } from "../api/interceptors/unknown-queues.js";
import { liveService } from "../api/live/service.js";
import { callFramesRoute } from "../api/native/call-frames.js";
import type { NativeDeps } from "../api/native/deps.js";
import { nativeHandlers } from "../api/native/methods.js";
import { writeStepsHandler } from "../api/native/write-steps.js";
import { adminService } from "../api/services/admin.js";
import { agentService } from "../api/services/agent.js";
import { authService } from "../api/services/auth.js";
import { batchService } from "../api/services/batch.js";
import { budgetService } from "../api/services/budget.js";
import { bulkService } from "../api/services/bulk.js";
import { clusterService } from "../api/services/cluster.js";
import { devService } from "../api/services/dev.js";
import { eventService } from "../api/services/event.js";
import { explainService } from "../api/services/explain.js";
import { jobService } from "../api/services/job.js";
import { namespaceService } from "../api/services/namespace.js";
import { outputService } from "../api/services/output.js";
import { queueService } from "../api/services/queue.js";
import { scheduleService } from "../api/services/schedule.js";
import { searchService } from "../api/services/search.js";
import { statsService } from "../api/services/stats.js";
import { stepService } from "../api/services/step.js";
import { undeleteService } from "../api/services/undelete.js";
import { webhookService } from "../api/services/webhook.js";
import { workerMethods } from "../api/services/worker.js";
import { settingChanges } from "../api/settings/interceptor.js";
import { settingVersions } from "../api/settings/versions.js";
import { operationService } from "../codeq/operations.js";
import { shortFields } from "../codeq/short-fields.js";
import { producerStream } from "../codeq/streams/producer.js";
import { TenantStreams } from "../codeq/streams/tenant-streams.js";
import { workerStream } from "../codeq/streams/worker.js";
import { subscriptionService } from "../codeq/subscriptions.js";
import { taskRoutes } from "../codeq/tasks.js";
import type { RpcDeps } from "../rpc/deps.js";
import { deriveMethod } from "../rpc/derived-methods.js";
import { methodRoute, onlyFor, serviceRoutes } from "../rpc/service.js";
import { belongsToServer } from "../shards/methods.js";
import type { Tracing } from "../tracing/spans.js";
import { producerStreamMethods, workerStreamMethods } from "../util/codeq-streams.js";
import { dispatchByNamespace } from "./dispatch.js";
import type { ShardWiring, Wiring } from "./wiring.js";

/**
 * Returns a route for every method of the public API. If the server has several shards, each route passes a call to the
 * shard that stores the caller's namespace. `listener` returns the listener that serves the routes.
 */
export function publicRoutes(
  { node, backup, ofShards }: Wiring,
  traces: Tracing | undefined,
  listener: () => Listener,
): Route[] {
  const [{ rpc, native, services, clusterServices }] = ofShards;
  const ofServer = {
    rpc,
    auth: authService(rpc),
    namespaces: namespaceService(clusterServices, services.serverSettings),
    admin: adminService({ ...backup, replica: rpc.replica }),
  };
  const routes = ofShards.map((shard) => shardRoutes(shard, ofServer, traces));
  const codeq = ofShards.map((shard) => shard.codeq);
  const producers = new TenantStreams(codeq, producerStream);
  const workers = new TenantStreams(codeq, workerStream);
  return [
    ...dispatchByNamespace(routes, node.namespaces),
    callFramesRoute(native, listener),
    ...producerStreamMethods.map((method) => ({ method, handler: producers, hot: true })),
    ...workerStreamMethods.map((method) => ({ method, handler: workers, hot: true })),
  ];
}

/**
 * The services that exist once per server, instead of once per shard. Calls to them still pass through the interceptors
 * of the shard that stores the caller's namespace, and their responses report that shard's Raft log index.
 */
interface ServerServices {
  rpc: RpcDeps;
  auth: ReturnType<typeof authService>;
  namespaces: ReturnType<typeof namespaceService>;
  admin: ReturnType<typeof adminService>;
}

function shardRoutes(shard: ShardWiring, ofServer: ServerServices, traces: Tracing | undefined): Route[] {
  const { rpc, native, services, clusterServices, codeq } = shard;
  const { clock } = rpc;
  const tracing = traces === undefined ? [] : [traces.interceptor];
  const interceptors = [
    onlyFor(isAudited, audit(rpc.guard)),
    ...tracing,
    // `fieldLimits` must run before any interceptor that can make a request wait. A decoded request can take much more
    // memory than the server has reserved for it, so an oversized request must be rejected immediately instead of
    // staying in memory.
    fieldLimits(rpc),
    tokenSignals,
    logIndex(rpc),
    readTurns(rpc),
    onlyFor(mayNameQueues, unknownQueues(rpc)),
    onlyFor(isAudited, auditedJobQueue(rpc)),
  ];
  const settings = [settingChanges(services, ofServer.rpc), settingVersions];
  const ofAccess = [...interceptors, oneChange(rpc), ...settings];
  const ofOthers = [...interceptors, ...settings];
  const ofCodeq = [shortFields, ...interceptors];
  const traced = (routes: Route[]): Route[] => traces?.wrap(routes) ?? routes;
  const ownRoutes = [
    ...traced(nativeRoutes(native)),
    ...traced([{ method: StepService.method.writeSteps, handler: writeStepsHandler(rpc), hot: true }]),
    ...serviceRoutes(clock, WorkerService, workerMethods(native), tracing),
  ];
  // This map lists only the services that have hand-written handlers. For any method without such a handler,
  // `deriveMethod` creates one from the method's `.proto` definition.
  const handWritten = new Map<DescService, Record<string, unknown>>([
    [AdminService, ofServer.admin],
    [AgentService, agentService(services)],
    [AuthService, ofServer.auth],
    [BatchService, batchService(services)],
    [BudgetService, budgetService(rpc)],
    [BulkService, bulkService(services)],
    [ClusterService, clusterService(clusterServices)],
    [DevService, devService(services)],
    [EventService, eventService(services)],
    [ExplainService, explainService(services)],
    [JobService, jobService(services)],
    [LiveService, liveService(shard.live)],
    [NamespaceService, ofServer.namespaces],
    [OutputService, outputService(rpc)],
    [QueueService, queueService(services)],
    [ScheduleService, scheduleService(rpc)],
    [SearchService, searchService(services)],
    [StatsService, statsService(services)],
    [StepService, stepService(rpc)],
    [UndeleteService, undeleteService(services)],
    [WebhookService, webhookService(services)],
  ]);
  const route = (method: DescMethod): Route => {
    const own = ownRoutes.find((one) => one.method === method);
    if (own !== undefined) return own;
    const implementation =
      handWritten.get(method.parent)?.[method.localName] ??
      deriveMethod(belongsToServer(method) ? ofServer.rpc : rpc, method);
    const changesAccess = method.parent === AuthService || method.parent === NamespaceService;
    return methodRoute(clock, method, implementation, changesAccess ? ofAccess : ofOthers);
  };
  return [
    ...corvoServices.flatMap((service): DescMethod[] => (service === CallService ? [] : service.methods)).map(route),
    ...traced(taskRoutes(codeq)),
    ...serviceRoutes(clock, SubscriptionService, subscriptionService(codeq), ofCodeq),
    ...serviceRoutes(clock, OperationService, operationService(codeq), ofCodeq),
  ];
}

function nativeRoutes(native: NativeDeps): Route[] {
  const handlers = nativeHandlers(native);
  return Object.entries(handlers).map(([name, handler]) => {
    const method = WorkerService.method[name as keyof typeof handlers];
    return { method, handler, hot: true, singleExchange: method === WorkerService.method.streamLifecycle };
  });
}
