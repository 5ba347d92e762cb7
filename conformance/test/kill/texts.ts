// The texts that fault tests put into payloads, checkpoints and results. A text depends only on its label, so a test can
// check every byte that comes back without having kept it.
import { createHash } from "node:crypto";

/** Values of 1 KiB or more stay on disk. Half of these lengths are far below that, one is close, and the others are above. */
const lengths = [0, 0, 0, 40, 200, 200, 900, 1500, 1500, 4000, 10_000, 10_000];
/** A few texts are larger than the log segments of the tests. */
const rareLength = 70_000;

/** Returns `length` characters, of which no part appears in the text of another label. */
export function textOf(label: string, length = lengthOf(label)): string {
  const outputLength = Math.ceil((length * 3) / 4);
  return createHash("shake128", { outputLength }).update(label).digest("base64url").slice(0, length);
}

function lengthOf(label: string): number {
  const [kind, extra, rare] = createHash("md5").update(label).digest();
  return rare < 3 ? rareLength : lengths[kind % lengths.length] + (extra >> 1);
}

/** Describes where a text differs from the expected one, without repeating either. Returns undefined if they are equal. */
export function differenceOf(actual: string, expected: string): string | undefined {
  if (actual === expected) return undefined;
  let at = 0;
  while (actual[at] === expected[at]) at++;
  const excerpt = (text: string): string => JSON.stringify(text.slice(at, at + 30));
  return `has ${actual.length} characters instead of ${expected.length}, and ${excerpt(actual)} instead of ${excerpt(expected)} at ${at}`;
}
