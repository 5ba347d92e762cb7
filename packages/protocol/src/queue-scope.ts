// A queue scope limits an API key to some queues. It is a comma-separated list of patterns in which `*` matches any
// text. This file parses, validates and compares scopes, and the single patterns that select queues for a worker, a
// limit or a command.
import { trimAscii } from "./ascii.js";

const patternsMax = 100;
/** A scope is matched against every queue in a list, so this limit and the next one keep each match fast. */
const wildcardPatternsMax = 25;
const searchedPartsMax = 4;
/** No queue name and no pattern is longer than this. */
const nameCharsMax = 4096;

/**
 * Overflow queues start with this prefix. They receive jobs from any queue of their namespace, so no scope includes
 * them.
 */
export const overflowPrefix = "corvo.overflow.";

/**
 * Returns a function that tests whether a queue is in a scope. Returns undefined for the empty scope, which allows all
 * queues.
 */
export function readQueueScope(scope: string): ((queue: string) => boolean) | undefined {
  if (scope === "") return undefined;
  const matches = matcherOf(scope);
  return (queue) => !queue.startsWith(overflowPrefix) && matches(queue);
}

function matcherOf(scope: string): (text: string) => boolean {
  const patterns = patternsOf(scope);
  const names = new Set(patterns.filter((one) => !hasWildcard(one)));
  const globs = patterns.filter(hasWildcard).map(readGlob);
  return (text) => text.length <= nameCharsMax && (names.has(text) || globs.some((matches) => matches(text)));
}

/** Returns the error message for an invalid scope, or undefined if the scope is valid. */
export function queueScopeFault(scope: string): string | undefined {
  if (scope === "") return undefined;
  const patterns = patternsOf(scope);
  if (patterns.length === 0)
    return 'The field "queue_scope" contains no queue. Add a pattern such as "emails.*", or omit the field to allow all queues.';
  if (patterns.some((one) => one.startsWith(overflowPrefix)))
    return `The field "queue_scope" cannot include an overflow queue. Remove the patterns that start with "${overflowPrefix}".`;
  if (patterns.length > patternsMax)
    return `The field "queue_scope" has more than ${patternsMax} patterns. Combine some of them with the wildcard "*".`;
  if (patterns.filter(hasWildcard).length > wildcardPatternsMax)
    return `The field "queue_scope" has more than ${wildcardPatternsMax} patterns that contain "*". Use fewer wildcard patterns.`;
  const searched = patterns.flatMap((one) => one.split("*").slice(1, -1)).filter((part) => part !== "");
  return searched.length > searchedPartsMax
    ? `The field "queue_scope" has more than ${searchedPartsMax} parts between two "*" characters. Use prefixes such as "emails.*" instead.`
    : undefined;
}

/** Reports whether the outer scope allows every queue that the inner scope allows. */
export function scopeWithin(inner: string, outer: string): boolean {
  if (outer === "") return true;
  const outside = matcherOf(outer);
  const patterns = patternsOf(inner);
  // A `*` of the inner pattern must be covered by a `*` of the outer one, which then also covers everything that it
  // matches.
  return patterns.length > 0 && patterns.every((one) => outside(one));
}

/** Returns a function that tests whether a queue matches one pattern. Like a scope, it never matches an overflow queue. */
export function readQueuePattern(pattern: string): (queue: string) => boolean {
  const matches = readGlob(pattern);
  return (queue) => matches(queue) && !queue.startsWith(overflowPrefix);
}

/** Reports whether some queue could both match a pattern, which must contain a wildcard, and be in a scope. */
export function overlapsScope(pattern: string, scope: string): boolean {
  const parts = pattern.split("*");
  const [first, last] = [parts[0], parts.at(-1)!];
  const overlaps = (other: string): boolean => {
    if (!hasWildcard(other)) return readGlob(pattern)(other);
    const [start, end] = [other.slice(0, other.indexOf("*")), other.slice(other.lastIndexOf("*") + 1)];
    return (first.startsWith(start) || start.startsWith(first)) && (last.endsWith(end) || end.endsWith(last));
  };
  return scope === "" || patternsOf(scope).some(overlaps);
}

const hasWildcard = (pattern: string): boolean => pattern.includes("*");

function patternsOf(scope: string): string[] {
  return scope
    .split(",")
    .map(trimAscii)
    .filter((one) => one !== "");
}

/**
 * Compiles a pattern in which `*` matches any text, including none. Each part between two `*` is matched at its first
 * possible position and never again, so matching does not backtrack.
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
