import { issuerFault, readGrant, readGroupRoles, type SsoSettings } from "../auth/sso/settings.js";
import { splitList } from "./cluster-options.js";
import type { ServerFlag } from "./flag.js";

/** Single sign-on. */
export const ssoFlags: readonly ServerFlag[] = [
  {
    name: "oidc-issuer-url",
    kind: "text",
    default: "",
    description:
      "issuer of the OpenID provider for single sign-on, for example https://id.example.com/realms/main; turns on authentication",
  },
  { name: "oidc-client-id", kind: "text", default: "", description: "client ID of this server at the provider" },
  {
    name: "oidc-client-secret",
    kind: "text",
    default: "",
    description: "secret of --oidc-client-id, if it has one. CORVO_OIDC_CLIENT_SECRET is safer than the command line",
  },
  {
    name: "oidc-cli-client-id",
    kind: "text",
    default: "",
    description: "client ID for corvo login --sso; default: --oidc-client-id",
  },
  {
    name: "oidc-audiences",
    kind: "text",
    default: "",
    description: "audiences of tokens that are accepted in addition to both client IDs, separated by commas",
  },
  {
    name: "oidc-scopes",
    kind: "text",
    default: "openid profile email",
    description: "scopes that people are asked for, separated by spaces; some providers need groups",
  },
  {
    name: "oidc-group-claim",
    kind: "text",
    default: "groups",
    description: "claim that contains the groups of a person, or its path, for example realm_access.roles",
  },
  {
    name: "oidc-group-roles",
    kind: "text",
    default: "",
    description:
      'roles of groups, for example admins=admin,mail=operator@acme, where acme is a namespace; or as JSON: {"admins":"admin"}',
  },
  {
    name: "oidc-role-claim",
    kind: "text",
    default: "",
    description:
      "claim that names a person's role if the token has no corvo_role, for example role; it overrides the roles of groups",
  },
  {
    name: "oidc-namespace-claim",
    kind: "text",
    default: "",
    description: "claim that names a person's namespace if the token has no corvo_namespace, for example namespace",
  },
  {
    name: "oidc-default-role",
    kind: "text",
    default: "readonly",
    description: "role of people without another role; none: they have no access",
  },
  {
    name: "oidc-session",
    kind: "duration",
    default: "8h",
    min: 60_000,
    max: 12 * 3_600_000,
    description: "how long a sign-in on the dashboard lasts; then the provider is asked again",
  },
  {
    name: "saml-header-auth",
    kind: "bool",
    default: "false",
    description: "accept the X-Corvo-SAML headers of --trusted-proxies; turns on authentication",
  },
];

/** Settings that do not fit together, with the reason. */
export function wrongSso(values: Readonly<Record<string, string>>): [flag: string, why: string][] {
  const wrong: [string, string][] = [];
  const check = (flag: string, read: () => unknown): void => {
    try {
      read();
    } catch (cause) {
      wrong.push([flag, (cause as Error).message]);
    }
  };
  const issuer = values["oidc-issuer-url"];
  const fault = issuer && issuerFault(issuer);
  if (fault) wrong.push(["oidc-issuer-url", fault]);
  if (issuer && !values["oidc-client-id"])
    wrong.push(["oidc-client-id", "is needed, because --oidc-issuer-url is given"]);
  if (!issuer && values["oidc-client-id"])
    wrong.push(["oidc-issuer-url", "is needed, because --oidc-client-id is given"]);
  check("oidc-group-roles", () => readGroupRoles(values["oidc-group-roles"]));
  check("oidc-default-role", () => readGrant(values["oidc-default-role"]));
  if (!values["oidc-scopes"].split(" ").includes("openid")) wrong.push(["oidc-scopes", "must contain openid"]);
  if (values["saml-header-auth"] === "true" && values["trusted-proxies"].trim() === "")
    wrong.push(["saml-header-auth", "needs --trusted-proxies, the addresses of the SAML proxy"]);
  return wrong;
}

export function resolveSso(values: Readonly<Record<string, string>>): SsoSettings {
  return {
    issuer: values["oidc-issuer-url"],
    clientId: values["oidc-client-id"],
    clientSecret: values["oidc-client-secret"],
    cliClientId: values["oidc-cli-client-id"] || values["oidc-client-id"],
    audiences: splitList(values["oidc-audiences"]),
    scopes: values["oidc-scopes"],
    groupClaim: values["oidc-group-claim"],
    roleClaim: values["oidc-role-claim"],
    namespaceClaim: values["oidc-namespace-claim"],
    groupRoles: readGroupRoles(values["oidc-group-roles"]),
    defaultRole: values["oidc-default-role"] === "none" ? "" : values["oidc-default-role"],
    sessionMs: Number(values["oidc-session"]),
    samlHeaders: values["saml-header-auth"] === "true",
  };
}
