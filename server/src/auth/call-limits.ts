// Decides which rate limit applies to a call, and counts the call against it.

import type { BlockList } from "node:net";
import type { Clock } from "@corvo/protocol";
import type { Call, RpcError } from "@corvo/transport";
import { clientAddress, clientNetwork } from "../util/addresses.js";
import type { HttpAccess } from "./http-access.js";
import type { Directory } from "./key-directory.js";
import { type Principal, principalOf } from "./principal.js";
import { type Limits, RateLimiter } from "./token-buckets.js";

export interface CallLimitOptions {
  clock: Clock;
  /**
   * The server-wide rate limits. If `enabled` is false, they are not enforced. A namespace that sets its own limits is
   * still limited, and takes any values that it omits from here.
   */
  limits: Limits & { enabled: boolean };
  /** The proxies whose `X-Forwarded-For` header is trusted. By default, none is. */
  trustedProxies?: BlockList;
}

/**
 * Enforces a rate limit for each credential. There is no limit unless the server's flags or the credential's namespace
 * set one.
 */
export class CallLimits {
  private readonly limiter = new RateLimiter(() => this.options.clock.monotonicMs());

  constructor(
    private readonly directory: Directory,
    private readonly options: CallLimitOptions,
  ) {}

  /**
   * Counts a call against the rate limit, and returns an error if the limit is exceeded. Set `isDenied` if the caller
   * lacks the permission for the call. An authenticated caller's denied calls are limited even if rate limits are
   * turned off, because each denial writes a log line.
   */
  spend(
    principal: Principal,
    { action }: HttpAccess,
    cost: number,
    header: (name: string) => string | undefined,
    peer: string,
    isDenied = false,
  ): RpcError | undefined {
    const kind = action === "read" ? "read" : "write";
    const limit = this.limitOf(principal, kind, header, peer, isDenied);
    return limit && this.limiter.spend(limit.client, kind, cost, limit.limits);
  }

  /**
   * Notes that a read in a frame has been counted, but must be sent again as a request of its own. That request is then
   * free. The token is not simply returned, because reads in frames could otherwise be repeated without any limit.
   */
  prepayRead(call: Call): void {
    const limit = this.limitOf(principalOf(call)!, "read", (name) => call.header(name), call.peer);
    if (limit) this.limiter.prepayRead(limit.client, limit.limits.readBurst);
  }

  /** Reports whether a read has already been counted in a frame. See `prepayRead`. */
  takePrepaidRead(principal: Principal, header: (name: string) => string | undefined, peer: string): boolean {
    const limit = this.limitOf(principal, "read", header, peer);
    return limit !== undefined && this.limiter.takePrepaidRead(limit.client);
  }

  /** Returns the limits that apply to a call, with the name of the client that they count. */
  private limitOf(
    { identity, overAll, token }: Principal,
    kind: "read" | "write",
    header: (name: string) => string | undefined,
    peer: string,
    isDenied = false,
  ): { client: string; limits: Limits } | undefined {
    const { limits, trustedProxies } = this.options;
    if (identity.credential === "none") {
      if (!limits.enabled) return undefined;
      return { client: `peer ${clientNetwork(clientAddress(header, peer, trustedProxies))}`, limits };
    }
    // Admins of the whole server are exempt from a namespace's rate limits, so that a user with the `operator` role
    // cannot lock the admins out by setting a tiny limit.
    const own = overAll ? undefined : this.directory.limitsOf(identity.namespace);
    if (!limits.enabled && !isDenied && !setsLimit(own, kind)) return undefined;
    // All job tokens that were created with one API key share a rate limit, which is separate from the key's own limit.
    // Browsers that use the tokens therefore cannot use up the key's limit.
    return {
      client: `${token ? "tokens of" : identity.credential} ${identity.keyHash}`,
      limits: own === undefined ? limits : { ...limits, ...own },
    };
  }
}

function setsLimit(own: Partial<Limits> | undefined, kind: "read" | "write"): boolean {
  return (kind === "read" ? (own?.readRps ?? own?.readBurst) : (own?.writeRps ?? own?.writeBurst)) !== undefined;
}
