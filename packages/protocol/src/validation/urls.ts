import type { Reason } from "../reasons.js";
import { type Violation, violation } from "./validate-request.js";

/**
 * Why the server cannot send requests to a URL. The messages are those of the specification (rest.md §6.5). A URL with
 * credentials is rejected because lists and logs would show them.
 */
export function urlViolation(text: string, field: string, reason: Reason): Violation | undefined {
  if (!/^https?:\/\//i.test(text)) return violation(reason, field, `${field} must start with http:// or https://`);
  let url: URL;
  try {
    url = new URL(text);
  } catch {
    return violation(reason, field, `${field} is invalid: ${JSON.stringify(text)}`);
  }
  return url.username !== "" || url.password !== ""
    ? violation(reason, field, `${field} must not have a user name or password`)
    : undefined;
}
