// Checks a caller's roles, namespace and queue scope against a method's access rule.

import { OutputService } from "@corvo/gen/corvo/v1/output_pb.js";
import { StepService } from "@corvo/gen/corvo/v1/step_pb.js";
import { type RpcError, Scope } from "@corvo/transport";
import { dataAccess, type HttpAccess } from "./http-access.js";
import { defaultNamespace, type Identity, type Principal } from "./principal.js";
import { forbidden } from "./refusals.js";

const tokenMethods = new Set<unknown>([OutputService.method.readOutput, StepService.method.signalJob]);

/**
 * Returns an error if a caller may not use a method at all, whatever the request contains. Otherwise it returns
 * undefined.
 */
export function denied(principal: Principal, access: HttpAccess): RpcError | undefined {
  const { identity } = principal;
  if (principal.token !== undefined && !("method" in access && tokenMethods.has(access.method)))
    return forbidden(
      "A job token can only read its job's output and send signals to it. Use an API key for this request.",
    );
  if (!identity.may(access)) return lacksPermission(neededBy(identity, access));
  const scoped = identity.inScope !== undefined;
  switch (access.scope) {
    case Scope.cluster:
      return deniedCluster(principal, access);
    case Scope.wholeNamespace:
      return scoped
        ? forbidden("A key with a queue scope cannot make this request. Use a key without a queue scope.")
        : undefined;
    case Scope.namespace:
      return scoped && access.action !== "read" && access.resource !== "auth"
        ? forbidden("A key with a queue scope cannot make this request. Use a key without a queue scope.")
        : undefined;
    default:
      return undefined;
  }
}

/** Returns the permission to name to a caller: `data:read` if the rule needs it and the caller lacks it, or else its own. */
export function neededBy(identity: Identity, access: HttpAccess): HttpAccess {
  return access.needsData && !identity.readsData ? alongWith(dataAccess, access) : access;
}

/** Returns a permission with only those of its roles that also have another one, so that an error suggests no role in vain. */
export function alongWith(needed: HttpAccess, other: HttpAccess | undefined): HttpAccess {
  return { ...needed, roles: needed.roles.filter((role) => other?.roles.includes(role) ?? true) };
}

/**
 * Returns the error for a caller whose roles do not allow a call. The message must start with "insufficient role
 * permissions", because Corvo 0.3 clients expect those words.
 */
export function lacksPermission({ resource, action, roles }: HttpAccess): RpcError {
  const builtIn = `the built-in role${roles.length > 1 ? "s" : ""} ${roles.join(", ")}`;
  return forbidden(
    `insufficient role permissions: ${resource}:${action} is needed; use ${roles.length > 1 ? "one of " : ""}${builtIn}, or add it to a custom role`,
  );
}

function deniedCluster(principal: Principal, access: HttpAccess): RpcError | undefined {
  const { identity, prefix, overAll } = principal;
  if (overAll) return undefined;
  if (identity.inScope !== undefined)
    return forbidden("A key with a queue scope cannot make this request. Use a key without a queue scope.");
  if (prefix !== "" || identity.namespace !== defaultNamespace)
    return forbidden("This request affects the whole server, so it needs a key from the default namespace.");
  // Some server-wide requests, such as backups and profiles, expose data from all namespaces. They need an admin of the
  // whole server, even if a custom role grants the permission. We recognize them by the fact that the built-in
  // `operator` role may not make them.
  return access.roles.includes("operator")
    ? undefined
    : forbidden("This request affects the whole server, so it needs an admin of the default namespace.");
}
