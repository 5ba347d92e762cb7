/** A path for logs and spans. By mistake, a caller can write a key where its hash belongs. */
export function withoutKey(path: string): string {
  return path.replace(/\/auth\/keys\/.+?(\/roles(?:\/[^/]*)?)?$/s, "/auth/keys/{key_hash}$1");
}

/** The same for a query. It also hides a job token that was sent to a route that does not accept one. */
export function withoutKeyIn(query: string): string {
  return query.replace(/(^|&)((?:api_?)?key|token)=[^&]*/gi, "$1$2=");
}
