// Removes secrets from URLs before they appear in logs, traces or the audit log.

/** Replaces the key hash in a path with a placeholder, because a caller may have sent the key itself by mistake. */
export function withoutKey(path: string): string {
  return path.replace(/\/auth\/keys\/.+?(\/roles(?:\/[^/]*)?)?$/s, "/auth/keys/{key_hash}$1");
}
