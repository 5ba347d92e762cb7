// Authenticates and authorizes the callers of the codeQ-compatible API, and applies codeQ's rate limits.

import { hash } from "node:crypto";
import { OperationService } from "@corvo/gen/codeq/v1/operation_pb.js";
import { SubscriptionService } from "@corvo/gen/codeq/v1/subscription_pb.js";
import { TaskService } from "@corvo/gen/codeq/v1/task_pb.js";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { TokenRejected, type TokenVerifier, type VerifiedToken, VerifierUnavailable } from "@corvo/identity";
import {
  type Authenticate,
  accessOf,
  type Call,
  methodPath,
  RpcError,
  rejected,
  restExtensions,
} from "@corvo/transport";
import { isJwt } from "../auth/credential.js";
import type { Guard } from "../auth/guard.js";
import { Identity, Principal } from "../auth/principal.js";
import type { CodeqSettings } from "../config/codeq/settings.js";
import { Buckets, type LimitedOperation } from "./buckets.js";
import { CodeqCaller, eventTypesOf, namespaceOfToken, workerScopes } from "./caller.js";
import type { CodeqMetrics } from "./metrics.js";
import { staticTokensOf, verifierOf } from "./tokens.js";

/** The kind of token that a method needs. */
type Kind = "producer" | "worker" | "either" | "admin";

/** What a method requires of its caller. */
interface Requirement {
  kind: Kind;
  /** The scope that a worker's token must have. */
  scope?: string;
  /** The rate limit that the method counts against. */
  limit?: "producer" | "worker" | "admin";
}

const { method: task } = TaskService;
const { method: operation } = OperationService;
const claim: Requirement = { kind: "worker", scope: "codeq:claim", limit: "worker" };
const result: Requirement = { kind: "worker", scope: "codeq:result" };
const subscribe: Requirement = { kind: "worker", scope: "codeq:subscribe" };

const needs = new Map<string, Requirement>([
  [methodPath(task.createTask), { kind: "producer", limit: "producer" }],
  [methodPath(task.createTasks), { kind: "producer", limit: "producer" }],
  [methodPath(task.claimTask), claim],
  [methodPath(task.claimTasks), claim],
  [methodPath(task.heartbeatTask), { kind: "worker", scope: "codeq:heartbeat" }],
  [methodPath(task.abandonTask), { kind: "worker", scope: "codeq:abandon" }],
  [methodPath(task.nackTask), { kind: "worker", scope: "codeq:nack" }],
  [methodPath(task.submitResult), result],
  [methodPath(task.submitResults), result],
  [methodPath(task.getTask), { kind: "either" }],
  [methodPath(task.getTaskResult), { kind: "either" }],
  ...SubscriptionService.methods.map((method): [string, Requirement] => [methodPath(method), subscribe]),
  ...OperationService.methods.map((method): [string, Requirement] => [methodPath(method), { kind: "admin" }]),
  [methodPath(operation.cleanUpTasks), { kind: "admin", limit: "admin" }],
  [methodPath(operation.getRaftStatus), { kind: "either" }],
]);

const limited: Readonly<Record<"producer" | "worker" | "admin", LimitedOperation>> = {
  producer: "create_task",
  worker: "claim",
  admin: "cleanup",
};

/**
 * The permissions that a caller with a Corvo credential, such as an API key, needs in order to open each kind of codeQ
 * stream and keep it open.
 */
export const streamAccess = {
  producer: accessOf(WorkerService.method.enqueue, restExtensions),
  worker: accessOf(WorkerService.method.fetch, restExtensions),
};

/** How long, in milliseconds, a verified token is accepted from the cache before it is verified again. */
const knownMs = 60_000;
const knownMax = 10_000;

/**
 * A token to verify. `mayWait` says whether the verifier may wait for the identity provider's signing keys to be
 * downloaded.
 */
interface Check {
  token: string;
  mayWait: boolean;
}

interface Known {
  caller: CodeqCaller;
  untilMs: number;
}

/**
 * Authenticates callers of the codeQ-compatible API. A caller presents either a codeQ token, which is verified as the
 * codeQ settings specify, or a Corvo credential such as an API key. Rejections use the same error messages as codeQ.
 */
export class CodeqAccess {
  private readonly producer: TokenVerifier | undefined;
  private readonly worker: TokenVerifier | undefined;
  /** The hashes of the fixed tokens that the codeQ settings define for producers and workers. */
  private readonly staticTokens: ReadonlySet<string>;
  private readonly known = new Map<string, Known>();
  readonly buckets: Readonly<Record<"producer" | "worker" | "admin" | "webhook", Buckets>>;

  constructor(
    private readonly settings: CodeqSettings,
    private readonly nowMs: () => number,
    private readonly guard: Guard,
    metrics: CodeqMetrics,
  ) {
    this.producer = settings.producer && verifierOf(settings.producer, nowMs);
    this.worker = settings.worker && verifierOf(settings.worker, nowMs);
    this.staticTokens = new Set([settings.producer, settings.worker].flatMap(staticTokensOf).map(hashOf));
    const bucketsOf = (scope: keyof CodeqSettings["rateLimit"]): Buckets =>
      new Buckets(scope, settings.rateLimit[scope], nowMs, (...labels) => metrics.rateLimited(...labels));
    this.buckets = {
      producer: bucketsOf("producer"),
      worker: bucketsOf("worker"),
      admin: bucketsOf("admin"),
      webhook: bucketsOf("webhook"),
    };
  }

  /**
   * Returns an authentication function that also accepts codeQ tokens. It delegates to `usual`, the server's normal
   * authentication, for methods outside the codeQ API and for codeQ requests that use a Corvo credential.
   */
  before(usual: Authenticate): Authenticate {
    return (header, path, peer, call) => {
      const need = needs.get(path);
      if (need === undefined) return usual(header, path, peer, call);
      if (this.needsToken(header, path)) return this.admit(need, header, peer);
      const who = usual(header, path, peer, call);
      return who instanceof Promise ? who.then(asCodeqCaller) : asCodeqCaller(who);
    };
  }

  /** Reports whether a request is authenticated by a codeQ token instead of a Corvo credential. */
  needsToken(header: (name: string) => string | undefined, path: string): boolean {
    const need = needs.get(path);
    return need !== undefined && this.hasTokens(need.kind) && (header("x-api-key") ?? "") === "";
  }

  /**
   * Authenticates a request that has a codeQ token, without counting the request against the rate limit. Returns the
   * caller, or undefined if the request would be rejected. Call this method only if `needsToken` returns true.
   */
  async peek(header: (name: string) => string | undefined, path: string, peer: string): Promise<Principal | undefined> {
    const who = await this.admit({ ...needs.get(path)!, limit: undefined }, header, peer);
    return who instanceof RpcError ? undefined : who;
  }

  private hasTokens(kind: Kind): boolean {
    if (kind === "producer" || kind === "admin") return this.producer !== undefined;
    const acceptsProducers = kind === "either" || this.settings.allowProducerAsWorker;
    return this.worker !== undefined || (acceptsProducers && this.producer !== undefined);
  }

  private async admit(
    { kind, scope, limit }: Requirement,
    header: (name: string) => string | undefined,
    peer: string,
  ): Promise<CodeqCaller | RpcError> {
    try {
      const token = bearerOf(header("authorization"));
      this.rejectGuesses(token, header, peer);
      const caller = await this.callerOf(kind, token, isAdministrator(header("x-role")), peer);
      // The rate limit is checked after authentication. Each token has its own rate limit bucket, so a client could
      // otherwise fill the server's memory by inventing tokens.
      const buckets = limit && this.buckets[limit];
      const refusal = buckets?.isOn ? buckets.refusal(this.bucketOf(token), limited[limit!]) : undefined;
      if (refusal !== undefined) return refusal;
      if (scope !== undefined && !caller.rights.scopes.includes(scope)) return rejected("FORBIDDEN", "missing scope");
      return caller;
    } catch (cause) {
      if (cause instanceof RpcError) return cause;
      throw cause;
    }
  }

  /** Authenticates the token that opens a stream, and returns the caller. Throws if the token is rejected. */
  async authenticateStream(kind: "producer" | "worker", token: string, call: Call): Promise<CodeqCaller> {
    try {
      if (!this.hasTokens(kind)) return await this.withKey(kind, token, call);
      this.rejectGuesses(token, (name) => call.header(name), call.peer);
      return await this.callerOf(kind, token, false, call.peer);
    } catch (cause) {
      if (!(cause instanceof RpcError) || cause.reason !== "UNAUTHENTICATED") throw cause;
      throw rejected("UNAUTHENTICATED", `auth failed: ${cause.message}`);
    }
  }

  /**
   * Throws if the client has sent too many wrong tokens, and otherwise counts this token if it is wrong. Static tokens
   * can be short, so they get the same brute-force protection as API keys. This method must be synchronous, or many
   * concurrent guesses could pass the check before the first guess is counted.
   */
  private rejectGuesses(token: string, header: (name: string) => string | undefined, peer: string): void {
    const isBlocked = this.guard.blocked(header, peer);
    if (isBlocked !== undefined) throw isBlocked;
    // An invalid JWT does not count as a brute-force attempt, because honest clients also send invalid JWTs after their
    // identity provider has rotated its keys.
    if (!isJwt(token) && !this.staticTokens.has(hashOf(token))) this.guard.noteWrong(token, header, peer);
  }

  /**
   * Returns the key under which a valid token is rate limited. A JWT's signature is left out of the key, because a
   * client could otherwise evade the limit by encoding the same signature in different ways.
   */
  private bucketOf(token: string): string {
    const whole = hashOf(token);
    return this.staticTokens.has(whole) ? whole : hashOf(token.split(".", 2).join("."));
  }

  /** Authenticates a stream that was opened with a Corvo credential, as if the credential had been sent in a header. */
  private async withKey(kind: "producer" | "worker", key: string, call: Call): Promise<CodeqCaller> {
    const header = (name: string): string | undefined => (name === "x-api-key" ? key : call.header(name));
    const who = await this.guard.admit(header, call.peer, streamAccess[kind], call);
    if (who instanceof RpcError) throw who;
    return asCodeqCaller(who) as CodeqCaller;
  }

  private async callerOf(kind: Kind, token: string, hasAdminHeader: boolean, peer: string): Promise<CodeqCaller> {
    const caller = await this.ownerOf(kind, token, hasAdminHeader, peer);
    const refusal = this.guard.directory.refusalIfDeleted(caller.namespace);
    if (refusal !== undefined) throw refusal;
    return caller;
  }

  /** Verifies a token, unless that was done a moment ago. */
  private async ownerOf(kind: Kind, token: string, hasAdminHeader: boolean, peer: string): Promise<CodeqCaller> {
    const key = `${kind} ${hasAdminHeader} ${token}`;
    const known = this.known.get(key);
    if (known !== undefined && known.untilMs > this.nowMs()) return known.caller;
    const caller = await this.guard.providerWaits.during(peer, (mayWait) =>
      this.verify(kind, { token, mayWait }, hasAdminHeader),
    );
    if (this.known.size >= knownMax) this.known.clear();
    const { expiresAtMs } = caller.identity;
    const untilMs = this.nowMs() + knownMs;
    this.known.set(key, { caller, untilMs: expiresAtMs === 0 ? untilMs : Math.min(untilMs, expiresAtMs) });
    return caller;
  }

  private async verify(kind: Kind, check: Check, hasAdminHeader: boolean): Promise<CodeqCaller> {
    switch (kind) {
      case "producer":
        return this.asProducer(await verified(this.producer, check));
      case "admin": {
        const found = await verified(this.producer, check);
        if (!this.mayAdminister(found, hasAdminHeader)) throw rejected("UNAUTHENTICATED", "unauthorized. Admin only");
        return this.asProducer(found, "operator");
      }
      case "worker":
        return this.verifyWorker(check);
      case "either":
        return this.verifyWorker(check).catch(async (ofWorker) => {
          try {
            return this.asProducer(await verified(this.producer, check));
          } catch (cause) {
            throw [cause, ofWorker].find(isUndecided) ?? rejected("UNAUTHENTICATED", "invalid token");
          }
        });
    }
  }

  private async verifyWorker(check: Check): Promise<CodeqCaller> {
    try {
      const found = await verified(this.worker, check);
      const eventTypes = eventTypesOf(found);
      if (eventTypes.length === 0) throw rejected("UNAUTHENTICATED", "missing eventTypes");
      if (found.scopes.length === 0) throw rejected("UNAUTHENTICATED", "missing scope");
      return this.caller(found, "worker", found.scopes, eventTypes);
    } catch (cause) {
      if (!this.settings.allowProducerAsWorker || this.producer === undefined) throw cause;
      const found = await verified(this.producer, check).catch((ofProducer) => {
        throw isUndecided(ofProducer) ? ofProducer : cause;
      });
      return this.caller(found, "worker", workerScopes, ["*"]);
    }
  }

  private mayAdminister({ scopes, claims }: VerifiedToken, hasAdminHeader: boolean): boolean {
    const { role } = claims;
    const hasRole = typeof role === "string" && role !== "";
    if (scopes.includes("codeq:admin") || (hasRole && isAdministrator(role))) return true;
    return this.settings.isDevelopment && !hasRole && hasAdminHeader;
  }

  private asProducer(found: VerifiedToken, role = "worker"): CodeqCaller {
    return this.caller(found, role, [], []);
  }

  private caller(
    found: VerifiedToken,
    role: string,
    scopes: readonly string[],
    eventTypes: readonly string[],
  ): CodeqCaller {
    const { subject, issuer, expiresMs } = found;
    const namespace = namespaceOfToken(found, this.settings.tenancy);
    const identity = new Identity("key", `codeq ${issuer} ${subject}`);
    identity.name = subject;
    identity.role = role;
    identity.namespace = namespace;
    identity.expiresAtMs = expiresMs === undefined ? 0 : expiresMs + this.settings.allowedClockSkewMs;
    return new CodeqCaller({ identity, namespace }, { id: subject, scopes, eventTypes });
  }
}

async function verified(verifier: TokenVerifier | undefined, { token, mayWait }: Check): Promise<VerifiedToken> {
  if (verifier === undefined) throw rejected("UNAUTHENTICATED", "invalid token");
  try {
    return await verifier.verify(token, mayWait);
  } catch (cause) {
    if (cause instanceof TokenRejected) throw rejected("UNAUTHENTICATED", cause.message);
    if (cause instanceof VerifierUnavailable) throw rejected("UNAVAILABLE", cause.message);
    throw cause;
  }
}

/**
 * Reports whether an error means that the token could not be checked, for example because the identity provider is
 * down. Such a token may still be valid.
 */
function isUndecided(cause: unknown): boolean {
  return cause instanceof RpcError && cause.reason !== "UNAUTHENTICATED";
}

function hashOf(token: string): string {
  return hash("sha256", token, "base64");
}

function bearerOf(authorization: string | undefined): string {
  if (authorization === undefined || authorization === "")
    throw rejected("UNAUTHENTICATED", "missing Authorization header");
  const token = /^bearer\s+(\S+)\s*$/i.exec(authorization)?.[1];
  if (token === undefined) throw rejected("UNAUTHENTICATED", "invalid Authorization format");
  return token;
}

function isAdministrator(role: string | undefined): boolean {
  return role?.trim().toUpperCase() === "ADMIN";
}

/**
 * Caches the `CodeqCaller` that was built for each caller with a Corvo credential. An entry is rebuilt when the
 * credential's identity changes.
 */
const callers = new WeakMap<Principal, CodeqCaller>();

/**
 * Converts a caller with a Corvo credential to a `CodeqCaller`, which may do what its role allows within its own
 * namespace. Any other value, such as an authentication error, is returned unchanged.
 */
function asCodeqCaller(who: unknown): unknown {
  if (!(who instanceof Principal)) return who;
  const known = callers.get(who);
  if (known?.edition === who.identity.edition) return known;
  const rights = { id: who.name === "" ? "worker" : who.name, scopes: workerScopes, eventTypes: ["*"] };
  const caller = new CodeqCaller(who, rights, true);
  callers.set(who, caller);
  return caller;
}
