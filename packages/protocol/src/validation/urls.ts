import type { Reason } from "../reasons.js";
import { quoted } from "../refusal.js";
import { type ValidationOptions, type Violation, violation } from "./validate-request.js";

/** Scheme, any user, then host and port in printable ASCII without `%`: at most as long as a name of DNS with a port. */
const plainStart = /^https?:\/\/(?:[^/\\?#]*@)?(?:(?![%/\\?#@])[!-~]){1,261}(?:[/?#]|$)/i;

/**
 * Parses an HTTP URL that a caller has sent. Undefined: it is none, or its host is not written in ASCII. Converting other hosts to
 * Punycode (RFC 3492) takes quadratic time: 2 ms for one of 2 KiB.
 */
export function parseHttpUrl(text: string): URL | undefined {
  if (!plainStart.test(text)) return undefined;
  try {
    return new URL(text);
  } catch {
    return undefined;
  }
}

/**
 * Why the server cannot send requests to a URL. The messages are those of the specification (rest.md §6.5). A URL with
 * credentials is rejected because lists and logs would show them.
 */
export function urlViolation(
  text: string,
  field: string,
  reason: Reason,
  checkHost?: ValidationOptions["checkHost"],
): Violation | undefined {
  if (!/^https?:\/\//i.test(text)) return violation(reason, field, `${field} must start with http:// or https://`);
  const url = parseHttpUrl(text);
  if (url === undefined) {
    const hint = /^https?:\/\/[^/?#]*[^ -~]/i.test(text) ? "; write its host in Punycode (xn--)" : "";
    return violation(reason, field, `${field} is invalid: ${quoted(text)}${hint}`);
  }
  if (url.username !== "" || url.password !== "")
    return violation(reason, field, `${field} must not have a user name or password`);
  const why = checkHost?.(url.hostname);
  return why === undefined ? undefined : violation(reason, field, `${field}: ${why}`);
}
