// Decides which shard serves a method. Shard 0 serves the methods that concern the whole server, and the shard of the
// caller's namespace serves all others. A new method belongs to the namespace unless it is listed here.
import type { DescMethod } from "@bufbuild/protobuf";
import { MethodOptions_IdempotencyLevel } from "@bufbuild/protobuf/wkt";
import { AdminService } from "@corvo/gen/corvo/v1/admin_pb.js";
import { AuthService } from "@corvo/gen/corvo/v1/auth_pb.js";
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

/** Reports whether shard 0 serves a method for the callers of all namespaces. */
export function belongsToServer(method: DescMethod): boolean {
  return serverMethods.has(method);
}

/**
 * Reports whether a call must first assign its namespace to a shard, if it has none yet. A unary read need not, because
 * a namespace without a shard is empty. A stream must, because it has to wait in the shard where the jobs will arrive.
 */
export function needsShard(method: DescMethod): boolean {
  const isSingleRead =
    method.methodKind === "unary" && method.idempotency === MethodOptions_IdempotencyLevel.NO_SIDE_EFFECTS;
  return !isSingleRead && !belongsToServer(method);
}
