// Assembles `AuthService` from the modules for API keys, roles, sessions and single sign-on, and implements `WhoAmI`.

import type { AuthService } from "@corvo/gen/corvo/v1/auth_pb.js";
import { methodPath, restBindings, restExtensions } from "@corvo/transport";
import { dataAccess, type HttpAccess } from "../../auth/http-access.js";
import { denied, neededBy } from "../../auth/permissions.js";
import type { RpcDeps } from "../../rpc/deps.js";
import type { Handlers } from "../../rpc/service.js";
import { callOf } from "../../util/call-context.js";
import { timestamp } from "../../util/messages.js";
import { apiKeyMethods } from "./api-keys.js";
import { listAuditLogs } from "./audit-logs.js";
import { principal } from "./auth-checks.js";
import { providerMethods } from "./provider-sign-in.js";
import { roleMethods } from "./roles.js";
import { sessionMethods } from "./sessions.js";
import { ssoMethods } from "./sso-settings.js";

export const authService = (deps: RpcDeps): Handlers<typeof AuthService> => ({
  ...apiKeyMethods(deps),
  ...roleMethods(deps),
  ...ssoMethods(deps),
  ...sessionMethods(deps),
  ...providerMethods(deps),
  getAuthStatus: () => ({
    adminPasswordSet: deps.guard.directory.passwordSet,
    open: deps.guard.directory.open,
  }),
  whoAmI(_request, context) {
    const call = callOf(context);
    const who = principal(call);
    const { identity } = who;
    const verdict = (access: HttpAccess) => {
      const { resource, action } = neededBy(identity, access);
      return { permission: `${resource}:${action}`, allowed: denied(who, access) === undefined };
    };
    const methods = deps.guard.accesses().map((access) => ({
      method: methodPath(access.method),
      rest: restBindings(access.method, restExtensions)
        .map((one) => `${one.verb} ${one.template}`)
        .join(", "),
      ...verdict(access),
    }));
    return {
      principal: who.name === "" ? "anonymous" : who.name,
      credential: identity.credential,
      role: identity.role,
      roles: [...identity.roles],
      namespace: who.namespace,
      queueScope: identity.queueScope,
      expiresAt: timestamp(identity.expiresAtMs),
      open: deps.guard.directory.open,
      protectedMode: deps.guard.directory.open && !deps.options.insecureOpen,
      serverAdmin: who.overAll,
      callerId: identity.callerId,
      capabilities: [...methods, verdict(dataAccess)],
    };
  },
  listAuditLogs: (request, context) => listAuditLogs(deps, callOf(context), request),
});
