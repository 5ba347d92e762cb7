// Describes who is calling. An `Identity` is a credential with its permissions, and a `Principal` is an identity that
// acts in a particular namespace.

import { createHash } from "node:crypto";
import type { BlockList } from "node:net";
import { readQueueScope, scopeWithin } from "@corvo/protocol";
import type { Call, ClientNames, RpcError } from "@corvo/transport";
import { clientNetwork, isIn } from "../util/addresses.js";
import { dataAccess, type HttpAccess } from "./http-access.js";
import { allows, type CustomRole } from "./roles.js";
import type { Session } from "./sessions.js";

/** The namespace that is used when neither the caller's credential nor its request specifies a namespace. */
export const defaultNamespace = "default";

/**
 * A credential with its current permissions. When an API key or a role changes, this object is updated in place and its
 * `edition` counter increases. The server uses that counter to end calls that started with the old permissions.
 */
export class Identity {
  name = "";
  role = "";
  /** The names of the roles that the identity has in addition to `role`. */
  roles: readonly string[] = [];
  /** The permissions of each custom role that this identity has. Built-in roles are not listed here. */
  grants: readonly CustomRole[] = [];
  namespace = defaultNamespace;
  queueScope = "";
  /** Tests a queue's name against `queueScope`. It is undefined if the identity has no queue scope. */
  inScope: ((queue: string) => boolean) | undefined;
  /** The ID under which clients of Amazon SQS use this API key. It is empty until somebody has asked for one. */
  accessKeyId = "";
  /** When the credential expires, in Unix milliseconds, or 0 if it never does. */
  expiresAtMs = 0;
  /** The error to return to callers with this identity. It is set once the API key has been deleted or disabled. */
  gone: RpcError | undefined;
  /** This is true if the credential has been used since its last-used time was written to the Raft log. */
  used = false;
  /** A counter that increases whenever the identity's name, roles, permissions, namespace or queue scope change. */
  edition = 0;
  /**
   * The value of `Directory.rolesVersion` when `grants` was computed. If the two differ, `grants` may be out of date.
   */
  grantsVersion = -1;
  private id: string | undefined;
  private known = new WeakMap<HttpAccess, boolean>();

  constructor(
    /**
     * The kind of credential. It is `none` if authentication is off, and undefined if the method needs no credential.
     */
    readonly credential: "key" | "password" | "sso" | "none" | undefined,
    /** The hash of the API key, or the ID of the single sign-on user. It is empty for other credentials. */
    readonly keyHash: string,
    /**
     * For a single sign-on user, the settings from which the user's roles were derived. This identity becomes invalid
     * when the server's single sign-on settings change.
     */
    readonly ssoSettings?: object,
  ) {}

  /**
   * A stable ID for this API key or user that is safe to show to other callers. `name` cannot serve as an ID, because
   * it is not unique.
   */
  get callerId(): string {
    this.id ??= `caller_${createHash("sha256").update(`${this.credential} ${this.keyHash}`).digest("hex").slice(0, 32)}`;
    return this.id;
  }

  setScope(queueScope: string): void {
    this.queueScope = queueScope;
    this.inScope = readQueueScope(queueScope);
  }

  changed(): void {
    this.edition++;
    this.known = new WeakMap();
  }

  may(access: HttpAccess): boolean {
    let allowed = this.known.get(access);
    if (allowed !== undefined) return allowed;
    allowed = allows(access, [this.role, ...this.roles], this.grants);
    this.known.set(access, allowed);
    return allowed;
  }

  /** Whether the identity has the permission `data:read`, and so may see payloads, results and other data of users. */
  get readsData(): boolean {
    return this.may(dataAccess);
  }
}

/** What a job token allows. A job token is a signed credential that gives a browser limited access to one job. */
export interface JobToken {
  readonly jobId: string;
  readonly logs: boolean;
  readonly questions: boolean;
  readonly signals: readonly string[];
  readonly expiresAtMs: number;
}

/** The caller of a request: an authenticated identity together with the namespace in which the request acts. */
export class Principal {
  /** The prefix of the namespace's full queue names. It is empty in `default`, and `acme::` in `acme`. */
  readonly prefix: string;
  /**
   * Server-wide limits, such as the limit on open streams, count usage per namespace and per credential. These are the
   * names of this caller's two counters. The field is undefined for a caller without a credential, whose usage is
   * counted by IP address instead.
   */
  readonly limitNames: readonly string[] | undefined;
  /**
   * The value of `identity.edition` when this principal was created. If they differ, the caller's access has changed.
   */
  readonly edition: number;
  /**
   * The server shares some resources fairly among its clients, namely Raft log capacity and the time spent on slow
   * requests. This name identifies the caller for that purpose. If it is undefined, the caller's IP address is used.
   */
  readonly client: string | undefined;

  constructor(
    readonly identity: Identity,
    readonly namespace: string,
    /** The browser's session, or undefined if the request itself carried the credential. */
    readonly session?: Session,
    /** The job token with which the caller authenticated, if any. `identity` is then the creator of the token. */
    readonly token?: JobToken,
  ) {
    const { credential, keyHash } = identity;
    this.edition = identity.edition;
    // Server capacity is shared fairly among clients. Requests with a job token (a browser's credential for one job)
    // count as a separate client, so that browsers cannot use up the share of the application that created the tokens.
    this.client = token ? `tokens:${namespace} ${keyHash}` : clientOf(namespace, identity.name);
    if (credential === "key" || credential === "password" || credential === "sso")
      this.limitNames = [`namespace ${namespace}`, token ? `token ${token.jobId}` : `${credential} ${keyHash}`];
    this.prefix = namespace === defaultNamespace ? "" : `${namespace}::`;
  }

  /** Reports whether the caller was not authenticated, because its method needs no credential. */
  get anonymous(): boolean {
    return this.identity.credential === undefined;
  }

  /** The kind of the caller's credential, such as `key` or `sso`. It is stored to record who created a resource. */
  get credentialKind(): string {
    return this.identity.credential ?? "none";
  }

  /** Reports whether the rate limits for keys apply to this caller. A subclass can turn them off. */
  get hasRateLimit(): boolean {
    return true;
  }

  /** Reports whether the caller's streams end when its credential becomes invalid. A subclass can turn that off. */
  get isRevocable(): boolean {
    return true;
  }

  /** Reports whether the caller is an admin of the whole server, who can select any namespace. */
  get overAll(): boolean {
    return (
      this.identity.role === "admin" &&
      this.identity.namespace === defaultNamespace &&
      this.identity.inScope === undefined
    );
  }
  /** Reports whether the caller sees the queues of all namespaces, under their full names. */
  get seesAll(): boolean {
    return this.prefix === "" && this.overAll;
  }
  /** Reports whether the caller can manage the webhooks and approval policies of the whole server. */
  get ownsServerSettings(): boolean {
    return this.seesAll;
  }
  /** The caller's name in the server log and the audit log. It is empty without a credential. */
  get name(): string {
    return this.identity.name;
  }
}

/**
 * Represents an admin of the whole server when the server has several shards. A single call cannot cover all shards, so
 * this admin sees only the queues of the `default` namespace, and must explicitly select any other namespace.
 */
export class ConfinedAdmin extends Principal {
  constructor({
    identity,
    namespace,
    session,
    token,
  }: Pick<Principal, "identity" | "namespace" | "session" | "token">) {
    super(identity, namespace, session, token);
  }

  override get seesAll(): boolean {
    return false;
  }

  override get ownsServerSettings(): boolean {
    return this.overAll;
  }
}

/**
 * If `who` is an admin who sees all namespaces, returns a principal that sees only the `default` namespace. Other
 * callers are returned unchanged. Use this on a server with several shards, where one call cannot cover all namespaces.
 */
export function confined(who: Principal): Principal {
  return who.seesAll ? new ConfinedAdmin(who) : who;
}

/**
 * Returns the name that identifies a caller when server capacity is shared fairly among clients. It includes the
 * namespace, because keys in different namespaces can have the same name.
 */
function clientOf(namespace: string, name: string): string | undefined {
  return name === "" ? undefined : `${namespace || defaultNamespace} ${name}`;
}

/** Returns a call's authenticated caller, or undefined if the call was not authenticated by `Guard`. */
export function principalOf(call: Call): Principal | undefined {
  return call.principal instanceof Principal ? call.principal : undefined;
}

/**
 * Returns a copy of a call whose principal is a snapshot of the caller's current access. Use it for a long read, during
 * which the caller's API key could otherwise change.
 */
export function withFrozenAccess(call: Call): Call {
  const who = principalOf(call);
  if (who === undefined) return call;
  // Each member is read from the call itself, because an object that inherits from it would lack its private fields.
  return {
    method: call.method,
    protocol: call.protocol,
    get: call.get,
    rest: call.rest,
    peer: call.peer,
    deadlineMs: call.deadlineMs,
    principal: frozen(who),
    get aborted() {
      return call.aborted;
    },
    header: (name) => call.header(name),
    headers: () => call.headers(),
    addHeader: (name, value) => call.addHeader(name, value),
    addTrailer: (name, value) => call.addTrailer(name, value),
    onAbort: (run) => call.onAbort(run),
  };
}

/** Returns a snapshot of a caller's current access. */
export function frozen(who: Principal): Principal {
  const identity = Object.assign(Object.create(Identity.prototype), who.identity) as Identity;
  const plain = new Principal(identity, who.namespace, undefined, who.token);
  return who instanceof ConfinedAdmin ? confined(plain) : plain;
}

/**
 * Represents the caller of a request that this node forwards to the leader. The leader authenticates the caller. This
 * node only needs `limitNames`, to count the request against its own limits, such as the limit on open streams.
 */
export class ForwardedCaller {
  constructor(readonly limitNames: readonly string[]) {}
}

/**
 * Returns a function that tells which counters a caller's usage is charged to, for the limits that all clients share. A
 * caller is charged to its namespace and its credential, or to its network address if it has no credential. A trusted
 * proxy serves many clients, so its address gets no counter, and only the overall limit applies to it.
 */
export function limitNames(trustedProxies: BlockList | undefined): ClientNames {
  let lastPeer: string | undefined;
  let namesOfLast: readonly string[] = [];
  return (principal, peer) => {
    const known =
      principal instanceof Principal || principal instanceof ForwardedCaller ? principal.limitNames : undefined;
    if (known !== undefined) return known;
    if (peer !== lastPeer) {
      lastPeer = peer;
      const isProxy = trustedProxies !== undefined && isIn(trustedProxies, peer);
      namesOfLast = isProxy ? [] : [`peer ${clientNetwork(peer)}`];
    }
    return namesOfLast;
  };
}

/** Reports whether an API key is visible to the caller. */
export function sees(who: Principal, key: Identity): boolean {
  return who.seesAll || (key.namespace === who.namespace && scopeWithin(key.queueScope, who.identity.queueScope));
}
