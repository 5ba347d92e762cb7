import { scopeWithin } from "@corvo/protocol";
import type { Access } from "@corvo/transport";
import { refused } from "@corvo/transport";
import type { Directory } from "./directory.js";
import type { Identity, Principal } from "./principal.js";
import { forbidden } from "./refusals.js";
import { allows, type Grant, grants, isBuiltIn } from "./roles.js";
import { readGrant } from "./sso/settings.js";
import type { SingleSignOn } from "./sso/single-sign-on.js";

/** What a key may access, apart from the permissions of its roles. */
interface Reach {
  namespace: string;
  queueScope: string;
  /** Unix milliseconds; 0: never. */
  expiresAtMs: number;
}

/**
 * Checks that callers grant only what they have: no other methods, queues or namespaces, and no longer time. Every
 * method that gives rights to a key uses it.
 */
export class Granting {
  constructor(
    private readonly directory: Directory,
    private readonly sso: SingleSignOn,
    private readonly accesses: () => readonly Access[],
  ) {}

  /** Throws if one of the roles has permissions that the caller does not have. */
  roles({ identity }: Principal, roles: readonly string[]): void {
    if (identity.role === "admin") return;
    // An admin may also choose namespaces, which is not visible in the list of methods.
    if (roles.includes("admin")) throw forbidden('only an admin may grant the role "admin"');
    const custom = this.directory.roles().filter(({ request }) => roles.includes(request.name));
    const missing = roles.find((role) => !isBuiltIn(role) && !custom.some(({ request }) => request.name === role));
    // The role could get permissions later, from another caller.
    if (missing !== undefined) throw refused("NOT_FOUND", `role "${missing}" not found`, { field: "role" });
    const permissions = custom.flatMap(({ request }) => request.permissions);
    this.methods(identity, (access) => roles.some((role) => allows(access, role, permissions)));
  }

  /** Throws if a key has more access than the caller. */
  reach(who: Principal, key: Reach): void {
    if (!who.overAll && key.namespace !== who.namespace)
      throw forbidden(`only the namespace ${who.namespace} is yours`);
    if (!scopeWithin(key.queueScope, who.identity.queueScope)) throw forbidden("queue_scope is wider than your own");
    // People stay after their token has ended.
    const expiresAtMs = who.identity.credential === "sso" ? 0 : who.identity.expiresAtMs;
    if (expiresAtMs !== 0 && (key.expiresAtMs === 0 || key.expiresAtMs > expiresAtMs))
      throw forbidden(`expires_at must not be later than that of your own key, ${new Date(expiresAtMs).toISOString()}`);
  }

  /**
   * Throws if a custom role would have permissions that the caller does not have, or would extend the rights of keys
   * or people with more access than the caller, or would take rights from those of other namespaces.
   */
  permissions(who: Principal, role: string, permissions: readonly Grant[]): void {
    const allowed = (list: readonly Grant[], access: Access): boolean =>
      list.some((one) => grants(one, access.resource, access.action));
    this.methods(who.identity, (access) => allowed(permissions, access));
    const before = this.directory.roles().find(({ request }) => request.name === role)?.request.permissions ?? [];
    if (this.accesses().some((access) => allowed(before, access) && !allowed(permissions, access)))
      this.withdraw(who, role);
    if (!this.accesses().some((access) => allowed(permissions, access) && !allowed(before, access))) return;
    for (const key of this.keysWith(role)) this.reach(who, key);
    for (const grant of this.grantsOf(role)) this.people(who, grant);
  }

  /** Throws if a custom role that is deleted or loses permissions is used in a namespace that is not the caller's. */
  withdraw(who: Principal, role: string): void {
    if (who.overAll) return;
    const users = [...this.keysWith(role), ...this.grantsOf(role).map(readGrant)];
    if (users.some(({ namespace }) => namespace !== who.namespace))
      throw forbidden(`other namespaces use the role "${role}"; only the namespace ${who.namespace} is yours`);
  }

  private keysWith(role: string): Identity[] {
    return [...this.directory.identities()].filter((key) => key.role === role || key.roles.includes(role));
  }

  /** How the settings of single sign-on give people this role. */
  private grantsOf(role: string): string[] {
    const { groupRoles, defaultRole } = this.sso.settings;
    const all = [...Object.values(groupRoles).flat(), defaultRole];
    return all.filter((grant) => grant !== "" && readGrant(grant).role === role);
  }

  /** Throws if people with a role of single sign-on have more access than the caller. Without `@`, it applies in any namespace. */
  people(who: Principal, grant: string): void {
    const { namespace } = readGrant(grant);
    if (namespace === undefined && !who.overAll)
      throw forbidden(
        `people of all namespaces have the role "${grant}"; only the namespace ${who.namespace} is yours`,
      );
    this.reach(who, { namespace: namespace ?? who.namespace, queueScope: "", expiresAtMs: 0 });
  }

  private methods(identity: Identity, granted: (access: Access) => boolean): void {
    const tooMuch = this.accesses().find((access) => granted(access) && !identity.may(access));
    if (tooMuch !== undefined) throw forbidden(`you may not grant ${tooMuch.resource}:${tooMuch.action}`);
  }
}
