/**
 * Parses a pattern in which `*` matches any text, including none. Each part between two `*` is searched once, at its
 * first possible position, so that additional `*` never make matching slower.
 */
export function readGlob(pattern: string): (text: string) => boolean {
  const parts = pattern.split("*");
  if (parts.length === 1) return (text) => text === pattern;
  const first = parts[0];
  const last = parts[parts.length - 1];
  const between = parts.slice(1, -1).filter((part) => part !== "");
  return (text) => {
    const end = text.length - last.length;
    // For long parts, `startsWith` takes several times as long.
    if (end < first.length || text.slice(0, first.length) !== first || text.slice(end) !== last) return false;
    let at = first.length;
    for (const part of between) {
      const found = text.indexOf(part, at);
      if (found === -1) return false;
      at = found + part.length;
    }
    return at <= end;
  };
}
