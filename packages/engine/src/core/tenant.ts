// Tenants and namespaces. Every command and query runs for a tenant, which determines what it can see. Namespaces are
// numbered on first use, and rows refer to them by number.

import {
  commandFlags,
  isServerChainId,
  namespaceIn,
  type Refusal,
  rangeIs,
  readQueueScope,
  refuse,
} from "@corvo/protocol";
import type { State } from "./state.js";
import { defineTable } from "./table.js";
import { noNamespace, wholeServer } from "./tables/entities.js";
import type { EventQueue } from "./tables/events.js";
import type { Queue } from "./tables/queues.js";

/** Every namespace other than `default` that was ever used, by name. The numbers have no gaps, so every shard keeps all. */
export const namespaceNumbers = defineTable({
  kind: 51,
  owner: "server",
  integers: ["number", "shard"],
  shard: () => undefined,
});
export const defaultNamespace = "default";
const encoder = new TextEncoder();

/** The caller on whose behalf a command or query runs. */
export interface Tenant {
  /** The namespace's number. It is 0 for `default`, and `unknownNamespace` for a namespace that was never used. */
  readonly namespace: number;
  /** Whether the tenant can access all namespaces, as server admins and the server itself can. */
  readonly allNamespaces: boolean;
  /** An admin of `default` who cannot reach the other namespaces. See `placement.ts`. */
  readonly isConfinedAdmin: boolean;
  /**
   * Tests whether a queue name, without its prefix, is in the API key's queue scope. It is undefined if there is no
   * scope.
   */
  readonly inScope: ((queue: string) => boolean) | undefined;
  /** The queue scope as text, or an empty string if there is none. */
  readonly queueScope: string;
  /** The namespace's name, if its number is `unknownNamespace`. */
  readonly newName?: string;
}

export const unknownNamespace = -1;
/** At most this many namespaces besides `default` can ever be created, including deleted ones. */
const namespacesMax = 65_534;
const namespaceBytesMax = 63;

/** The tenant of the server itself, and of callers who can access everything. */
export const serverTenant: Tenant = {
  namespace: 0,
  allNamespaces: true,
  isConfinedAdmin: false,
  inScope: undefined,
  queueScope: "",
};

const confinedAdmin: Tenant = { ...serverTenant, allNamespaces: false, isConfinedAdmin: true };

const tenants: Tenant[] = [];

/** Returns the tenant that may use all queues of a namespace. */
export function tenantOf(namespace: number): Tenant {
  return (tenants[namespace + 1] ??= {
    namespace,
    allNamespaces: false,
    isConfinedAdmin: false,
    inScope: undefined,
    queueScope: "",
  });
}

/** Returns a caller's tenant, given the flags and the queue scope of its command. */
export function tenantOfCaller(flags: number, namespace: number, queueScope = ""): Tenant {
  if ((flags & commandFlags.allNamespaces) !== 0) return serverTenant;
  if ((flags & commandFlags.confinedAdmin) !== 0) return confinedAdmin;
  return queueScope === "" ? tenantOf(namespace) : scopedTenant(namespace, queueScope);
}

/** Returns the tenant of a query or a dry run, which must not give a new namespace a number. */
export function tenantNamed(s: State, flags: number, namespace: string, queueScope?: string): Tenant {
  const number =
    namespace === "" ? 0 : findNamespace(s, nameBytes, 0, encoder.encodeInto(namespace, nameBytes).written);
  const tenant = tenantOfCaller(flags, number, queueScope);
  return tenant.namespace !== unknownNamespace ? tenant : { ...tenant, newName: namespace };
}
/** A name that is truncated to fit this buffer is still too long to match a namespace. */
const nameBytes = new Uint8Array(2 * namespaceBytesMax);

function scopedTenant(namespace: number, queueScope: string): Tenant {
  const key = `${namespace} ${queueScope}`;
  let tenant = scoped.get(key);
  if (tenant === undefined) {
    if (scoped.size >= scopedMax) scoped.clear();
    tenant = {
      namespace,
      allNamespaces: false,
      isConfinedAdmin: false,
      inScope: readQueueScope(queueScope),
      queueScope,
    };
    scoped.set(key, tenant);
  }
  return tenant;
}
/** Caches the tenants of keys with a queue scope, because parsing a scope takes longer than most commands. */
const scoped = new Map<string, Tenant>();
const scopedMax = 1000;

/** Returns the owner of a new budget, webhook or policy: the tenant's namespace, or `wholeServer` if an admin asks for that. */
export function requestedOwner(tenant: Tenant, allNamespaces: boolean): number | Refusal {
  if (!allNamespaces) return tenant.namespace;
  if (isServerAdmin(tenant)) return wholeServer;
  const message = `Only an admin of the "default" namespace can use "all_namespaces", and only without selecting another namespace. Omit the field to cover one namespace.`;
  return refuse("FORBIDDEN", message, { field: "all_namespaces" });
}

function isServerAdmin({ allNamespaces, isConfinedAdmin }: Tenant): boolean {
  return allNamespaces || isConfinedAdmin;
}

/** Reports whether the server's admin names a queue outside `default`, such as `acme::mail`. */
export function namesOtherNamespace(tenant: Tenant, queue: string): boolean {
  return isServerAdmin(tenant) && isOther(namespaceIn(queue));
}

/** Returns the name of the tenant's namespace, or an empty string if the tenant can access all namespaces. */
export function tenantName({ namespaceNames }: State, { allNamespaces, namespace, newName }: Tenant): string {
  return allNamespaces ? "" : (newName ?? namespaceNames[namespace]);
}

/** Returns the name of an owner's namespace, or an empty string for `wholeServer`. */
export function ownerName({ namespaceNames }: State, owner: number): string {
  return owner === wholeServer ? "" : namespaceNames[owner];
}

/** Returns the number of a namespace, or `unknownNamespace` if it was never used. An empty name means `default`. */
export function findNamespace(s: State, buf: Uint8Array, start = 0, end = buf.length): number {
  if (end === start || rangeIs(buf, start, end, defaultNamespace)) return 0;
  return namespaceNumbers.find(s, noNamespace, buf.subarray(start, end))?.number ?? unknownNamespace;
}

/** Returns the number of a namespace, and assigns one if needed. Returns `unknownNamespace` if there are too many. */
export function getOrCreateNamespace(s: State, buf: Uint8Array, start = 0, end = buf.length, shard?: number): number {
  if (end < start) return unknownNamespace;
  const known = findNamespace(s, buf, start, end);
  if (known !== unknownNamespace) return known;
  const number = namespaceNumbers.count(s) + 1;
  if (number > namespacesMax || end - start > namespaceBytesMax) return unknownNamespace;
  const row = namespaceNumbers.add(s, noNamespace, buf.subarray(start, end));
  row.number = number;
  row.shard = s.placement.choose(shard);
  s.namespaceNames[number] = row.key;
  s.placement.add(row.key, row.shard);
  return number;
}

/** Rebuilds the names and shards of namespaces from their table. */
export function indexNamespaces(s: State): void {
  s.placement.clear();
  for (const row of namespaceNumbers.rows(s)) {
    s.namespaceNames[row.number] = row.key;
    s.placement.add(row.key, row.shard);
  }
}

/** Reports whether a caller may see something, given both namespaces. Server-wide things are visible to `default`. */
export function mayKnow(caller: string, thing: string): boolean {
  return caller === "" || caller === thing || (caller === defaultNamespace && thing === "");
}

/** Reports whether a tenant may see a row of this owner. `default` may also see the rows of the whole server. */
export function canAccessOwner({ allNamespaces, namespace }: Tenant, owner: number): boolean {
  return allNamespaces || owner === namespace || (namespace === 0 && owner === wholeServer);
}

/** Returns a filter for the full names of a namespace's queues, or undefined if the caller may see everything. */
export function queuesOf(namespace: string): ((queue: string) => boolean) | undefined {
  if (namespace === "") return undefined;
  // `Billing::Invoice` is a queue of `default`, whereas `acme::` stands for an event of that namespace without a queue.
  if (namespace === defaultNamespace) return (queue) => queue !== "" && namespaceIn(`${queue}*`) === "";
  const prefix = `${namespace}::`;
  return (queue) => queue.startsWith(prefix) && queue !== prefix;
}

/** Reports whether a name means a namespace other than `default`. An empty name means the whole server. */
export function isOther(namespace: string): boolean {
  return namespace !== "" && namespace !== defaultNamespace;
}

/**
 * Returns the placeholder queue for an event that has no queue. Outside `default` it is the bare prefix, such as
 * `acme::`, so that only callers who can access all namespaces see the event.
 */
export function noQueueOf(namespace: string): EventQueue | undefined {
  return namespace === "" || namespace === defaultNamespace ? undefined : { name: `${namespace}::` };
}

/** Returns a queue's name for a response. Only a tenant of all namespaces sees the prefix, as in `acme::mail`. */
export function nameFor(tenant: Tenant, queue: Queue): string {
  return tenant.allNamespaces ? queue.name : queue.ownName;
}

/** Returns the result of `nameFor` as UTF-8. */
export function nameBytesFor(tenant: Tenant, queue: Queue): Uint8Array {
  return tenant.allNamespaces ? queue.nameBytes : queue.ownBytes;
}

/** Returns how the tenant sees a name that was stored in the namespace `home`, with or without its prefix. */
export function writtenNameFor(s: State, tenant: Tenant, home: number, text: string): string {
  if (text === "") return text;
  const prefix = `${s.namespaceNames[home]}::`;
  const own = text.startsWith(prefix) ? text.slice(prefix.length) : text;
  return tenant.allNamespaces && home !== 0 ? prefix + own : own;
}

/** Returns how the tenant sees a full name such as `acme::mail`. */
export function ownNameFor(s: State, tenant: Tenant, full: string): string {
  const prefix = `${s.namespaceNames[tenant.namespace]}::`;
  return !tenant.allNamespaces && full.startsWith(prefix) ? full.slice(prefix.length) : full;
}

/** Returns how the tenant sees a chain ID. IDs that the server chose never have a prefix. */
export function chainNameFor(s: State, tenant: Tenant, home: number, text: string): string {
  return isServerChainId(text) ? text : writtenNameFor(s, tenant, home, text);
}
