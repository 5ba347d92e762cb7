// Adds the CORS headers that let pages from other origins call the API.

import type { IncomingHttpHeaders } from "node:http";

const exposed =
  "Corvo-Log-Index, Corvo-Stale, Corvo-Warning, X-Request-Id, Retry-After, Server-Timing, Grpc-Status, Grpc-Message, Grpc-Status-Details-Bin";
const accepted = [
  ...[
    "Content-Type",
    "Authorization",
    "X-API-Key",
    "X-Corvo-Namespace",
    "X-Corvo-Namespace-Must-Exist",
    "X-Corvo-No-Stale-Reads",
    "Idempotency-Key",
    "X-Request-Id",
    "X-Corvo-Client-Name",
  ],
  ...[
    "X-Corvo-Client-Version",
    "Connect-Protocol-Version",
    "Connect-Timeout-Ms",
    "Grpc-Timeout",
    "X-Grpc-Web",
    "X-User-Agent",
    "Last-Event-ID",
  ],
].join(", ");

/** Describes credentials that are made for web pages. An `EventSource` cannot set headers, so it sends them as `?token=`. */
export interface BrowserTokens {
  /** Moves the token from a URL into the request's headers, and returns the URL without it. */
  moveToHeader(url: string, headers: IncomingHttpHeaders): string;
  /** Reports whether a page of any origin may read the response to this request. */
  allowsAnyOrigin(url: string, headers: IncomingHttpHeaders, verb: string): boolean;
}

export function mayHaveToken(url: string): boolean {
  return url.includes("token=");
}

/**
 * The origins whose pages may read responses. Browsers block all other origins, because their responses lack these
 * headers.
 */
export class Cors {
  private readonly origins: ReadonlySet<string>;

  /** Takes origins as browsers send them, such as `https://app.example.com`, or `*` for every origin. */
  constructor(
    origins: readonly string[],
    private readonly tokens?: BrowserTokens,
  ) {
    this.origins = new Set(origins);
  }

  /** Call this before anything else looks at a request, and continue with the URL that it returns. */
  takeToken(url: string, request: IncomingHttpHeaders): string {
    return this.tokens !== undefined && mayHaveToken(url) ? this.tokens.moveToHeader(url, request) : url;
  }

  /** Returns the CORS headers for a response, or undefined if the request has no allowed origin. */
  headers(request: IncomingHttpHeaders, verb: string, url: string): Record<string, string> | undefined {
    const { origin } = request;
    if (origin === undefined) return undefined;
    if (!(this.origins.has(origin) || this.origins.has("*") || this.tokens?.allowsAnyOrigin(url, request, verb)))
      return undefined;
    const allowed = { "access-control-allow-origin": origin, "access-control-expose-headers": exposed, vary: "Origin" };
    if (verb !== "OPTIONS") return allowed;
    return {
      ...allowed,
      "access-control-allow-methods": "GET, POST, PUT, DELETE, OPTIONS",
      "access-control-allow-headers": accepted,
      "access-control-max-age": "7200",
    };
  }
}
