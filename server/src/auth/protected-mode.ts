import type { BlockList } from "node:net";
import { type RpcError, rejected } from "@corvo/transport";
import { clientAddress, isIn, isLoopback, namesClient, plainAddress } from "../util/addresses.js";
import { otherOrigin } from "./page-origin.js";

type Headers = (name: string) => string | undefined;

/**
 * Before a credential exists, only programs on the same machine are served. A browser on that machine is one too, so
 * requests of other pages are rejected: they have a different `Origin` or, if a domain was pointed to this machine (DNS
 * rebinding), a different `Host`.
 */
export class ProtectedMode {
  /** The last accepted `Host`. */
  private localHost: string | undefined;

  constructor(
    private readonly trustedProxies: BlockList | undefined,
    /**
     * Origins whose pages may call the server, from `--cors-origins`. `*` has no effect here, because it names no page.
     */
    private readonly origins: readonly string[],
  ) {}

  /** Undefined: the request is accepted. */
  refusal(header: Headers, peer: string): RpcError | undefined {
    const source = this.source(header, peer);
    if (source === undefined) return undefined;
    return rejected(
      "PROTECTED_MODE",
      `Authentication is off, so this server only accepts requests from its own machine, but this request ${source}. Create an API key on that machine (corvo key create admin --role admin) and send it with your requests, or start the server with --insecure-open.`,
    );
  }

  /** Why the source of a request is not accepted. */
  private source(header: Headers, peer: string): string | undefined {
    if (!isLoopback(peer) && !this.isTrusted(peer)) return `comes from ${plainAddress(peer) || "an unknown address"}`;
    const forwarding = forwardingHeaders.find((name) => header(name) !== undefined);
    const client = forwarding === undefined ? peer : clientAddress(header, peer, this.trustedProxies);
    if (!isLoopback(client) || (forwarding !== undefined && !(this.isTrusted(peer) && namesClient(header))))
      return `came through a proxy (${forwarding ?? plainAddress(peer)})`;
    const host = header("host");
    if (host !== undefined && host !== this.localHost) {
      if (!isLocalHost(host)) return `is addressed to the host "${host.slice(0, 255)}"`;
      this.localHost = host;
    }
    const origin = otherOrigin(header);
    return origin === undefined || this.origins.includes(origin)
      ? undefined
      : `comes from a web page of ${origin.slice(0, 255)}`;
  }

  private isTrusted(address: string): boolean {
    return this.trustedProxies !== undefined && isIn(this.trustedProxies, address);
  }
}

/** A proxy on this machine may forward requests from anywhere. */
const forwardingHeaders = [
  "x-forwarded-for",
  "forwarded",
  "x-real-ip",
  "x-forwarded-host",
  "x-forwarded-proto",
  "via",
  "true-client-ip",
] as const;

/**
 * True if a `Host` header can only mean the machine of the client. Browsers never use DNS for `localhost`. `0.0.0.0`
 * also reaches the machine, but browsers then do not send the origin of the page.
 */
function isLocalHost(host: string): boolean {
  const name = host
    .replace(/:\d*$/, "")
    .replace(/^\[(.*)\]$/, "$1")
    .replace(/\.$/, "")
    .toLowerCase();
  return name === "localhost" || name.endsWith(".localhost") || isLoopback(name);
}
