// Decides which shard serves an RPC method. Shard 0 serves the methods that concern the whole server, which are listed
// here. Every other method, including any new one, is served by the shard that stores the caller's namespace.
import type { DescMethod } from "@bufbuild/protobuf";
import { MethodOptions_IdempotencyLevel } from "@bufbuild/protobuf/wkt";
import { AdminService } from "@corvo/gen/corvo/v1/admin_pb.js";
import { AuthService } from "@corvo/gen/corvo/v1/auth_pb.js";
import { CallService } from "@corvo/gen/corvo/v1/call_pb.js";
import { ClusterService } from "@corvo/gen/corvo/v1/cluster_pb.js";
import { NamespaceService } from "@corvo/gen/corvo/v1/namespace_pb.js";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";

const serverMethods = new Set<DescMethod>([
  ...AuthService.methods,
  ...NamespaceService.methods,
  ...AdminService.methods,
  ClusterService.method.joinCluster,
  ClusterService.method.removeNode,
  ClusterService.method.drainNode,
  ClusterService.method.undrainNode,
  ClusterService.method.transferLeadership,
  WorkerService.method.getServerInfo,
]);

/**
 * Reports whether a method concerns the whole server, and is therefore served by shard 0 whatever the caller's
 * namespace is.
 */
export function belongsToServer(method: DescMethod): boolean {
  return serverMethods.has(method);
}

/**
 * Reports whether the caller's namespace must be assigned to a shard before this method runs. A unary read needs no
 * assignment, because a namespace without a shard has no data. A streaming read does need one, because it must listen
 * on the shard where the namespace's jobs will be stored. In a frame of calls, each call gets its own assignment.
 */
export function needsShard(method: DescMethod): boolean {
  const isSingleRead =
    method.methodKind === "unary" && method.idempotency === MethodOptions_IdempotencyLevel.NO_SIDE_EFFECTS;
  return !isSingleRead && !belongsToServer(method) && method !== CallService.method.streamCalls;
}
