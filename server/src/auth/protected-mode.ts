// Protects a server whose authentication is off, by accepting only requests from its own machine.

import type { BlockList } from "node:net";
import { type RpcError, rejected } from "@corvo/transport";
import { clientAddress, isIn, isLoopback, namesClient, plainAddress } from "../util/addresses.js";
import { otherOrigin } from "./page-origin.js";

type Headers = (name: string) => string | undefined;

/**
 * Accepts only requests from processes on the same machine. A local browser could send requests on behalf of a remote
 * website, so those are rejected too. Such requests are recognized by their `Origin` header or, if the website's domain
 * was pointed at this machine (DNS rebinding), by their `Host` header.
 */
export class ProtectedMode {
  /** Caches the last `Host` header that was accepted, so that the same value is not checked again. */
  private localHost: string | undefined;

  constructor(
    private readonly trustedProxies: BlockList | undefined,
    /** The origins from `--cors-origins`, whose pages may call the server. The wildcard `*` has no effect here. */
    private readonly origins: readonly string[],
  ) {}

  /** Returns an error if the request does not come from this machine, or undefined if the request is accepted. */
  refusal(header: Headers, peer: string): RpcError | undefined {
    const source = this.source(header, peer);
    if (source === undefined) return undefined;
    return rejected(
      "PROTECTED_MODE",
      `Authentication is off, so this server only accepts requests from its own machine, but this request ${source}. Create an API key on that machine (corvo key create admin --role admin) and send it with your requests, or start the server with --insecure-open.`,
    );
  }

  /** Explains why a request does not count as local, for use in the error message. Returns undefined if it is local. */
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

/**
 * The headers that show that a request came through a proxy. A proxy on this machine has a local address, but may
 * forward requests from anywhere.
 */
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
 * Reports whether a `Host` header can only refer to the client's own machine. `localhost` is safe, because browsers
 * never resolve it through DNS. `0.0.0.0` is rejected although it is local, because browsers omit the headers that
 * reveal a cross-site request when they call that address.
 */
function isLocalHost(host: string): boolean {
  const name = host
    .replace(/:\d*$/, "")
    .replace(/^\[(.*)\]$/, "$1")
    .replace(/\.$/, "")
    .toLowerCase();
  return name === "localhost" || name.endsWith(".localhost") || isLoopback(name);
}
