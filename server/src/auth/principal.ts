// Describes who is calling. An `Identity` is a credential with its permissions, and a `Principal` is an identity that
// acts in a particular namespace.

import { createHash } from "node:crypto";
import type { BlockList } from "node:net";
import { readQueueScope, scopeWithin } from "@corvo/protocol";
import type { Call, ClientNames, RpcError } from "@corvo/transport";
import { clientNetwork, isIn } from "../util/addresses.js";
import type { HttpAccess } from "./http-access.js";
import { allows, type CustomRole } from "./roles.js";
import type { Session } from "./sessions.js";

/** The namespace of callers who neither belong to nor select another one. */
export const defaultNamespace = "default";

/**
 * The current permissions of a credential. When keys or roles change, the same object is updated and gets a new
 * `edition`, which ends its open calls.
 */
export class Identity {
  name = "";
  role = "";
  /** The names of the roles that the identity has in addition to `role`. */
  roles: readonly string[] = [];
  /** The permissions of those of its roles that are custom roles. */
  grants: readonly CustomRole[] = [];
  namespace = defaultNamespace;
  queueScope = "";
  /** Tests a queue's name against `queueScope`. It is undefined if the identity has no queue scope. */
  inScope: ((queue: string) => boolean) | undefined;
  /** When the credential expires, in Unix milliseconds, or 0 if it never does. */
  expiresAtMs = 0;
  /** The error for the identity's calls once its key has been revoked or disabled. */
  gone: RpcError | undefined;
  /** This is true if the credential has been used since its last use was recorded in the log. */
  used = false;
  /** The edition rises whenever the identity's name, roles, permissions, namespace or queue scope change. */
  edition = 0;
  /** The version of the directory's custom roles from which `grants` was computed. */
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
    /** The single sign-on settings that gave a user its roles. The identity becomes invalid when they change. */
    readonly ssoSettings?: object,
  ) {}

  /** Identifies the key or user to other callers. Names cannot do that, because they are not unique. */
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
}

/** What a job token allows. See `job-tokens.ts`. */
export interface JobToken {
  readonly jobId: string;
  readonly logs: boolean;
  readonly questions: boolean;
  readonly signals: readonly string[];
  readonly expiresAtMs: number;
}

/** An identity in the namespace of a call. */
export class Principal {
  /** The prefix of the namespace's full queue names. It is empty in `default`, and `acme::` in `acme`. */
  readonly prefix: string;
  /**
   * The names under which shared limits count this caller. Without a credential this is undefined, and the caller's
   * address is used.
   */
  readonly limitNames: readonly string[] | undefined;
  /** The identity's edition when this principal was created. */
  readonly edition: number;
  /**
   * The name under which the caller gets its fair share of the log and of slow work in the transport. If it is
   * undefined, the caller's address is used.
   */
  readonly client: string | undefined;

  constructor(
    readonly identity: Identity,
    readonly namespace: string,
    /** The browser's session, or undefined if the request itself carried the credential. */
    readonly session?: Session,
    /** This is set if the caller presented only a job token that the identity created. */
    readonly token?: JobToken,
  ) {
    const { credential, keyHash } = identity;
    this.edition = identity.edition;
    // Browsers must not use up the share of the application that created their tokens.
    this.client = token ? `tokens:${namespace} ${keyHash}` : clientOf(namespace, identity.name);
    if (credential === "key" || credential === "password" || credential === "sso")
      this.limitNames = [`namespace ${namespace}`, token ? `token ${token.jobId}` : `${credential} ${keyHash}`];
    this.prefix = namespace === defaultNamespace ? "" : `${namespace}::`;
  }

  /** Reports whether the caller was not authenticated, because its method needs no credential. */
  get anonymous(): boolean {
    return this.identity.credential === undefined;
  }

  /** The kind of the caller's credential, for records that say who created something. */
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
 * An admin of `default` on a server with several shards. No single call can cover all namespaces there, so this admin
 * sees only the queues of `default`, and must select another namespace to work in it.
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

/** Returns the principal to use on a server with several shards, where nobody sees all namespaces at once. */
export function confined(who: Principal): Principal {
  return who.seesAll ? new ConfinedAdmin(who) : who;
}

/**
 * Returns a caller's name for fair sharing. It includes the namespace, because keys in different namespaces can have
 * the same name.
 */
function clientOf(namespace: string, name: string): string | undefined {
  return name === "" ? undefined : `${namespace || defaultNamespace} ${name}`;
}

/** Returns a call's principal, or undefined if the call did not pass through the guard. */
export function principalOf(call: Call): Principal | undefined {
  return call.principal instanceof Principal ? call.principal : undefined;
}

/**
 * Returns a view of a call with a frozen copy of its caller's current access, because a key can change during a long
 * read.
 */
export function withFrozenAccess(call: Call): Call {
  const who = principalOf(call);
  if (who === undefined) return call;
  const identity = Object.assign(Object.create(Identity.prototype), who.identity) as Identity;
  const plain = new Principal(identity, who.namespace, undefined, who.token);
  const principal = who instanceof ConfinedAdmin ? confined(plain) : plain;
  return Object.create(call, { principal: { value: principal }, peer: { value: call.peer } }) as Call;
}

/**
 * A forwarded request's caller, as the leader has authenticated it. The forwarding node needs only its names in shared
 * limits.
 */
export class ForwardedCaller {
  constructor(readonly limitNames: readonly string[]) {}
}

/**
 * Returns a function that gives the names under which shared limits count a caller: its namespace and its key, or its
 * network if it has no credential. A trusted proxy stands for many clients, so only the overall limit applies to it.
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

/** Reports whether a caller may know that a key exists. */
export function sees(who: Principal, key: Identity): boolean {
  return who.seesAll || (key.namespace === who.namespace && scopeWithin(key.queueScope, who.identity.queueScope));
}
