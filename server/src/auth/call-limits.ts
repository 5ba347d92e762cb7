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
  /** The server's limits. Unless they are enabled, they only supply the values that a namespace's own limits leave out. */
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
   * Counts a call, and returns an error if it exceeds the limit. Set `isDenied` for a call that lacks a permission.
   * Such a call writes a log line, so it is limited even if rate limits are off.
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
    // Admins of the whole server are exempt from a namespace's limits, so that an operator cannot lock them out.
    const own = overAll ? undefined : this.directory.limitsOf(identity.namespace);
    if (!limits.enabled && !isDenied && !setsLimit(own, kind)) return undefined;
    // A key's job tokens share a limit of their own, so that browsers cannot use up the application's.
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
