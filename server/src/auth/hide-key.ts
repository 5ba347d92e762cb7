// Removes secrets from URLs before they appear in logs, traces or the audit log.

/** Replaces the key hash in a path with a placeholder, because a caller may have sent the key itself by mistake. */
export function withoutKey(path: string): string {
  return path.replace(/\/auth\/keys\/.+?(\/roles(?:\/[^/]*)?)?$/s, "/auth/keys/{key_hash}$1");
}

/**
 * Removes API keys and tokens from a query string. This also covers a job token that was sent by mistake to a route
 * that does not accept tokens.
 */
export function withoutKeyIn(query: string): string {
  return query.replace(/(^|&)((?:api_?)?key|token)=[^&]*/gi, "$1$2=");
}
