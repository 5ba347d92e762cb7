// Reads and changes the single sign-on settings that are stored in the log, and checks who may change which of them.

import { isDeepStrictEqual } from "node:util";
import { create, fromBinary } from "@bufbuild/protobuf";
import * as pb from "@corvo/gen/corvo/v1/auth_pb.js";
import { toMessage } from "@corvo/protocol";
import { rejected } from "@corvo/transport";
import { assertSsoLeavesAdmin } from "../../auth/last-admin.js";
import type { Principal } from "../../auth/principal.js";
import { forbidden } from "../../auth/refusals.js";
import { issuerFault, readGrant, readGroupRolesJson, type SsoSettings, withStored } from "../../config/sso-settings.js";
import { command } from "../../rpc/commands.js";
import type { RpcDeps } from "../../rpc/deps.js";
import type { Handlers } from "../../rpc/service.js";
import { callOf } from "../../util/call-context.js";
import { invalid, principal } from "./auth-checks.js";

const mappingsBytesMax = 65_536;

export const ssoMethods = (deps: RpcDeps): Handlers<typeof pb.AuthService> => ({
  getSsoSettings() {
    const record = deps.replica.engine.ssoSettings();
    const ofFlags = JSON.stringify(deps.options.sso.groupRoles);
    if (record === undefined) return { groupRoleMappingsJson: ofFlags };
    const settings = stored(record.bytes);
    return toMessage(pb.GetSsoSettingsResponseSchema, {
      ...settings,
      groupRoleMappingsJson: settings.groupRoleMappingsJson || ofFlags,
      updatedMs: record.updatedMs,
      logIndex: 0,
    });
  },
  async setSsoSettings(request, context) {
    const call = callOf(context);
    const required = { oidc_issuer_url: request.oidcIssuerUrl, oidc_client_id: request.oidcClientId };
    for (const [field, value] of Object.entries(required))
      if (request.provider === "oidc" && value === "")
        throw rejected("REQUIRED", `${field} is required`, { field, restCode: "AUTH_ERROR" });
    if (Buffer.byteLength(request.groupRoleMappingsJson) > mappingsBytesMax)
      throw invalid(
        "group_role_mappings",
        `The field "group_role_mappings" is longer than the limit of ${mappingsBytesMax} bytes. Map fewer groups.`,
      );
    const fault = request.oidcIssuerUrl === "" ? undefined : issuerFault(request.oidcIssuerUrl);
    if (fault !== undefined) throw invalid("oidc_issuer_url", `oidc_issuer_url: ${fault}`);
    const who = principal(call);
    const roles = readRoles(request.groupRoleMappingsJson);
    if (!who.overAll && Object.keys(roles).length > 0)
      request.groupRoleMappingsJson = JSON.stringify(inOwnNamespace(who, roles, deps.guard.sso.settings.groupRoles));
    const record = deps.replica.engine.ssoSettings();
    const before = record === undefined ? create(pb.SetSsoSettingsRequestSchema) : stored(record.bytes);
    assertMayChange(deps, who, before, request);
    const { directory, sso } = deps.guard;
    assertSsoLeavesAdmin(directory, sso.settings, withStored(deps.options.sso, request), deps.nowMs());
    const store = command(deps, pb.AuthService.method.setSsoSettings);
    if (request.validateOnly) return store(request, context);
    // Skip the write if nothing has changed, because saving the settings signs out all users of single sign-on.
    if (differs(deps.options.sso, before, request)) await store(request, context);
    if (deps.guard.directory.open)
      deps.log.warn("single sign-on has no effect while authentication is off", {
        hint: "create an admin key, or start the server with --admin-password or --oidc-issuer-url",
      });
    return { status: "ok" };
  },
});

/**
 * The single sign-on settings that determine how users are identified. The remaining settings only determine which
 * roles users get.
 */
const identifying = ["provider", "oidcIssuerUrl", "oidcClientId", "oidcGroupClaim", "samlEnabled"] as const;

/** Reports whether a request changes the effective settings. The formatting of its JSON does not matter. */
function differs(flags: SsoSettings, before: pb.SetSsoSettingsRequest, request: pb.SetSsoSettingsRequest): boolean {
  return (
    identifying.some((name) => request[name] !== before[name]) ||
    (before.groupRoleMappingsJson !== "" && request.groupRoleMappingsJson === "") ||
    !isDeepStrictEqual(withStored(flags, before).groupRoles, withStored(flags, request).groupRoles)
  );
}

/**
 * Throws unless the caller may make this change to the single sign-on settings. Only a server-wide admin can change the
 * identity provider, because whoever controls the provider can sign in as any user. Other callers can change which
 * roles a group gets, but only within the limits of their own access.
 */
function assertMayChange(
  { guard, options }: RpcDeps,
  who: Principal,
  before: pb.SetSsoSettingsRequest,
  request: pb.SetSsoSettingsRequest,
): void {
  if (identifying.some((name) => request[name] !== before[name])) {
    if (!who.overAll) throw forbidden("Only an admin of the default namespace can change the identity provider.");
    if (who.identity.credential === "key" && who.identity.expiresAtMs !== 0)
      throw forbidden(
        "A key with an expiry date cannot change the identity provider, because the access that this grants would outlast the key. Use a key that does not expire.",
      );
  }
  const [now, next] = [guard.sso.settings.groupRoles, withStored(options.sso, request).groupRoles];
  const added = grantsOnlyIn(next, now);
  guard.granting.assertMayGrantRoles(who, [...new Set(added.map((grant) => readGrant(grant).role))]);
  for (const grant of added) guard.granting.assertMayGrantToUsers(who, grant);
  if (who.overAll) return;
  for (const grant of grantsOnlyIn(now, next)) {
    const { role, namespace } = readGrant(grant);
    if (role === "admin" || namespace !== who.namespace)
      throw forbidden(`Only an admin of the default namespace can remove the role "${grant}" from a group.`);
  }
  const { defaultRole } = guard.sso.settings;
  if (defaultRole === "") return;
  const usual = readGrant(defaultRole);
  // Stop a namespace's admin from capturing another namespace's users. Giving a group a role replaces the default role
  // of its users. If the default role lets them enqueue jobs in another namespace, their future jobs would move to the
  // caller's namespace. Only a server-wide admin may make such a change.
  if (added.length > 0 && usual.namespace !== who.namespace)
    throw forbidden(
      `Users of other namespaces have the default role "${defaultRole}", so only an admin of the default namespace can give roles to groups.`,
    );
  // Users fall back to the default role when their groups no longer give them any role. Removing a group's last role
  // therefore grants the default role, and the caller must be allowed to grant it.
  const losesAll = (group: string): boolean => rolesOf(now, group).size > 0 && rolesOf(next, group).size === 0;
  if (!Object.keys(now).some(losesAll)) return;
  guard.granting.assertMayGrantRoles(who, [usual.role]);
  guard.granting.assertMayGrantToUsers(who, defaultRole);
}

type GroupRoles = SsoSettings["groupRoles"];

function rolesOf(roles: GroupRoles, group: string): ReadonlySet<string> {
  return new Set(Object.hasOwn(roles, group) ? roles[group] : []);
}

/** Compares two mappings of groups to roles, and returns the roles that a group has in `one` but not in `other`. */
function grantsOnlyIn(one: GroupRoles, other: GroupRoles): string[] {
  return Object.entries(one).flatMap(([group, grants]) => {
    const known = rolesOf(other, group);
    return grants.filter((grant) => !known.has(grant));
  });
}

/**
 * Appends the caller's namespace to each newly granted role that has none, as in `role@namespace`. Without a namespace,
 * the role would apply in whichever namespace each user belongs to.
 */
function inOwnNamespace({ namespace }: Principal, wanted: GroupRoles, now: GroupRoles): GroupRoles {
  return Object.fromEntries(
    Object.entries(wanted).map(([group, grants]) => {
      const known = rolesOf(now, group);
      return [
        group,
        grants.map((grant) => (grant.includes("@") || known.has(grant) ? grant : `${grant}@${namespace}`)),
      ];
    }),
  );
}

function readRoles(json: string): GroupRoles {
  try {
    return json === "" ? {} : readGroupRolesJson(json);
  } catch (cause) {
    throw invalid("group_role_mappings", `group_role_mappings: ${(cause as Error).message}`);
  }
}

const stored = (text: Uint8Array): pb.SetSsoSettingsRequest => fromBinary(pb.SetSsoSettingsRequestSchema, text);
