import type { OutgoingHttpHeaders } from "node:http";

/** Well below the 64 KiB at which nghttp2 ends a session. The longest error of this server has 18,000. */
const valueCharsMax = 20_000;

/** For a response on a session that many callers share: a value that would end it is replaced. */
export function withShortValues(headers: OutgoingHttpHeaders): OutgoingHttpHeaders {
  let short = headers;
  for (const name in headers)
    if (String(headers[name]).length > valueCharsMax) short = { ...short, [name]: "too long" };
  return short;
}
