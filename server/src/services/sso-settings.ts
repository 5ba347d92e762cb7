import { create, fromBinary } from "@bufbuild/protobuf";
import type { ServiceImpl } from "@connectrpc/connect";
import { EntityKind, Settings } from "@corvo/engine";
import * as pb from "@corvo/gen/corvo/v1/auth_pb.js";
import { Verb } from "@corvo/protocol";
import type { Principal } from "../auth/principal.js";
import { forbidden } from "../auth/refusals.js";
import { issuerFault, readGrant, readGroupRolesJson } from "../auth/sso/settings.js";
import type { Group } from "../group.js";
import { callOf } from "../rpc/call-context.js";
import { timestamp } from "../rpc/messages.js";
import { dryRun, submit } from "../rpc/submit.js";
import { checkText, invalid, principal } from "./auth-checks.js";

type SsoMethods = Pick<ServiceImpl<typeof pb.AuthService>, "getSsoSettings" | "setSsoSettings">;

export const ssoMethods = (group: Group): SsoMethods => ({
  getSsoSettings() {
    const record = group.replica.engine.entity(EntityKind.setting, Settings.sso);
    if (record === undefined) return { groupRoleMappingsJson: "{}" };
    const { provider, oidcIssuerUrl, oidcClientId, samlEnabled, oidcGroupClaim, groupRoleMappingsJson } = stored(
      record.text,
    );
    return {
      provider,
      oidcIssuerUrl,
      oidcClientId,
      samlEnabled,
      oidcGroupClaim,
      groupRoleMappingsJson: groupRoleMappingsJson || "{}",
      updatedAt: timestamp(record.nums[0]),
    };
  },
  async setSsoSettings(request, context) {
    const call = callOf(context);
    if (!["", "oidc", "saml"].includes(request.provider))
      throw invalid("provider", `provider must be oidc or saml, not "${request.provider.slice(0, 64)}"`);
    if (request.provider === "oidc") {
      checkText("oidc_issuer_url", request.oidcIssuerUrl, 2048);
      checkText("oidc_client_id", request.oidcClientId, 255);
    }
    checkText("oidc_issuer_url", request.oidcIssuerUrl, 2048, false);
    checkText("oidc_client_id", request.oidcClientId, 255, false);
    checkText("oidc_group_claim", request.oidcGroupClaim, 255, false);
    checkText("group_role_mappings", request.groupRoleMappingsJson, 65_536, false);
    const fault = request.oidcIssuerUrl === "" ? undefined : issuerFault(request.oidcIssuerUrl);
    if (fault !== undefined) throw invalid("oidc_issuer_url", `oidc_issuer_url: ${fault}`);
    mayChange(group, principal(call), request);
    if (request.validateOnly)
      return dryRun(group, call, Verb.SET_SSO_SETTINGS, pb.SetSsoSettingsRequestSchema, request);
    await submit(group, call, Verb.SET_SSO_SETTINGS, pb.SetSsoSettingsRequestSchema, request);
    return { status: "ok" };
  },
});

/** The provider decides who callers are, so only an admin of everything may change it. Others may grant what they have. */
function mayChange({ guard, replica }: Group, who: Principal, request: pb.SetSsoSettingsRequest): void {
  const record = replica.engine.entity(EntityKind.setting, Settings.sso);
  const before = record === undefined ? create(pb.SetSsoSettingsRequestSchema) : stored(record.text);
  const identifying = ["provider", "oidcIssuerUrl", "oidcClientId", "oidcGroupClaim", "samlEnabled"] as const;
  if (!who.overAll && identifying.some((name) => request[name] !== before[name]))
    throw forbidden("only an admin of the namespace default may change the identity provider");
  const grants = readRoles(request.groupRoleMappingsJson).map(readGrant);
  guard.granting.roles(
    who,
    grants.map(({ role }) => role),
  );
  for (const { namespace = who.namespace } of grants)
    guard.granting.reach(who, { namespace, queueScope: "", expiresAtMs: 0 });
}

function readRoles(json: string): string[] {
  try {
    return json === "" ? [] : Object.values(readGroupRolesJson(json)).flat();
  } catch (cause) {
    throw invalid("group_role_mappings", `group_role_mappings: ${(cause as Error).message}`);
  }
}

const stored = (text: Uint8Array): pb.SetSsoSettingsRequest => fromBinary(pb.SetSsoSettingsRequestSchema, text);
