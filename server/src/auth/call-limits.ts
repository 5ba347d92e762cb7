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
  /** Proxies whose X-Forwarded-For is accepted. Undefined: none. */
  trustedProxies?: BlockList;
}

/** The rate limit of each credential. There is none unless the server's flags or the credential's namespace set one. */
export class CallLimits {
  private readonly limiter = new RateLimiter(() => this.options.clock.monotonicMs());

  constructor(
    private readonly directory: Directory,
    private readonly options: CallLimitOptions,
  ) {}

  /** Counts a call. Undefined: it is allowed. `isDenied`: the call writes a log line, so it is limited even if limits are off. */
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
    // Operators set the limits of namespaces, and must not lock out the admins who can undo that.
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
