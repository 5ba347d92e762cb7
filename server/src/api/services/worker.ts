// Implements `EnqueueWebhook` and `GetServerInfo`. The other methods of `WorkerService` are performance-critical, and
// are implemented in `../native`.

import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { enqueueWebhookRule } from "@corvo/protocol";
import { command } from "../../rpc/commands.js";
import type { Handlers } from "../../rpc/service.js";
import { apiVersion, serverVersion } from "../../util/version.js";
import type { WorkerServiceDeps } from "./deps.js";

export const workerMethods = (deps: WorkerServiceDeps): Handlers<typeof WorkerService> => ({
  enqueueWebhook: command(deps, WorkerService.method.enqueueWebhook, enqueueWebhookRule),
  getServerInfo: () => ({
    serverVersion,
    apiVersion,
    payloadBytesMax: BigInt(deps.options.payloadBytesMax),
    clusterId: deps.clusterId,
    features: ["flow", "time_limit", "watch_leases", "steps", "output"],
  }),
});
