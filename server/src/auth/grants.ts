// Prevents privilege escalation through the methods that manage keys, roles and single sign-on.

import { scopeWithin } from "@corvo/protocol";
import { rejected } from "@corvo/transport";
import { readGrant } from "../config/sso-settings.js";
import { dataAccess, type HttpAccess, httpAccesses } from "./http-access.js";
import type { Directory } from "./key-directory.js";
import type { Identity, Principal } from "./principal.js";
import { forbidden } from "./refusals.js";
import { allows, CustomRole, isBuiltIn } from "./roles.js";
import type { SingleSignOn } from "./single-sign-on.js";

/** The namespace, queue scope and expiry time that restrict an API key, whichever roles the key has. */
interface Reach {
  namespace: string;
  queueScope: string;
  /** When the key expires, in Unix milliseconds, or 0 if it never does. */
  expiresAtMs: number;
}

/**
 * Ensures that a caller cannot grant more access than it has itself: no additional methods, queues or namespaces, and
 * no later expiry than that of its own key. Every method that gives access to a key or a user goes through this class.
 */
export class Granting {
  constructor(
    private readonly directory: Directory,
    private readonly sso: SingleSignOn,
    private readonly rules: () => readonly HttpAccess[],
  ) {}

  private accesses(): HttpAccess[] {
    return [...this.rules(), ...httpAccesses(), dataAccess];
  }

  /** Throws if one of the roles has permissions that the caller does not have. */
  assertMayGrantRoles({ identity }: Principal, roles: readonly string[]): void {
    if (identity.role === "admin") return;
    // Only an admin may grant the role `admin`, because that role can give access to other namespaces. The check below
    // compares only the allowed methods and would miss this, so the role is checked by name.
    if (roles.includes("admin")) throw forbidden('Only an admin can grant the role "admin".');
    const known = this.directory.roles;
    const missing = roles.find((role) => !isBuiltIn(role) && !known.has(role));
    // An unknown role is rejected, because another caller could later create it with more permissions.
    if (missing !== undefined) throw rejected("NOT_FOUND", `role "${missing}" not found`, { field: "role" });
    const custom = roles.flatMap((role) => known.get(role)?.role ?? []);
    this.assertHasPermissions(identity, (access) => allows(access, roles, custom));
  }

  /** Throws if the key's namespace, queue scope or expiry time would give it more access than the caller has. */
  assertMayGrantReach(who: Principal, key: Reach): void {
    if (!who.overAll && key.namespace !== who.namespace)
      throw forbidden(`You only have access to the namespace ${who.namespace}.`);
    if (!scopeWithin(key.queueScope, who.identity.queueScope))
      throw forbidden(
        "The field `queue_scope` includes queues that your own API key cannot access. List only queues that your key can access.",
      );
    // Normally, a new API key may not outlive its creator's credential. Single sign-on users are exempt, because they
    // can get a new token when their current token expires.
    const expiresAtMs = who.identity.credential === "sso" ? 0 : who.identity.expiresAtMs;
    if (expiresAtMs !== 0 && (key.expiresAtMs === 0 || key.expiresAtMs > expiresAtMs))
      throw forbidden(
        `expires_at must not be later than ${new Date(expiresAtMs).toISOString()}, when your own key expires.`,
      );
  }

  /**
   * Throws unless the caller may set a custom role's permissions to `wanted`. There are three rules:
   * - The caller must have those permissions itself.
   * - The caller may not add permissions if a key or user with that role has wider access than the caller.
   * - The caller may not change a role that other namespaces use, because that would abort the running calls in those
   *   namespaces.
   */
  assertMaySetPermissions(who: Principal, role: string, wanted: CustomRole): void {
    if (who.overAll && who.identity.expiresAtMs === 0) return;
    this.assertHasPermissions(who.identity, (access) => wanted.allows(access));
    const before = this.directory.roles.get(role)?.role ?? new CustomRole([]);
    if (before.text === wanted.text) return;
    const revealsData = before.hidesData && !wanted.hidesData;
    if (revealsData || this.accesses().some((access) => wanted.allows(access) && !before.allows(access)))
      this.assertMayExtendRole(who, role);
    this.assertMayChangeRole(who, role);
  }

  private assertMayExtendRole(who: Principal, role: string): void {
    for (const key of this.keysWith(role)) this.assertMayGrantReach(who, key);
    for (const grant of this.grants()) if (readGrant(grant).role === role) this.assertMayGrantToUsers(who, grant);
  }

  /** Throws if the caller may not change or delete a custom role, because another namespace uses it. */
  assertMayChangeRole(who: Principal, role: string): void {
    if (this.lockedRoles(who).has(role))
      throw forbidden(
        `You cannot change the role "${role}", because other namespaces use it and you only have access to the namespace ${who.namespace}.`,
      );
  }

  /**
   * Returns the roles that are assigned to keys or users in other namespaces, and that the caller therefore may not
   * change or delete.
   */
  lockedRoles(who: Principal): Set<string> {
    const locked = new Set<string>();
    if (who.overAll) return locked;
    for (const { namespace, role, roles } of this.directory.identities()) {
      if (namespace === who.namespace) continue;
      locked.add(role);
      for (const further of roles) locked.add(further);
    }
    for (const { namespace, role } of this.grants().map(readGrant)) if (namespace !== who.namespace) locked.add(role);
    return locked;
  }

  private keysWith(role: string): Identity[] {
    return [...this.directory.identities()].filter((key) => key.role === role || key.roles.includes(role));
  }

  /** Returns every role that the single sign-on settings give to users, in the form `role` or `role@namespace`. */
  private grants(): string[] {
    const { groupRoles, defaultRole } = this.sso.settings;
    return [...Object.values(groupRoles).flat(), defaultRole].filter((grant) => grant !== "");
  }

  /**
   * Throws if `grant`, a role for single sign-on users in the form `role` or `role@namespace`, gives more access than
   * the caller has. A role without `@namespace` applies in every namespace.
   */
  assertMayGrantToUsers(who: Principal, grant: string): void {
    const { namespace } = readGrant(grant);
    if (namespace === undefined && !who.overAll)
      throw forbidden(
        `The role "${grant}" applies to users of all namespaces, but you only have access to the namespace ${who.namespace}.`,
      );
    this.assertMayGrantReach(who, { namespace: namespace ?? who.namespace, queueScope: "", expiresAtMs: 0 });
  }

  /** Throws if `granted` allows a method that the identity itself may not call. */
  private assertHasPermissions(identity: Identity, granted: (access: HttpAccess) => boolean): void {
    const tooMuch = this.accesses().find((access) => granted(access) && !identity.may(access));
    if (tooMuch !== undefined)
      throw forbidden(
        `You cannot grant the permission ${tooMuch.resource}:${tooMuch.action}, because you do not have it yourself.`,
      );
  }
}
