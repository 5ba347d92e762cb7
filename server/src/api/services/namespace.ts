// Lists, creates and deletes namespaces, and manages their rate limits.

import * as pb from "@corvo/gen/corvo/v1/namespace_pb.js";
import { type Call, type RpcError, rejected } from "@corvo/transport";
import { defaultNamespace, type Principal } from "../../auth/principal.js";
import { commands } from "../../rpc/commands.js";
import type { Handlers } from "../../rpc/service.js";
import { leaderName } from "../../shards/node-status.js";
import type { ServerSettings } from "../../shards/server-settings.js";
import { callOf } from "../../util/call-context.js";
import { timestamp } from "../../util/messages.js";
import { invalid, principal } from "./auth-checks.js";
import type { ClusterServiceDeps } from "./deps.js";

export const namespaceService = (
  deps: ClusterServiceDeps,
  serverSettings: ServerSettings,
): Handlers<typeof pb.NamespaceService> => {
  const changes = commands(deps, pb.NamespaceService);
  return {
    listNamespaces(_request, context) {
      const call = callOf(context);
      const only = onlyNamespace(call);
      const { namespaces } = deps.guard.directory;
      const known = only === undefined ? [...namespaces.values()] : [namespaces.get(only) ?? []].flat();
      if ((only ?? defaultNamespace) === defaultNamespace && !known.some((one) => one.name === defaultNamespace))
        known.push({ name: defaultNamespace, createdMs: 0, limits: {} });
      known.sort((a, b) => (a.name < b.name ? -1 : 1));
      return {
        namespaces: known.map(({ name, createdMs, limits }) => ({
          name,
          createdAt: timestamp(createdMs) ?? { seconds: 0n, nanos: 0 },
          rateLimit: Object.keys(limits).length === 0 ? undefined : limits,
          ...storageOf(deps, name),
        })),
      };
    },
    async createNamespace(request, context) {
      const call = callOf(context);
      checkShard(deps, request.shard);
      if (!principal(call).overAll) checkQuota(deps, request.name);
      if (!request.restore) checkNothingIsInherited(deps, request.name);
      const response = await changes.createNamespace(request, context);
      if (request.restore) await serverSettings.whenCopied();
      return response;
    },
    async deleteNamespace(request, context) {
      if (request.name === defaultNamespace)
        throw invalid("name", "the default namespace cannot be deleted", "VALIDATION_ERROR");
      const response = await changes.deleteNamespace(request, context);
      await serverSettings.whenCopied(); // The namespace's own shard must stop it before the caller hears of success.
      return response;
    },
    getNamespaceRateLimit({ name }, context) {
      const only = onlyNamespace(callOf(context));
      if (only !== undefined && name !== only) throw namespaceNotFound(name);
      const limits =
        name === defaultNamespace ? (deps.guard.directory.limitsOf(name) ?? {}) : findNamespace(deps, name).limits;
      return { usingDefaults: Object.keys(limits).length === 0, ...limits };
    },
    setNamespaceRateLimit(request, context) {
      if (request.name !== defaultNamespace) findNamespace(deps, request.name);
      return changes.setNamespaceRateLimit(request, context);
    },
  };
};

/**
 * Returns how many bytes of memory a namespace uses. If the server has several shards, the result also names the shard
 * that stores the namespace, and that shard's leader.
 */
function storageOf({ shards, namespaces, options }: ClusterServiceDeps, name: string) {
  const shard = shards[namespaces.shardOf(name) ?? 0];
  const memoryBytes = BigInt(shard.replica.engine.memoryOf(name));
  return shards.length === 1
    ? { memoryBytes }
    : { memoryBytes, shard: shard.number, leaderId: leaderName(shard, options) };
}

function checkShard({ shards: { length } }: ClusterServiceDeps, shard: number | undefined): void {
  if (shard === undefined || (shard >= 0 && shard < length)) return;
  const remedy =
    length === 1
      ? "this server has only shard 0. Leave out the shard, or start a new server with --raft-shards"
      : `this server has ${length} shards, so use 0 to ${length - 1}`;
  throw invalid("shard", `Invalid shard ${shard}: ${remedy}.`, "VALIDATION_ERROR");
}

/**
 * Throws if a deleted namespace had this name. The new namespace would inherit that namespace's data, which may belong
 * to another tenant. Even a namespace without API keys or queues leaves data behind, such as its audit log and sample
 * error messages.
 */
function checkNothingIsInherited({ guard: { directory } }: ClusterServiceDeps, name: string): void {
  if (!directory.wasDeleted(name)) return;
  throw rejected(
    "ALREADY_EXISTS",
    `The namespace "${name}" was deleted, and a new namespace of that name would inherit its API keys and data. Choose another name, or set "restore" to bring the namespace back for its former owner.`,
    { field: "name" },
  );
}

/**
 * Once this many namespaces have been created, only a server-wide admin may create more. Deleted namespaces still
 * count, because their internal IDs are never reused.
 */
const namespacesWithoutAdminMax = 1000;
const quotaReached = new WeakSet<ClusterServiceDeps>();

function checkQuota(deps: ClusterServiceDeps, name: string): void {
  if (deps.guard.directory.knowsNamespace(name)) return;
  if (!quotaReached.has(deps) && deps.replica.engine.namespaceShards().size <= namespacesWithoutAdminMax) return;
  quotaReached.add(deps);
  throw rejected(
    "QUOTA_EXCEEDED",
    `${namespacesWithoutAdminMax} namespaces have already been created on this server. Only an admin of the default namespace can create more.`,
    { field: "name" },
  );
}

function findNamespace({ guard }: ClusterServiceDeps, name: string) {
  const found = guard.directory.namespaces.get(name);
  if (found === undefined) throw namespaceNotFound(name);
  return found;
}

function namespaceNotFound(name: string): RpcError {
  return rejected("NOT_FOUND", `namespace "${name}" not found`, {
    field: "name",
    restCode: "NOT_FOUND",
    restStatus: 404,
  });
}

/**
 * Reports whether a caller may list all namespaces. This requires a caller in the `default` namespace who is not
 * restricted to certain queues.
 */
export function listsAllNamespaces({ namespace, identity }: Principal): boolean {
  return namespace === defaultNamespace && identity.inScope === undefined;
}

/** Returns the only namespace that the caller may see, or undefined if it may see all of them. */
function onlyNamespace(call: Call): string | undefined {
  const who = principal(call);
  return listsAllNamespaces(who) ? undefined : who.namespace;
}
