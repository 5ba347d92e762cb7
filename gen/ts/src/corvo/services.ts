import type { DescService } from "@bufbuild/protobuf";
import { ExplainService } from "./v1/explain_pb.js";
import { QueueService } from "./v1/queue_pb.js";
import { ClusterService } from "./v1/cluster_pb.js";
import { AdminService } from "./v1/admin_pb.js";
import { AgentService } from "./v1/agent_pb.js";
import { AuthService } from "./v1/auth_pb.js";
import { WorkerService } from "./v1/worker_pb.js";
import { JobService } from "./v1/job_pb.js";
import { SearchService } from "./v1/search_pb.js";
import { BatchService } from "./v1/batch_pb.js";
import { BudgetService } from "./v1/budget_pb.js";
import { BulkService } from "./v1/bulk_pb.js";
import { CallService } from "./v1/call_pb.js";
import { DevService } from "./v1/dev_pb.js";
import { EventService } from "./v1/event_pb.js";
import { LimitService } from "./v1/limit_pb.js";
import { StatsService } from "./v1/stats_pb.js";
import { LiveService } from "./v1/live_pb.js";
import { NamespaceService } from "./v1/namespace_pb.js";
import { OutputService } from "./v1/output_pb.js";
import { ScheduleService } from "./v1/schedule_pb.js";
import { SchedulingService } from "./v1/scheduling_pb.js";
import { StepService } from "./v1/step_pb.js";
import { StorageService } from "./v1/storage_pb.js";
import { UndeleteService } from "./v1/undelete_pb.js";
import { WebhookService } from "./v1/webhook_pb.js";

// @generated from proto/ by protoc-gen-corvo-tables. Do not edit.

/** Every service in the package `corvo.v1`. */
export const services: readonly DescService[] = [
  ExplainService,
  QueueService,
  ClusterService,
  AdminService,
  AgentService,
  AuthService,
  WorkerService,
  JobService,
  SearchService,
  BatchService,
  BudgetService,
  BulkService,
  CallService,
  DevService,
  EventService,
  LimitService,
  StatsService,
  LiveService,
  NamespaceService,
  OutputService,
  ScheduleService,
  SchedulingService,
  StepService,
  StorageService,
  UndeleteService,
  WebhookService,
];
