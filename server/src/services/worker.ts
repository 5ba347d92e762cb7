import type { ServiceImpl } from "@connectrpc/connect";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { enqueueWebhookRule } from "@corvo/protocol";
import type { Group } from "../group.js";
import { command } from "../rpc/commands.js";
import { apiVersion, serverVersion } from "../version.js";

/** The methods of WorkerService that `../native` does not serve. */
export const workerMethods = (
  group: Group,
): Pick<ServiceImpl<typeof WorkerService>, "enqueueWebhook" | "getServerInfo"> => ({
  enqueueWebhook: command(group, WorkerService.method.enqueueWebhook, enqueueWebhookRule),
  getServerInfo: () => ({
    serverVersion,
    apiVersion,
    payloadBytesMax: BigInt(group.options.payloadBytesMax),
    clusterId: group.shards[0].stores.identity.clusterId,
  }),
});
