// Decides which rate limit applies to a call, and counts the call against it.

import type { BlockList } from "node:net";
import type { Clock } from "@corvo/protocol";
import type { RpcError } from "@corvo/transport";
import { clientAddress, clientNetwork } from "../util/addresses.js";
import type { HttpAccess } from "./http-access.js";
import type { Directory } from "./key-directory.js";
import type { Principal } from "./principal.js";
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
    { identity, overAll, token }: Principal,
    { action }: HttpAccess,
    cost: number,
    header: (name: string) => string | undefined,
    peer: string,
    isDenied = false,
  ): RpcError | undefined {
    const { limits, trustedProxies } = this.options;
    const kind = action === "read" ? "read" : "write";
    if (identity.credential === "none") {
      if (!limits.enabled) return undefined;
      const client = clientNetwork(clientAddress(header, peer, trustedProxies));
      return this.limiter.spend(`peer ${client}`, kind, cost, limits);
    }
    // Admins of the whole server are exempt from a namespace's rate limits, so that a user with the `operator` role
    // cannot lock the admins out by setting a tiny limit.
    const own = overAll ? undefined : this.directory.limitsOf(identity.namespace);
    if (!limits.enabled && !isDenied && !setsLimit(own, kind)) return undefined;
    // All job tokens that were created with one API key share a rate limit, which is separate from the key's own limit.
    // Browsers that use the tokens therefore cannot use up the key's limit.
    return this.limiter.spend(
      `${token ? "tokens of" : identity.credential} ${identity.keyHash}`,
      kind,
      cost,
      own === undefined ? limits : { ...limits, ...own },
    );
  }
}

function setsLimit(own: Partial<Limits> | undefined, kind: "read" | "write"): boolean {
  return (kind === "read" ? (own?.readRps ?? own?.readBurst) : (own?.writeRps ?? own?.writeBurst)) !== undefined;
}
