import { createHash } from "node:crypto";
import type { BlockList } from "node:net";
import { readQueueScope, scopeWithin } from "@corvo/protocol";
import type { Call, ClientNames, RpcError } from "@corvo/transport";
import { clientNetwork, isIn } from "../util/addresses.js";
import type { HttpAccess } from "./http-access.js";
import { allows, type CustomRole } from "./roles.js";
import type { Session } from "./sessions.js";

/** Namespace of all callers without another one. */
export const defaultNamespace = "default";

/**
 * The current permissions of a credential. When keys or roles change, the same object is updated and gets a new
 * `edition`, which ends its open calls.
 */
export class Identity {
  name = "";
  role = "";
  roles: readonly string[] = [];
  grants: readonly CustomRole[] = [];
  namespace = defaultNamespace;
  queueScope = "";
  inScope: ((queue: string) => boolean) | undefined;
  /** Unix milliseconds; 0: never. */
  expiresAtMs = 0;
  /** Why it may not make calls any more. */
  gone: RpcError | undefined;
  /** Used since the last record of its use. */
  used = false;
  /** Rises when its name, roles, permissions, namespace or scope change. */
  edition = 0;
  /** Version of the custom roles from which it has its `grants`. */
  grantsVersion = -1;
  private id: string | undefined;
  private known = new WeakMap<HttpAccess, boolean>();

  constructor(
    /** `none`: the server has no credentials. Undefined: it was not asked for any. */
    readonly credential: "key" | "password" | "sso" | "none" | undefined,
    /** Hash of the key, or the person of `sso`. Empty: neither. */
    readonly keyHash: string,
    /** The settings of single sign-on that gave it its roles. It ends when they change. */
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
  /** Prefix of its queues: empty in `default`, `acme::` in `acme`. */
  readonly prefix: string;
  /** Under these names limits count what it takes; undefined: it has no credential, and its address counts. */
  readonly limitNames: readonly string[] | undefined;
  /** That of its identity when it was made. */
  readonly edition: number;
  /** Its name in the fair shares of the log and of long work in the transport. Undefined: it has no name, and its address counts. */
  readonly client: string | undefined;

  constructor(
    readonly identity: Identity,
    readonly namespace: string,
    /** Undefined: the credential came with the call. */
    readonly session?: Session,
    /** Set if the caller has only a job token that the identity has created. */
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

  /** It called something that needs no credential. */
  get anonymous(): boolean {
    return this.identity.credential === undefined;
  }

  /** The kind of its credential, for records of who has made something. */
  get credentialKind(): string {
    return this.identity.credential ?? "none";
  }

  /** False: the rate limits of keys do not apply to it. */
  get hasRateLimit(): boolean {
    return true;
  }

  /** False: its streams outlast its credential. */
  get isRevocable(): boolean {
    return true;
  }

  /** True: can select any namespace, and access the whole server. */
  get overAll(): boolean {
    return (
      this.identity.role === "admin" &&
      this.identity.namespace === defaultNamespace &&
      this.identity.inScope === undefined
    );
  }
  /** True: can see all queues, with their full names. */
  get seesAll(): boolean {
    return this.prefix === "" && this.overAll;
  }
  /** Reports whether it can manage the webhooks and approval policies of the whole server. */
  get ownsServerSettings(): boolean {
    return this.seesAll;
  }
  /** For log and audit. Empty: no credential. */
  get name(): string {
    return this.identity.name;
  }
}

/**
 * An admin of `default` on a server with several shards. No call can reach the queues of all namespaces there, so it reaches
 * only those of `default`. It selects another namespace to work in that one.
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

/** Returns the principal that a caller is within one of several shards. */
export function confined(who: Principal): Principal {
  return who.seesAll ? new ConfinedAdmin(who) : who;
}

/** Each namespace chooses the names of its keys, so names can be equal. Empty namespace: `default`. */
function clientOf(namespace: string, name: string): string | undefined {
  return name === "" ? undefined : `${namespace || defaultNamespace} ${name}`;
}

/** A call's principal; calls without authentication (tests without a guard) have none. */
export function principalOf(call: Call): Principal | undefined {
  return call.principal instanceof Principal ? call.principal : undefined;
}

/** A call with the access that its caller has now. Keys can change while a long read runs. */
export function withAccessOfNow(call: Call): Call {
  const who = principalOf(call);
  if (who === undefined) return call;
  const identity = Object.assign(Object.create(Identity.prototype), who.identity) as Identity;
  const plain = new Principal(identity, who.namespace, undefined, who.token);
  const principal = who instanceof ConfinedAdmin ? confined(plain) : plain;
  return Object.create(call, { principal: { value: principal }, peer: { value: call.peer } }) as Call;
}

/** A caller that the leader has authenticated. The node that passes its response on needs only this. */
export class ForwardedCaller {
  constructor(readonly limitNames: readonly string[]) {}
}

/**
 * Names under which shared limits count a caller: its namespace and its key, or its network if it has no credential.
 * Behind a trusted proxy are many clients, so only the whole limit applies to them.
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

/** Whether a caller may know that a key exists. */
export function sees(who: Principal, key: Identity): boolean {
  return who.seesAll || (key.namespace === who.namespace && scopeWithin(key.queueScope, who.identity.queueScope));
}
