/** Values of the parts of a path that start with a colon in the pattern. */
export type Params = Readonly<Record<string, string>>;

/** Compares a path with a pattern like `queues/:name`. Undefined: they differ, or the path is badly encoded. */
export function match(pattern: string, path: string): Params | undefined {
  const wanted = pattern.split("/");
  const parts = path.replace(/\/$/, "").split("/");
  if (wanted.length !== parts.length) return undefined;
  const params: Record<string, string> = {};
  for (const [i, part] of wanted.entries()) {
    if (!part.startsWith(":")) {
      if (part !== parts[i]) return undefined;
      continue;
    }
    try {
      params[part.slice(1)] = decodeURIComponent(parts[i]);
    } catch {
      return undefined;
    }
  }
  return params;
}
