// Defines `Guard`, which authenticates and authorizes every request with the help of the other modules in this folder.

import type { DescMethod } from "@bufbuild/protobuf";
import type { Engine } from "@corvo/engine";
import { type Access, type Call, Caller, methodPath, type Route, RpcError } from "@corvo/transport";
import type { SsoSettings } from "../config/sso-settings.js";
import { clientAddress, clientNetwork } from "../util/addresses.js";
import { AccessChanges } from "./access-changes.js";
import { AuditLog, type AuditTarget } from "./audit-log.js";
import { authorizeMessages, ruleOfMethod } from "./authorize-messages.js";
import { awsAuthorizationOf } from "./aws-credentials.js";
import { type CallLimitOptions, CallLimits } from "./call-limits.js";
import { credentialOf, isJwt, sessionOf } from "./credential.js";
import { Granting } from "./grants.js";
import { bulkProgressRoute, eventsRoute, type HttpAccess, httpAccess } from "./http-access.js";
import { isJobToken, JobTokens } from "./job-tokens.js";
import { Directory, generatedKeyPattern, unauthenticated } from "./key-directory.js";
import { WatchedCalls } from "./open-calls.js";
import { alongWith, denied, lacksPermission, neededBy } from "./permissions.js";
import { defaultNamespace, type Identity, limitNames, Principal, principalOf } from "./principal.js";
import { PrincipalCache } from "./principal-cache.js";
import type { ProtectedMode } from "./protected-mode.js";
import { ProviderWaits } from "./provider-waits.js";
import {
  accessChanged,
  emptyNamespace,
  forbidden,
  keysOutdated,
  mustExistHeader,
  noNamespace,
  tokenExpiredDuringCall,
} from "./refusals.js";
import { type Session, Sessions } from "./sessions.js";
import { SigningKeys } from "./signing-keys.js";
import { SingleSignOn } from "./single-sign-on.js";
import type { SignedIn } from "./sso-token-users.js";
import { RateLimiter } from "./token-buckets.js";
import { guardUserData } from "./user-data.js";
import { blocked, WrongCredentials } from "./wrong-credentials.js";

export interface GuardOptions extends CallLimitOptions {
  /** The state machine of shard 0, which stores the API keys and roles. */
  engine: Engine;
  auditTo: AuditTarget;
  adminPassword: string;
  sso: SsoSettings;
  /** When the single sign-on command-line flags last changed, in Unix milliseconds. */
  ssoSinceMs: number;
  /** When the admin password was last changed, in Unix milliseconds. */
  passwordSinceMs: number;
  /** The keys that sign sessions and job tokens, as returned by `signingKeysOf`. */
  signingKeys: readonly Uint8Array[];
  /** Decides which requests are accepted while authentication is off. If this is not set, all requests are accepted. */
  protectedMode?: ProtectedMode;
  /**
   * Reports whether a caller must be rejected because this node's copy of the API keys may be out of date. In that case
   * the node could keep serving new data to a caller whose key has been revoked.
   */
  mayBeRevoked?: (principal: Principal, access: HttpAccess | undefined) => boolean;
  /** Returns the current time in Unix milliseconds. */
  nowMs: () => number;
  onError: (cause: unknown, where: string) => void;
  /** Called when a client is blocked because of too many wrong credentials. */
  onBlocked?: (client: string, blockMs: number) => void;
  /**
   * Called when a call is denied because the authenticated caller lacks a permission. Denied calls change nothing and
   * are not in the audit log, so this callback lets the server write them to its own log.
   */
  onDenied?: (principal: Principal, what: string, why: string) => void;
}

/** A request whose caller has been authenticated but not yet authorized. */
interface Attempt {
  header: (name: string) => string | undefined;
  peer: string;
  access: HttpAccess;
  call: Call | undefined;
}

/**
 * Decides who may do what, for all protocols. `authenticate` checks the credential, the role and the rate limit before
 * a request is read. `authorizeMessages` checks what depends on the request's content. The engine decides which queues
 * and jobs a caller can access (`packages/engine/src/core/resolve.ts`).
 */
export class Guard {
  readonly directory: Directory;
  readonly sso: SingleSignOn;
  readonly providerWaits: ProviderWaits;
  readonly signing: SigningKeys;
  readonly sessions: Sessions;
  readonly jobTokens: JobTokens;
  readonly audit: AuditLog;
  readonly granting: Granting;
  readonly limits: CallLimits;
  /**
   * Limits, per namespace, the rate of requests that could be used to guess an existing API key. An example is a
   * request that creates a key with a secret of the caller's choosing.
   */
  readonly chosenKeys = new RateLimiter(() => this.options.clock.monotonicMs());
  readonly changes: AccessChanges;
  readonly watched = new WatchedCalls((principal, access) => this.denial(principal, access));
  /**
   * The streaming calls that must not be cut off if their caller loses access. Like unary calls, they are allowed to
   * finish and send their response.
   */
  readonly finishing = new WeakSet<object>();
  /** The access rule of each method, by the method's path. */
  private readonly rules = new Map<string, Access>();
  private readonly wrongCredentials: WrongCredentials;
  private readonly rulesOfMethods = new Map<DescMethod, Access>();
  private readonly principals = new PrincipalCache();
  private readonly anonymous: Principal;

  constructor(private readonly options: GuardOptions) {
    const { engine } = options;
    const { adminPassword, nowMs, sso: flags, trustedProxies } = options;
    this.directory = new Directory(engine, adminPassword, nowMs, flags.issuer !== "" || flags.samlHeaders);
    this.directory.onSignedOut = (ids) => this.watched.endSessions(ids);
    this.providerWaits = new ProviderWaits(limitNames(trustedProxies));
    this.sso = new SingleSignOn({ engine, flags, trustedProxies, nowMs, waits: this.providerWaits });
    this.signing = new SigningKeys(this.directory, options.signingKeys);
    this.sessions = new Sessions(engine, this.directory, this.sso, nowMs, options, this.signing);
    this.jobTokens = new JobTokens(this.directory, this.sessions, this.signing);
    this.changes = new AccessChanges(options.clock);
    this.audit = new AuditLog(options.auditTo, options.clock, options.onError);
    this.granting = new Granting(this.directory, this.sso, () => this.accesses());
    this.limits = new CallLimits(this.directory, options);
    this.wrongCredentials = new WrongCredentials(
      () => this.options.clock.monotonicMs(),
      (client, blockMs) => options.onBlocked?.(client, blockMs),
    );
    this.anonymous = new Principal(
      Object.assign(Object.create(null), { name: "", role: "", gone: undefined, inScope: undefined }) as Identity,
      defaultNamespace,
    );
  }

  /**
   * Returns the caller of an RPC, or the error to send. It returns a promise only for an identity provider's token that
   * this node has not verified yet.
   */
  readonly authenticate = (
    header: (name: string) => string | undefined,
    path: string,
    peer: string,
    call?: Call,
  ): Principal | RpcError | Promise<Principal | RpcError> => {
    const access = this.rules.get(path);
    // The health and reflection services have no access rule, and reveal no secrets.
    if (access === undefined || access.caller === Caller.anybody) return this.anonymous;
    return this.admit(header, peer, access, call);
  };

  /** Authenticates a request and checks it against an access rule. Without a rule, it checks only the credential. */
  admit(
    header: (name: string) => string | undefined,
    peer: string,
    access: HttpAccess | undefined,
    call?: Call,
  ): Principal | RpcError | Promise<Principal | RpcError> {
    // If the client is blocked for sending too many wrong credentials, its single sign-on token is not verified.
    const signedIn = this.sso.isOn && !this.blocked(header, peer) ? this.sso.find(header, peer) : undefined;
    return signedIn instanceof Promise
      ? signedIn.then((settled) => this.decide(header, peer, access, call, settled))
      : this.decide(header, peer, access, call, signedIn);
  }

  /**
   * Identifies the caller of a request, so that the request can be routed to the shard of the caller's namespace. The
   * caller is returned only if the request would be accepted. This check does not count against the rate limit or log a
   * denial, but a wrong credential still counts towards blocking the client. `path` is the URL path of an RPC method or
   * an event stream.
   */
  peek(
    header: (name: string) => string | undefined,
    path: string,
    peer: string,
  ): Principal | undefined | Promise<Principal | undefined> {
    const access = this.rules.get(path) ?? httpAccess(path === eventsRoute ? path : bulkProgressRoute)!;
    if (access.caller === Caller.anybody) return this.anonymous;
    const admitted = (who: Principal | RpcError): Principal | undefined => {
      if (who instanceof RpcError || denied(who, access) !== undefined) return undefined;
      const isUnknown =
        who.namespace !== who.identity.namespace && this.unknownNamespace(who.namespace, header, access);
      return isUnknown ? undefined : who;
    };
    const who = this.admit(header, peer, undefined);
    return who instanceof Promise ? who.then(admitted) : admitted(who);
  }

  /**
   * Identifies the caller of a request synchronously and without side effects. Returns undefined for a JWT, because
   * verifying one may be asynchronous. It also returns undefined for a wrong credential but, unlike `peek`, does not
   * count that as a failed attempt.
   */
  peekNow(header: (name: string) => string | undefined, path: string, peer: string): Principal | undefined {
    const credential = credentialOf(header);
    if (credential !== "" && (isJwt(credential) || this.directory.identify(credential) instanceof RpcError))
      return undefined;
    return this.peek(header, path, peer) as Principal | undefined;
  }

  /**
   * Returns the caller that a request of an Amazon SQS client claims to come from. That is enough to route the request
   * and to receive its body, but it grants no access before the signature has been verified. While authentication is
   * off, any credentials will do.
   */
  readonly claimedBy = (
    header: (name: string) => string | undefined,
    peer: string,
    authorization = awsAuthorizationOf(header),
  ): Principal | RpcError => {
    const identity = this.directory.open
      ? this.check("", header, peer)
      : this.directory.identifyByAccessKeyId(authorization?.accessKeyId ?? "");
    return identity instanceof RpcError ? identity : this.principals.of(identity, "");
  };

  /**
   * Checks the permissions and the rate limit of a call whose principal was not found by `authenticate`. `items` is the
   * cost of a method that charges for each item.
   */
  permit(call: Call, items: number): RpcError | undefined {
    const [principal, access] = [principalOf(call)!, this.ruleOf(call)!];
    const header = (name: string) => call.header(name);
    const who = this.lost(principal, undefined) ?? this.authorize(principal, { header, peer: call.peer, access, call });
    if (who instanceof RpcError) return who;
    return access.cost && this.limits.spend(principal, access, items, header, call.peer);
  }

  private decide(
    header: (name: string) => string | undefined,
    peer: string,
    access: HttpAccess | undefined,
    call: Call | undefined,
    signedIn: SignedIn | undefined,
  ): Principal | RpcError {
    const credential = credentialOf(header);
    if (isJobToken(credential)) {
      const who = this.jobTokens.verify(credential);
      if (who instanceof RpcError) return who;
      return (
        this.lost(who, undefined) ?? (access === undefined ? who : this.authorize(who, { header, peer, access, call }))
      );
    }
    const found = this.identify(credential, header, peer, signedIn);
    if (found instanceof RpcError) return found;
    const { identity, session } = found;
    const usual = this.principals.of(identity, header("x-corvo-namespace") ?? "");
    if (usual instanceof RpcError) {
      if (access === undefined || usual.code !== "permission_denied") return usual;
      return this.deny(new Principal(identity, identity.namespace), usual, { header, peer, access, call });
    }
    const principal = session === undefined ? usual : new Principal(identity, usual.namespace, session);
    if (access === undefined) return principal;
    if (access.audited && header("x-corvo-namespace") === "") return emptyNamespace();
    if (principal.namespace !== identity.namespace && this.unknownNamespace(principal.namespace, header, access))
      return noNamespace(principal.namespace);
    return this.authorize(principal, { header, peer, access, call });
  }

  /** Checks the permissions and the rate limit of an authenticated caller. */
  private authorize(principal: Principal, attempt: Attempt): Principal | RpcError {
    const { header, peer, access } = attempt;
    principal.identity.used = true;
    const refusal = denied(principal, access);
    if (refusal !== undefined) return this.deny(principal, refusal, attempt);
    if (access.unlimited || access.cost !== undefined) return principal;
    const isReadAlone = access.action === "read" && !attempt.call?.isInFrame;
    if (isReadAlone && this.limits.takePrepaidRead(principal, header, peer)) return principal;
    return this.limits.spend(principal, access, 1, header, peer) ?? principal;
  }

  /**
   * Logs a denied call and returns its error. To prevent a flood of log lines, a denied call counts against the rate
   * limit even if its method is normally exempt.
   */
  private deny(principal: Principal, refusal: RpcError, { header, peer, access, call }: Attempt): RpcError {
    const limited = this.limits.spend(principal, access, 1, header, peer, true);
    if (limited !== undefined) return limited;
    this.noteDenied(principal, call === undefined ? access.resource : methodPath(call.method), refusal.message);
    return refusal;
  }

  /**
   * Returns the error for a request that contains something the caller's roles do not allow, such as an enqueue inside
   * a stream message. The denial is logged and counts against the rate limit, like any other denied call.
   */
  denyPart(call: Call, access: HttpAccess): RpcError {
    const header = (name: string) => call.header(name);
    const principal = principalOf(call)!;
    const refusal = lacksPermission(alongWith(neededBy(principal.identity, access), this.ruleOf(call)));
    return this.deny(principal, refusal, { header, peer: call.peer, access, call });
  }

  noteDenied(principal: Principal, what: string, why: string): void {
    this.options.onDenied?.(principal, what, why);
  }

  /**
   * Returns the identity behind a request's session cookie, single sign-on token, API key or password. If
   * authentication fails, it returns the error to send.
   */
  private identify(
    credential: string,
    header: (name: string) => string | undefined,
    peer: string,
    signedIn: SignedIn | undefined,
  ): { identity: Identity; session?: Session } | RpcError {
    const wanted = header("x-corvo-namespace") ?? "";
    const session = credential === "" && signedIn === undefined && !this.directory.open ? sessionOf(header) : "";
    if (session !== "") return this.sessions.find(session, wanted);
    // An API key can look like a JWT, so a credential that single sign-on has rejected is still tried as an API key.
    const isUser = signedIn !== undefined && !("refusal" in signedIn && this.directory.isKey(credential));
    const identity = isUser ? this.checkPerson(signedIn, wanted, header, peer) : this.check(credential, header, peer);
    return identity instanceof RpcError ? identity : { identity };
  }

  /** Returns the identity of a single sign-on user, or an error if the user is rejected. */
  private checkPerson(
    signedIn: SignedIn,
    wanted: string,
    header: (name: string) => string | undefined,
    peer: string,
  ): Identity | RpcError {
    const isBlocked = this.blocked(header, peer);
    if (isBlocked !== undefined) return isBlocked;
    if (!("refusal" in signedIn)) return this.directory.valid(this.sso.identityOf(signedIn, wanted));
    if (signedIn.isGuess) this.noteWrong(credentialOf(header), header, peer);
    return signedIn.refusal;
  }

  /** Returns an error if the client is blocked for guessing credentials, or undefined if it may try one. */
  blocked(header: (name: string) => string | undefined, peer: string): RpcError | undefined {
    const ms = this.wrongCredentials.blockedMs(clientAddress(header, peer, this.options.trustedProxies));
    return ms > 0 ? blocked(ms) : undefined;
  }

  /** Returns the network address of the client. Rate limits use it to tell apart callers that have no credential. */
  networkOf(call: Call): string {
    return clientNetwork(clientAddress((name) => call.header(name), call.peer, this.options.trustedProxies));
  }

  noteWrong(credential: string, header: (name: string) => string | undefined, peer: string): void {
    this.wrongCredentials.add(clientAddress(header, peer, this.options.trustedProxies), credential);
  }

  /** Returns the identity for an API key or the admin password, or the error with which the caller is rejected. */
  check(credential: string, header: (name: string) => string | undefined, peer: string): Identity | RpcError {
    // Keys that the server generated are too long to guess, so they are accepted even from a blocked address. Rejecting
    // them would only lock out legitimate clients that share an address with an attacker.
    const isBlocked = this.blocked(header, peer);
    if (isBlocked !== undefined && !generatedKeyPattern.test(credential)) return isBlocked;
    const identity = this.directory.identify(credential);
    if (identity instanceof RpcError) {
      // An expired key does not count as an attempt to guess a credential, because many legitimate workers may still be
      // sending it.
      if (credential !== "" && !generatedKeyPattern.test(credential) && !this.directory.isKey(credential))
        this.noteWrong(credential, header, peer);
      return identity;
    }
    return (identity.credential === "none" && this.options.protectedMode?.refusal(header, peer)) || identity;
  }

  /**
   * Reports whether a request must be rejected because its namespace does not exist. By default, a request may use a
   * namespace that was never created. The CLI and the SDK send a header to turn on this check, because a mistyped name
   * would otherwise look like an empty namespace or create a new one. The methods that manage namespaces are exempt.
   */
  private unknownNamespace(name: string, header: (name: string) => string | undefined, access: HttpAccess): boolean {
    return Boolean(header(mustExistHeader)) && access.resource !== "namespaces" && !this.directory.knowsNamespace(name);
  }

  /**
   * Authenticates and authorizes a request to a route that is not an RPC, such as metrics or an event stream. `route`
   * is the path with placeholders instead of IDs.
   */
  http(
    header: (name: string) => string | undefined,
    route: string,
    peer: string,
  ): Principal | RpcError | Promise<Principal | RpcError> {
    const access = httpAccess(route);
    return access === undefined ? this.anonymous : this.admit(header, peer, access);
  }

  /**
   * Registers an open call, and calls `end` when its caller loses access. Returns a function that unregisters the call.
   */
  watch(principal: Principal, access: HttpAccess | undefined, end: (why: RpcError) => void): () => void {
    return this.watched.add({ principal, access, end });
  }

  /** Adds authorization to Corvo's own routes. Throws if a method has no access rule. */
  wrap(routes: readonly Route[]): Route[] {
    return routes.map((route) => {
      const access = ruleOfMethod(route.method);
      this.rules.set(methodPath(route.method), access);
      this.rulesOfMethods.set(route.method, access);
      return { ...route, handler: authorizeMessages(access, guardUserData(access, route.handler, this), this) };
    });
  }

  /** Returns the access rules of all methods. */
  accesses(): Access[] {
    return [...this.rules.values()];
  }

  /**
   * Returns an error if an open stream must end because its caller's access has changed, and otherwise undefined. Unary
   * calls are never ended here, because a call that revokes its own key must still get its response. Instead, unary
   * calls check access again after each wait, and long-polling fetches are registered in `watched`.
   */
  mustEnd(principal: unknown, method: DescMethod | undefined): RpcError | undefined {
    if (method?.methodKind === "unary" || !(principal instanceof Principal) || principal === this.anonymous)
      return undefined;
    return this.denial(principal, method && this.rulesOfMethods.get(method));
  }

  /** Returns the access rule of a call's method. */
  ruleOf({ method }: Pick<Call, "method">): Access | undefined {
    return this.rulesOfMethods.get(method);
  }

  /**
   * Checks the caller's access again after a call has waited to start, and throws if the caller has lost access
   * meanwhile.
   */
  checkAgain(call: Call): void {
    const [principal, access] = [principalOf(call), this.ruleOf(call)];
    const refusal = principal && access?.caller !== Caller.anybody ? this.lost(principal, access) : undefined;
    if (refusal !== undefined) throw refusal;
  }

  /**
   * Throws if the caller's access has changed in any way since it was authenticated. Use this when a call selects data,
   * waits, and then acts on that data, because the selection was based on the earlier access.
   */
  checkUnchanged(call: Call): void {
    const principal = principalOf(call);
    const refusal = principal && this.denial(principal, this.ruleOf(call));
    if (refusal !== undefined) throw refusal;
  }

  /** Reports whether the caller's access is unchanged, in which case `checkUnchanged` would not throw. */
  isUnchanged(call: Call): boolean {
    const principal = principalOf(call);
    return !principal || this.denial(principal, this.ruleOf(call)) === undefined;
  }

  /**
   * Returns the error with which a running call must end, if any. Any change to the caller's identity ends the call,
   * because the call may still rely on the old roles or queue scope.
   */
  denial(principal: Principal, access: HttpAccess | undefined): RpcError | undefined {
    return (
      this.lost(principal, access) ?? (principal.edition === principal.identity.edition ? undefined : accessChanged())
    );
  }

  /** Returns an error if the caller has lost access since its call began, or undefined if it still has access. */
  lost(principal: Principal, access: HttpAccess | undefined): RpcError | undefined {
    if (principal.token !== undefined && principal.token.expiresAtMs <= this.options.nowMs())
      return unauthenticated("The job token has expired. Create a new token.");
    // An admin of the whole server keeps access to a deleted namespace, but the tokens that the admin gave out do not.
    const ofToken = principal.token && this.directory.refusalIfDeleted(principal.namespace);
    const valid = ofToken ?? this.directory.valid(principal.identity);
    if (valid instanceof RpcError) return this.hasOldToken(principal) ? tokenExpiredDuringCall() : valid;
    const { ssoSettings } = principal.identity;
    if (ssoSettings !== undefined && ssoSettings !== this.sso.settings)
      return unauthenticated("The single sign-on settings have changed. Sign in again.");
    const isOver = principal.session && this.sessions.fault(principal.session);
    if (isOver !== undefined) return isOver;
    if (principal.namespace !== principal.identity.namespace && !principal.overAll)
      return forbidden("The API key was moved to another namespace while the request was running.");
    return (
      (access && denied(principal, access)) ??
      (this.options.mayBeRevoked?.(principal, access) ? keysOutdated() : undefined)
    );
  }

  private hasOldToken({ identity: { credential, expiresAtMs }, session }: Principal): boolean {
    return credential === "sso" && session === undefined && expiresAtMs !== 0 && expiresAtMs <= this.options.nowMs();
  }
}
