// Splits text into words and into the terms of the text index. Scans and the index use the same rules, so a search
// returns the same jobs with and without the index.

import { includes } from "./includes.js";

const word = /[\p{L}\p{N}\p{Co}]+/gu;
/** A longer word is indexed by its start. */
const termCharsMax = 64;

/**
 * Removes case, and the accents of Latin letters. Each character is converted by itself, so if a text contains another
 * one, the same holds for the converted texts.
 */
function folded(text: string): string {
  if (!/[\u0080-\uffff]/.test(text)) return text.toLowerCase();
  return text
    .replace(/[\u00c0-\u024f\u1e00-\u1eff]/g, (letter) => letter.normalize("NFD")[0])
    .replace(/[\u0300-\u036f]/g, "")
    .toLowerCase()
    .replaceAll("ς", "σ");
}

/** Returns the distinct words of a text, in lower case and without accents. */
export function wordsOf(text: string): string[] {
  return [...new Set(folded(text).match(word))];
}

/** Reports whether a text has all of these words, which come from `wordsOf`. */
export function hasWords(text: string, words: readonly string[]): boolean {
  const all = folded(text);
  // This rules out most texts much faster than splitting them would.
  if (!words.every((one) => includes(all, one))) return false;
  const missing = new Set(words);
  for (const [found] of all.matchAll(word)) if (missing.delete(found) && missing.size === 0) return true;
  return false;
}

/** Returns the terms under which a text is indexed: its words, and every three consecutive characters of a word. */
export function termsOfText(text: string): string[] {
  const terms = new Set<string>();
  for (const [found] of folded(text).matchAll(word)) {
    const term = termOfWord(found);
    if (terms.has(term) && term === found) continue;
    terms.add(term);
    for (const trigram of trigramsOf(found)) terms.add(trigram);
  }
  return [...terms];
}

export function termOfWord(one: string): string {
  return one.slice(0, termCharsMax);
}

/** Returns terms that every text has if it contains this part. A word at either end of the part may be incomplete. */
export function termsOfPart(part: string): string[] {
  const text = folded(part);
  const words: string[] = [];
  const trigrams: string[] = [];
  for (const { 0: found, index } of text.matchAll(word)) {
    if (index > 0 && index + found.length < text.length) words.push(termOfWord(found));
    else trigrams.push(...trigramsOf(termOfWord(found)));
  }
  return [...new Set([...words, ...trigrams])];
}

function* trigramsOf(one: string): Generator<string> {
  for (let at = 0; at + 3 <= one.length; at++) yield one.slice(at, at + 3);
}
