// Reads the `Retry-After` header of a response from an HTTP handler or a webhook's receiver. RFC 9110 defines it in
// section 10.2.3 as a whole number of seconds or a date, and the three forms of a date in section 5.6.7. `Date.parse`
// cannot read those: it takes one form for local time, and finds a date in texts such as "-5" and "1.5".

const months = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];
const month = `(?<month>${months.join("|")})`;
const time = String.raw`(?<hour>[01]\d|2[0-3]):(?<minute>[0-5]\d):(?<second>[0-5]\d|60)`;
const dateForms = [
  // Sun, 06 Nov 1994 08:49:37 GMT
  new RegExp(String.raw`^[A-Z][a-z]{2}, (?<day>\d\d) ${month} (?<year>\d{4}) ${time} GMT$`),
  // Sunday, 06-Nov-94 08:49:37 GMT
  new RegExp(String.raw`^[A-Z][a-z]+day, (?<day>\d\d)-${month}-(?<year>\d\d) ${time} GMT$`),
  // Sun Nov  6 08:49:37 1994
  new RegExp(String.raw`^[A-Z][a-z]{2} ${month} (?<day>[ \d]\d) ${time} (?<year>\d{4})$`),
];

/**
 * Returns how long a response asks us to wait, or undefined if it has no valid `Retry-After`. A date is compared with
 * the response's own `Date` if there is one, so the two clocks need not agree. The caller must limit the result.
 */
export function retryAfterMsOf(headers: { "retry-after"?: string; date?: string }, nowMs: number): number | undefined {
  const { "retry-after": value = "", date = "" } = headers;
  if (/^\d+$/.test(value)) return Number(value) * 1000;
  const retryAtMs = httpDateMs(value, nowMs);
  if (retryAtMs === undefined) return undefined;
  return Math.max(0, retryAtMs - (httpDateMs(date, nowMs) ?? nowMs));
}

function httpDateMs(text: string, nowMs: number): number | undefined {
  const parts = dateForms.map((form) => form.exec(text)?.groups).find(Boolean);
  if (parts === undefined) return undefined;
  const year = parts.year.length === 2 ? fullYear(Number(parts.year), nowMs) : Number(parts.year);
  const [day, hour, minute, second] = [parts.day, parts.hour, parts.minute, parts.second].map(Number);
  const midnightMs = Date.UTC(year, months.indexOf(parts.month), day);
  if (new Date(midnightMs).getUTCDate() !== day) return undefined;
  return midnightMs + ((hour * 60 + minute) * 60 + second) * 1000;
}

/** Returns the latest year with these last two digits that is at most 50 years ahead. */
function fullYear(digits: number, nowMs: number): number {
  const latest = new Date(nowMs).getUTCFullYear() + 50;
  return latest - ((latest - digits) % 100);
}
