// Detects requests that a browser sends on behalf of another website, which protects against cross-site request
// forgery.

type Headers = (name: string) => string | undefined;

/**
 * Returns the origin of the web page that sent a request. Returns undefined if the page belongs to this server, or if
 * the request did not come from a page. It relies on the `Origin` and `Sec-Fetch-Site` headers, which scripts cannot
 * forge. Both are needed, because some requests, such as those for images, have no `Origin`.
 */
export function otherOrigin(header: Headers): string | undefined {
  const origin = header("origin");
  if (origin !== undefined) return isSameHost(origin, header("host")) ? undefined : origin;
  const site = header("sec-fetch-site");
  return site === undefined || site === "same-origin" || site === "none" ? undefined : "another origin";
}

/**
 * Reports whether `origin` has the same host as the request's `Host` header. The scheme is ignored, because a proxy may
 * have terminated TLS.
 */
function isSameHost(origin: string, host: string | undefined): boolean {
  const plain = /^https?:\/\/([^/]+)$/i.exec(origin)?.[1].toLowerCase();
  return plain !== undefined && plain === host?.toLowerCase();
}
