// Derives a user's name, namespaces and roles from a token's claims or a SAML proxy's headers.

import type { VerifiedToken } from "@corvo/identity";
import { type Claims, claimAt, isPointer } from "@corvo/identity/claims";
import { namespacePattern } from "@corvo/protocol";
import { configuredClaims, readGrant, type SsoSettings } from "../config/sso-settings.js";
import { defaultNamespace, Identity } from "./principal.js";

/** A user whom an identity provider or a SAML proxy has authenticated. */
export interface SsoUser {
  /** This ID is unique across all providers. */
  readonly id: string;
  /** The user's name in the server log and the audit log. */
  readonly name: string;
  /** The user's roles by namespace. There is at least one role. */
  readonly roles: Readonly<Record<string, readonly string[]>>;
}

/**
 * Returns the user that a token describes. Roles that the token lists directly take precedence over roles that are
 * mapped from the user's groups. If there are neither, the default role applies. Throws an error with a user-facing
 * message if the token gives no access.
 */
export function userOf({ issuer, subject, claims }: VerifiedToken, settings: SsoSettings): SsoUser {
  // Some identity providers send `email_verified` as a string instead of a boolean.
  const isUnverified = claims.email_verified === false || claims.email_verified === "false";
  const name = [isUnverified ? "" : claims.email, claims.preferred_username, subject]
    .filter((one): one is string => typeof one === "string" && one !== "")[0]
    .slice(0, 255);
  // Only Corvo's own claims and the claims named in the settings are read. A claim with a generic name, such as `role`,
  // may be meant for another application.
  const namespaceClaims = ["corvo_namespace", settings.namespaceClaim].filter((claim) => claim !== "");
  const roleClaims = ["corvo_role", settings.roleClaim].filter((claim) => claim !== "");
  // A malformed claim is rejected instead of ignored. Ignoring it could give the user unintended access, by falling
  // back to the namespace `default` or to the roles of the user's groups.
  for (const claim of namespaceClaims)
    if (!isText(claimAt(claims, claim) ?? defaultNamespace))
      throw new Error(
        `The claim ${claim} in the token for ${name} must be a non-empty string. Fix or remove the claim at your identity provider.`,
      );
  for (const claim of [...roleClaims, "corvo_roles"])
    if (![claimAt(claims, claim) ?? []].flat().every(isText))
      throw new Error(
        `The claim ${claim} in the token for ${name} must be a non-empty string or a list of those. Fix the claim at your identity provider.`,
      );
  const namespace = textsInFirst(claims, namespaceClaims).at(0) ?? defaultNamespace;
  if (!namespacePattern.test(namespace))
    throw new Error(
      `The token for ${name} has an invalid namespace: use 1 to 63 lower-case letters, digits or dashes.`,
    );
  const own = [...textsInFirst(claims, roleClaims), ...textsIn(claims.corvo_roles)];
  if (own.length === 0) assertNoPointer(claims, settings, name);
  const groups = groupsIn(claims, settings.groupClaim);
  const roles = own.length > 0 ? { [namespace]: own } : rolesOfGroups(groups, settings, namespace);
  const user = { id: `${issuer} ${subject}`, name, roles };
  return orDefaultRole(user, namespace, settings, "give a role to one of your groups with --oidc-group-roles");
}

/** Gives the default role to a user who has no role, or throws if there is no default role. */
function orDefaultRole(user: SsoUser, own: string, { defaultRole }: SsoSettings, remedy: string): SsoUser {
  if (Object.values(user.roles).flat().length > 0) return user;
  if (defaultRole === "")
    throw new Error(
      `${user.name} has no role on this server. Ask an admin to ${remedy}, or to set --oidc-default-role.`,
    );
  const { role, namespace = own } = readGrant(defaultRole);
  return { ...user, roles: { [namespace]: [role] } };
}

/** Throws if the token only points to the user's groups or roles, so that the user does not get the default role. */
function assertNoPointer(claims: Claims, settings: SsoSettings, name: string): void {
  const claim = configuredClaims(settings).find((one) => isPointer(claims, one));
  if (claim === undefined) return;
  throw new Error(
    `The token for ${name} only points to its claim ${claim}, as Microsoft Entra ID's tokens do for a user with more than 200 groups. Ask an admin to send only the groups that are assigned to the application, or to use app roles with --oidc-role-claim roles.`,
  );
}

const isText = (value: unknown): value is string => typeof value === "string" && value !== "";

/** Returns the strings in the first of these claims that has any. */
function textsInFirst(claims: Claims, names: readonly string[]): string[] {
  return names.map((name) => textsIn(claimAt(claims, name))).find((texts) => texts.length > 0) ?? [];
}

function textsIn(value: unknown): string[] {
  return [value].flat().filter(isText);
}

/** Returns the groups that a token lists in the claim named `claim`. */
function groupsIn(claims: Claims, claim: string): string[] {
  // An unverified email address gives no roles, because some providers let users enter any address.
  if (claim === "email" && claims.email_verified !== true) return [];
  return textsIn(claimAt(claims, claim));
}

function rolesOfGroups(groups: readonly string[], { groupRoles }: SsoSettings, own: string): Record<string, string[]> {
  // The object has no prototype, because a namespace may be called "constructor".
  const roles: Record<string, string[]> = Object.create(null);
  for (const group of groups.filter((one) => Object.hasOwn(groupRoles, one))) {
    for (const { role, namespace = own } of groupRoles[group].map(readGrant)) (roles[namespace] ??= []).push(role);
  }
  for (const namespace of Object.keys(roles)) roles[namespace] = [...new Set(roles[namespace])];
  return roles;
}

/** Returns the user that a SAML proxy's headers describe, or undefined if there are no such headers. */
export function samlUser(header: (name: string) => string | undefined, settings: SsoSettings): SsoUser | undefined {
  const subject = header("x-corvo-saml-subject")?.trim();
  if (subject === undefined || subject === "") return undefined;
  const listed = [header("x-corvo-saml-role") ?? "", ...(header("x-corvo-saml-roles") ?? "").split(",")];
  const roles = listed.map((one) => one.trim()).filter((one) => one !== "");
  const namespace = header("x-corvo-saml-namespace")?.trim() ?? defaultNamespace;
  if (!namespacePattern.test(namespace))
    throw new Error("Invalid X-Corvo-SAML-Namespace header: use 1 to 63 lower-case letters, digits or dashes.");
  const user = { id: `saml ${subject}`, name: subject.slice(0, 255), roles: { [namespace]: roles } };
  return orDefaultRole(user, namespace, settings, "have the SAML proxy send X-Corvo-SAML-Role");
}

/** The built-in roles, strongest first. A user's strongest role becomes the main role of their identity. */
const strongest = ["admin", "operator", "on-call", "app", "worker", "readonly"];

/**
 * Chooses the namespace whose roles apply to a single sign-on user's call. The first rule that matches decides:
 * - `default`, if the user is an admin there, and therefore an admin of the whole server.
 * - The requested namespace `wanted`, if the user has a role there.
 * - The alphabetically first namespace, other than `default`, in which the user has a role.
 * - `default`. It comes last, so that giving a tenant's user an extra role there does not redirect that user's jobs.
 */
export function namespaceOf({ roles }: SsoUser, wanted: string): string {
  const isOverAll = roles[defaultNamespace]?.includes("admin") === true;
  if (isOverAll) return defaultNamespace;
  if (Object.hasOwn(roles, wanted)) return wanted;
  return (
    Object.keys(roles)
      .filter((one) => one !== defaultNamespace)
      .sort()[0] ?? defaultNamespace
  );
}

/** Returns a user's identity in one of their namespaces. `settings` are the settings that gave the user their roles. */
export function identityIn(namespace: string, person: SsoUser, expiresAtMs: number, settings: object): Identity {
  const identity = new Identity("sso", person.id, settings);
  identity.name = person.name;
  identity.namespace = namespace;
  const roles = [...new Set(person.roles[namespace])];
  identity.role = strongest.find((role) => roles.includes(role)) ?? roles[0];
  identity.roles = roles.filter((role) => role !== identity.role);
  identity.expiresAtMs = expiresAtMs;
  return identity;
}
