// Detects requests that a browser sends on behalf of another website, which protects against cross-site request
// forgery.

type Headers = (name: string) => string | undefined;

/**
 * Returns the origin of the web page that sent a request, or undefined if that is this server or the request is not
 * from a page. Scripts cannot forge the headers that are used here. Some requests, such as those for images, have no
 * `Origin`, so `Sec-Fetch-Site` is checked too.
 */
export function otherOrigin(header: Headers): string | undefined {
  const origin = header("origin");
  if (origin !== undefined) return isSameHost(origin, header("host")) ? undefined : origin;
  const site = header("sec-fetch-site");
  return site === undefined || site === "same-origin" || site === "none" ? undefined : "another origin";
}

/**
 * Reports whether an origin names the host of the request. The scheme is ignored, because a proxy may have terminated
 * TLS.
 */
function isSameHost(origin: string, host: string | undefined): boolean {
  const plain = /^https?:\/\/([^/]+)$/i.exec(origin)?.[1].toLowerCase();
  return plain !== undefined && plain === host?.toLowerCase();
}
