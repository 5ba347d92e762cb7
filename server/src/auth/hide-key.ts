/** A path for logs and spans. By mistake, a caller can write a key where its hash belongs. */
export function withoutKey(path: string): string {
  return path.replace(/\/auth\/keys\/.+?(\/roles(?:\/[^/]*)?)?$/s, "/auth/keys/{key_hash}$1");
}

/** The same for a query. No method reads a key from there. */
export function withoutKeyIn(query: string): string {
  return query.replace(/(^|&)((?:api_?)?key)=[^&]*/gi, "$1$2=");
}
