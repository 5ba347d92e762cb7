// Manages custom roles, and assigns them to API keys.

import * as pb from "@corvo/gen/corvo/v1/auth_pb.js";
import { rejected } from "@corvo/transport";
import type { Directory } from "../../auth/key-directory.js";
import { denied } from "../../auth/permissions.js";
import type { Principal } from "../../auth/principal.js";
import { forbidden } from "../../auth/refusals.js";
import { CustomRole, isBuiltIn } from "../../auth/roles.js";
import { commands } from "../../rpc/commands.js";
import type { RpcDeps } from "../../rpc/deps.js";
import type { Handlers } from "../../rpc/service.js";
import { callOf } from "../../util/call-context.js";
import { timestamp } from "../../util/messages.js";
import { reachable } from "./api-keys.js";
import { invalid, principal } from "./auth-checks.js";

/**
 * These constants limit the number of custom roles and their combined size, because `ListRoles` returns all roles in
 * one response.
 */
const rolesMax = 1000;
const sizeOfAllMax = 20_000;
const rolesOfKeyMax = 32;

export const roleMethods = (deps: RpcDeps): Handlers<typeof pb.AuthService> => {
  const changes = commands(deps, pb.AuthService);
  /** A custom role can be older than the built-in role of the same name. */
  const isOlderRole = (name: string): boolean => deps.guard.directory.roles.has(name);
  return {
    listRoles(_request, context) {
      const locked = lockedRoles(deps, principal(callOf(context)));
      const roles = [...deps.guard.directory.roles.values()]
        .sort((a, b) => (a.request.name < b.request.name ? -1 : 1))
        .map(({ request, createdMs, updatedMs }) => ({
          name: request.name,
          permissions: request.permissions,
          hideData: request.hideData,
          createdAt: timestamp(createdMs),
          updatedAt: timestamp(updatedMs),
          locked: locked.has(request.name),
        }));
      return { roles };
    },
    setRole(request, context) {
      const call = callOf(context);
      if (isBuiltIn(request.name) && !isOlderRole(request.name))
        throw invalid("name", `"${request.name}" is a built-in role and cannot be changed. Choose another name.`);
      // A client that does not know this field must not reveal data by editing a role.
      request.hideData ??= deps.guard.directory.roles.get(request.name)?.request.hideData;
      const role = new CustomRole(request.permissions, request.name, request.hideData);
      checkQuota(deps.guard.directory, request.name, role);
      deps.guard.granting.assertMaySetPermissions(principal(call), request.name, role);
      return changes.setRole(request, context);
    },
    deleteRole(request, context) {
      const call = callOf(context);
      if (isBuiltIn(request.name)) {
        if (!isOlderRole(request.name))
          throw invalid("name", `"${request.name}" is a built-in role and cannot be deleted.`);
        if (!principal(call).overAll)
          throw forbidden(`Deleting "${request.name}" gives its keys the built-in role of that name. Ask an admin.`);
      }
      deps.guard.granting.assertMayChangeRole(principal(call), request.name);
      return changes.deleteRole(request, context);
    },
    listKeyRoles: ({ keyHash }, context) => ({
      keyHash,
      roles: reachable(deps.guard, principal(callOf(context)), keyHash)
        ? [...(deps.guard.directory.identityOf(keyHash)?.roles ?? [])]
        : [],
    }),
    assignRole(request, context) {
      const call = callOf(context);
      const who = principal(call);
      if (!reachable(deps.guard, who, request.keyHash))
        throw rejected("NOT_FOUND", "api key not found", { field: "key_hash" });
      deps.guard.granting.assertMayGrantRoles(who, [request.role]);
      const key = deps.guard.directory.identityOf(request.keyHash);
      if (key !== undefined) deps.guard.granting.assertMayGrantReach(who, key);
      if (key !== undefined && key.roles.length >= rolesOfKeyMax && !key.roles.includes(request.role))
        throw rejected(
          "QUOTA_EXCEEDED",
          `The key has reached the limit of ${rolesOfKeyMax} roles. Remove a role first.`,
          {
            field: "role",
          },
        );
      return changes.assignRole(request, context);
    },
    unassignRole(request, context) {
      const call = callOf(context);
      const isReachable = reachable(deps.guard, principal(call), request.keyHash);
      // If the API key belongs to another namespace, respond as if it did not exist, so that the caller learns nothing
      // about it.
      return isReachable || request.validateOnly ? changes.unassignRole(request, context) : { status: "deleted" };
    },
  };
};

/**
 * Returns the roles that the caller cannot change or delete because other namespaces use them. The set is empty for
 * callers who have no permission to edit roles, so that they learn nothing about other namespaces.
 */
function lockedRoles({ guard }: RpcDeps, who: Principal): ReadonlySet<string> {
  const { setRole, deleteRole } = pb.AuthService.method;
  const changesRoles = guard
    .accesses()
    .some((access) => (access.method === setRole || access.method === deleteRole) && denied(who, access) === undefined);
  return changesRoles ? guard.granting.lockedRoles(who) : new Set();
}

/** Throws if a role would exceed the server's limits. Making a role smaller is always allowed. */
function checkQuota({ roles }: Directory, name: string, wanted: CustomRole): void {
  if (!roles.has(name) && roles.size >= rolesMax)
    throw rejected(
      "QUOTA_EXCEEDED",
      `The server has reached the limit of ${rolesMax} roles. Delete some roles first.`,
      {
        field: "name",
      },
    );
  const more = wanted.size - (roles.get(name)?.role.size ?? 0);
  if (more > 0 && [...roles.values()].reduce((sum, { role }) => sum + role.size, more) > sizeOfAllMax)
    throw rejected(
      "QUOTA_EXCEEDED",
      `The server's custom roles can list at most ${sizeOfAllMax} resources and actions in total. Simplify or delete some roles.`,
      {
        field: "permissions",
      },
    );
}
