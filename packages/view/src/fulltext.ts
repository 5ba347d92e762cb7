// Translates a full-text search into conditions on a job's payload and tags.

import type { PayloadTest } from "./filter.js";
import type { Condition } from "./jq.js";
import { jsonContains, jsonHasWords } from "./json-text.js";
import { termOfWord, termsOfPart, wordsOf } from "./words.js";

/**
 * Matches the jobs that have all the words of a text. Parts that consist of several words, like `order_1` or
 * `ada@example.com`, must also occur as they are written. Returns undefined if the text has no words.
 */
export function allWordsTest(text: string): PayloadTest | undefined {
  const words = wordsOf(text).sort((a, b) => b.length - a.length);
  if (words.length === 0) return undefined;
  const compounds = new Set(text.split(/\s+/).filter((part) => /[^\p{L}\p{N}\p{Co}]/u.test(part)));
  return {
    conditions: [...Array.from(compounds, contains), jsonHasWords(["j.payload", "j.tags"], words)],
    terms: words.map(termOfWord),
    searchesTags: true,
  };
}

/** Matches the jobs that have a text anywhere in their payload or tags, and all jobs of the queues `named`. */
export function anywhereTest(text: string, named: readonly number[]): PayloadTest {
  const { sql, values } = contains(text);
  const conditions = [{ sql: `j.queue IN (${named.join(", ")}) OR ${sql}`, values }];
  return { conditions, terms: termsOfPart(text), searchesTags: true };
}

function contains(text: string): Condition {
  const payload = jsonContains("j.payload", text);
  const tags = jsonContains("j.tags", text);
  return { sql: `((${payload.sql}) OR (${tags.sql}))`, values: [...payload.values, ...tags.values] };
}
