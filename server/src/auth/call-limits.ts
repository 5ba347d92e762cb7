import type { BlockList } from "node:net";
import type { Clock } from "@corvo/protocol";
import type { RpcError } from "@corvo/transport";
import { clientAddress, clientNetwork } from "./addresses.js";
import type { HttpAccess } from "./http-access.js";
import type { Directory } from "./key-directory.js";
import type { Principal } from "./principal.js";
import { type Limits, RateLimiter } from "./token-buckets.js";

export interface CallLimitOptions {
  clock: Clock;
  /** `everybody`: also callers without a credential, by their network. */
  limits: Limits & { enabled: boolean; everybody: boolean };
  /** Proxies whose X-Forwarded-For is accepted. Undefined: none. */
  trustedProxies?: BlockList;
}

/** The rate limit of each credential. A namespace may have limits of its own. */
export class CallLimits {
  private readonly limiter = new RateLimiter(() => this.options.clock.monotonicMs());

  constructor(
    private readonly directory: Directory,
    private readonly options: CallLimitOptions,
  ) {}

  /** Counts a call. Undefined: it is allowed. */
  spend(
    { identity, overAll }: Principal,
    { action }: HttpAccess,
    cost: number,
    header: (name: string) => string | undefined,
    peer: string,
  ): RpcError | undefined {
    const { limits, trustedProxies } = this.options;
    if (!limits.enabled) return undefined;
    const kind = action === "read" ? "read" : "write";
    if (identity.credential === "none") {
      if (!limits.everybody) return undefined;
      const client = clientNetwork(clientAddress(header, peer, trustedProxies));
      return this.limiter.spend(`peer ${client}`, kind, cost, limits);
    }
    // Operators set the limits of namespaces, and must not lock out the admins who can undo that.
    const own = overAll ? undefined : this.directory.limitsOf(identity.namespace);
    return this.limiter.spend(
      `${identity.credential} ${identity.keyHash}`,
      kind,
      cost,
      own === undefined ? limits : { ...limits, ...own },
    );
  }
}
