/**
 * Lower case and white space for ASCII only. JavaScript's own methods follow the Unicode tables of the running Node.js,
 * so two replicas with different versions could disagree.
 */

/** The text with `A` to `Z` in lower case. */
export function lowerAscii(text: string): string {
  return text.replace(/[A-Z]/g, (letter) => String.fromCharCode(letter.charCodeAt(0) + 32));
}

/** No word that requests choose from is longer. */
const wordCharsMax = 64;

/** A text for comparing it with words: trimmed and in lower case. A long one matches none, and keeps its case, which saves seconds. */
export function asciiWord(text: string): string {
  const word = trimAscii(text);
  return word.length > wordCharsMax ? word : lowerAscii(word);
}

/** The text without white space at its ends. */
export function trimAscii(text: string): string {
  let start = 0;
  let end = text.length;
  while (start < end && isSpace(text.charCodeAt(start))) start++;
  while (end > start && isSpace(text.charCodeAt(end - 1))) end--;
  return text.slice(start, end);
}

function isSpace(code: number): boolean {
  return code === 0x20 || (code >= 0x09 && code <= 0x0d);
}
