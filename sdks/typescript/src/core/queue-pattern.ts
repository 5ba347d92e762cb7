// Matches queue names against a pattern in the same way as the server.

/** Reports whether a queue's name matches a pattern that contains at least one `*`. */
export function matchesPattern(pattern: string, queue: string): boolean {
  const [first, ...parts] = pattern.split("*");
  const last = parts.pop() ?? "";
  let at = first.length;
  for (const part of parts) {
    const found = queue.indexOf(part, at);
    if (found === -1) return false;
    at = found + part.length;
  }
  return queue.startsWith(first) && queue.endsWith(last) && at <= queue.length - last.length;
}

/** Describes a worker's queues for people: its patterns, and the first of the queues that they do not match. */
export function shortQueueList(queues: readonly string[], patterns: readonly string[], separator: string): string {
  const all = [...patterns, ...queues.filter((queue) => !patterns.some((pattern) => matchesPattern(pattern, queue)))];
  const rest = all.splice(10).length;
  return all.join(separator) + (rest > 0 ? ` and ${rest} more` : "");
}
