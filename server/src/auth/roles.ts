// Decides whether a set of built-in and custom roles allows a method.

import { builtInRoles, Caller } from "@corvo/transport";
import { dataAccess, type HttpAccess } from "./http-access.js";

/** A permission of a custom role. */
export interface Grant {
  resource: string;
  actions: readonly string[];
}

/**
 * The permissions of a custom role. All keys and users with the role share one instance, which caches for each method
 * whether the role allows it.
 */
export class CustomRole {
  private readonly known = new WeakMap<HttpAccess, boolean>();
  /** The total number of resources and actions that the role lists. */
  readonly size: number;
  /** The role's settings as text, for comparing two roles. */
  readonly text: string;

  constructor(
    private readonly permissions: readonly Grant[],
    readonly name = "",
    readonly hidesData = false,
  ) {
    this.size = permissions.reduce((sum, { actions }) => sum + 1 + actions.length, 0);
    this.text = JSON.stringify([hidesData, permissions.map(({ resource, actions }) => [resource, actions])]);
  }

  allows(access: HttpAccess): boolean {
    let allowed = this.known.get(access);
    if (allowed !== undefined) return allowed;
    const { resource, action, broaderAction = action } = access;
    allowed = this.permissions.some((one) => grants(one, resource, action) || grants(one, resource, broaderAction));
    this.known.set(access, allowed);
    return allowed;
  }
}

export function isBuiltIn(role: string): boolean {
  return (builtInRoles as readonly string[]).includes(role);
}

/**
 * Reports whether any of the roles named in `roles` allows a method. `custom` holds the permissions of the custom roles
 * in that list.
 */
export function allows(access: HttpAccess, roles: readonly string[], custom: readonly CustomRole[]): boolean {
  // A custom role that is older than the built-in role of the same name keeps that name.
  const builtIn = roles.filter((name) => !custom.some((role) => role.name === name));
  const isGrantedBy = (wanted: HttpAccess, some: readonly CustomRole[]): boolean =>
    builtIn.some((role) => wanted.roles.includes(role)) || some.some((role) => role.allows(wanted));

  // Only a caller with a role that hides data has to be granted `data:read`, and that role cannot grant it.
  const notHiding = custom.filter((role) => !role.hidesData);
  const hidesData = builtIn.includes("on-call") || notHiding.length < custom.length;
  if (access.needsData && hidesData && !isGrantedBy(dataAccess, notHiding)) return false;

  if (access.caller === Caller.anybody || access.caller === Caller.known) return true;
  return (access.parts ?? [access]).some((part) => isGrantedBy(part, custom));
}

/**
 * Reports whether a permission covers an action on a resource. `write` includes every action except `read`, and a `*`
 * at the end of a resource matches any text.
 */
function grants(grant: Grant, resource: string, action: string): boolean {
  const wanted = grant.resource;
  const fits =
    wanted === "*" || wanted === resource || (wanted.endsWith("*") && resource.startsWith(wanted.slice(0, -1)));
  return fits && grant.actions.some((one) => one === "*" || one === action || (one === "write" && action !== "read"));
}
