// Describes a caller of the codeQ API. The claims in the caller's token determine its namespace and the task types
// ("event types" in codeQ) that it may work on.

import type { VerifiedToken } from "@corvo/identity";
import { namespacePattern } from "@corvo/protocol";
import { type Call, rejected } from "@corvo/transport";
import { defaultNamespace, Identity, Principal, principalOf } from "../auth/principal.js";
import type { CodeqSettings } from "../config/codeq/settings.js";

/** What a worker may do. */
export interface WorkerRights {
  /** The worker ID that is recorded on the tasks that this caller claims. */
  readonly id: string;
  readonly scopes: readonly string[];
  /** The task types ("commands" in codeQ) that the worker may claim and finish. `*` means all types. */
  readonly eventTypes: readonly string[];
}

export const workerScopes = ["claim", "heartbeat", "abandon", "nack", "result", "subscribe"].map(
  (name) => `codeq:${name}`,
);

/** A caller of the codeQ API. It can access only its own tenant, even if it is an admin in Corvo's own API. */
export class CodeqCaller extends Principal {
  constructor(
    { identity, namespace, session }: Pick<Principal, "identity" | "namespace" | "session">,
    readonly rights: WorkerRights,
    /**
     * This is true if the caller has a Corvo credential, which can be revoked at any time, and false for a codeQ token.
     */
    readonly isOfCorvo = false,
  ) {
    super(identity, namespace, session);
  }

  override get credentialKind(): string {
    return this.isOfCorvo ? super.credentialKind : "codeq_token";
  }

  /**
   * Corvo's rate limits apply only to callers with a Corvo credential. Callers with a codeQ token are limited by the
   * codeQ settings instead.
   */
  override get hasRateLimit(): boolean {
    return this.isOfCorvo;
  }

  override get isRevocable(): boolean {
    return this.isOfCorvo;
  }

  override get seesAll(): boolean {
    return false;
  }

  /** Returns a caller that loses access only if this caller's namespace is deleted. */
  withoutExpiry(): CodeqCaller {
    const identity = new Identity("key", this.identity.keyHash);
    identity.namespace = this.namespace;
    return new CodeqCaller({ identity, namespace: this.namespace }, this.rights);
  }

  /** The caller's tenant, which is empty for the default namespace. */
  get tenant(): string {
    return this.namespace === defaultNamespace ? "" : this.namespace;
  }
}

/** Returns the caller of a codeQ method. Throws if the call was not authenticated as a codeQ caller. */
export function codeqCaller(call: Call): CodeqCaller {
  const who = principalOf(call);
  if (!(who instanceof CodeqCaller)) throw rejected("UNAUTHENTICATED", "missing worker claims");
  return who;
}

const tenantClaims = ["tid", "tenantId", "tenant_id", "organizationId", "organization_id"];
const tenantPattern = /^[a-z][a-z0-9-]{1,62}$/;

/**
 * Returns the namespace that a token belongs to. Throws if its claims contradict each other or name an invalid tenant.
 */
export function namespaceOfToken({ claims, subject }: VerifiedToken, tenancy: CodeqSettings["tenancy"]): string {
  if (tenancy === "off") return defaultNamespace;
  const given = tenantClaims.filter((name) => claims[name] !== undefined && claims[name] !== null);
  if (given.length === 0 && tenancy === "claims") return defaultNamespace;
  const named = given.length === 0 ? [subject] : given.map((name) => claims[name]);
  const tenants = new Set(named.map((value) => (typeof value === "string" ? value.trim() : "")));
  const [tenant] = tenants;
  if (tenants.size !== 1 || !tenantPattern.test(tenant) || !namespacePattern.test(tenant))
    throw rejected("FORBIDDEN", "invalid tenant claims");
  return tenant;
}

/** Returns the task types that a codeQ worker may claim, as listed in its token's `eventTypes` claim. */
export function eventTypesOf({ claims }: VerifiedToken): string[] {
  const { eventTypes } = claims;
  return Array.isArray(eventTypes)
    ? eventTypes.filter((one): one is string => typeof one === "string" && one !== "")
    : [];
}
