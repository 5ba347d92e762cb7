// A substring search that a crafted payload cannot slow down.

/**
 * V8 needs linear time for parts of this length. For longer ones, such as `aaa…b…aaa` in `aaa…aaa`, its time grows with
 * the product of both lengths: seconds for one payload.
 */
const quickCharsMax = 250;

/** Whether a text contains another one, like `text.includes(part)`, in linear time. */
export function includes(text: string, part: string): boolean {
  if (part.length <= quickCharsMax) return text.includes(part);
  const next = restartsOf(part);
  let matched = 0;
  for (let at = text.indexOf(part[0]); at >= 0 && at < text.length; at++) {
    const code = text.charCodeAt(at);
    while (matched > 0 && part.charCodeAt(matched) !== code) matched = next[matched];
    if (part.charCodeAt(matched) === code && ++matched === part.length) return true;
  }
  return false;
}

let last: { part: string; next: Int32Array } | undefined;

/**
 * For each number of matched characters, how many of them still match after the next one differs (Knuth, Morris, Pratt).
 * A search compares all jobs with the same part.
 */
function restartsOf(part: string): Int32Array {
  if (last?.part === part) return last.next;
  const next = new Int32Array(part.length + 1);
  for (let at = 1, matched = 0; at < part.length; at++) {
    while (matched > 0 && part.charCodeAt(matched) !== part.charCodeAt(at)) matched = next[matched];
    if (part.charCodeAt(matched) === part.charCodeAt(at)) matched++;
    next[at + 1] = matched;
  }
  last = { part, next };
  return next;
}
