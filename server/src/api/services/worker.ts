// Implements `EnqueueWebhook` and `GetServerInfo`. The other methods of `WorkerService` are performance-critical, and
// are implemented in `../native`.

import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { enqueueWebhookRule } from "@corvo/protocol";
import { command } from "../../rpc/commands.js";
import type { Handlers } from "../../rpc/service.js";
import { sizeLimitsAt } from "../../rpc/size-limits.js";
import { apiVersion, serverVersion } from "../../util/version.js";
import type { WorkerServiceDeps } from "./deps.js";

/** The optional features, each with the engine level from which clients can use it. */
const featureLevels: Record<string, number> = {
  flow: 1,
  time_limit: 1,
  watch_leases: 1,
  steps: 1,
  output: 1,
  hand_back: 2,
  fingerprint_fields: 2,
  call_frames: 2,
  step_traces: 2,
};

function featuresAt(level: number): string[] {
  return Object.keys(featureLevels).filter((feature) => featureLevels[feature] <= level);
}

export const workerMethods = (deps: WorkerServiceDeps): Handlers<typeof WorkerService> => ({
  enqueueWebhook: command(deps, WorkerService.method.enqueueWebhook, enqueueWebhookRule),
  getServerInfo: () => ({
    serverVersion,
    apiVersion,
    payloadBytesMax: BigInt(sizeLimitsAt(deps.replica.engine.level, deps.options).payloadBytesMax),
    clusterId: deps.clusterId,
    features: featuresAt(deps.replica.engine.level),
  }),
});
