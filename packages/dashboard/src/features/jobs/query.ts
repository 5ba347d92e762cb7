// Parses and edits the queries of the job search.
import { fromJson, type JsonObject, type MessageInitShape } from "@bufbuild/protobuf";
import { type SearchJobsRequest, SearchJobsRequestSchema } from "@corvo/gen/corvo/v1/search_pb.js";
import { startsWithCondition, type Term, termsOf, unquoted, WhereError, whereFilter } from "@corvo/sdk/where";
import { exactly } from "../../words/conditions.js";
import { objectOf } from "../../words/untrusted.js";

/** A query as the box shows it, and as the server gets it. */
export interface Query {
  terms: readonly Term[];
  /**
   * The time from which ages in the query were calculated. Requests that count or change the same jobs must use it too.
   */
  nowMs: number;
  /** The search request. It is undefined if the query is invalid, and `fault` then has the error. */
  request?: MessageInitShape<typeof SearchJobsRequestSchema>;
  fault?: { message: string; hint: string };
}

/** Parses a query. Ages in it are calculated from `nowMs`. */
export function readQuery(text: string, nowMs: number): Query {
  if (text.trim() === "") return { terms: [], nowMs, request: {} };
  try {
    const terms = termsOf(text);
    const request: SearchJobsRequest = fromJson(SearchJobsRequestSchema, whereFilter(text, nowMs) as JsonObject);
    return { terms, nowMs, request };
  } catch (cause) {
    if (cause instanceof WhereError) return { terms: [], nowMs, fault: cause };
    throw cause;
  }
}

/** Adds what the user has typed. A bare word is an id, or text in the payload. */
export function addTerm(text: string, typed: string): string {
  const word = typed.trim();
  const term = startsWithCondition(word) ? word : word.startsWith("job_") ? `id:${word}` : `payload~${exactly(word)}`;
  return `${text} ${term}`.trim();
}

/** If a condition's value could be a job's key, returns the queries that search for it as another kind of key. */
export function keySearches(query: Pick<Query, "terms">): { kind: string; text: string }[] {
  const term = query.terms.findLast(({ name }) => ["payload", "key", "idempotency"].includes(name));
  if (term === undefined) return [];
  const others = { terms: query.terms.filter((other) => other !== term) };
  return Object.entries({ key: "unique key", idempotency: "idempotency key" })
    .filter(([name]) => name !== term.name)
    .map(([name, kind]) => ({ kind, text: setTerm(others, name, term.value) }));
}

export function withoutTerm(query: Pick<Query, "terms">, name: string): string {
  return query.terms
    .filter((term) => term.name !== name)
    .map((term) => term.text)
    .join(" ");
}

/** Replaces or removes the only condition with this name. */
export function setTerm(query: Pick<Query, "terms">, name: string, value: string): string {
  return `${withoutTerm(query, name)} ${value === "" ? "" : `${name}:${exactly(value)}`}`.trim();
}

export function removeTerm(query: Query, gone: Term): string {
  return query.terms
    .filter((term) => term !== gone)
    .map((term) => term.text)
    .join(" ");
}

/** Returns the name that `CountJobs` uses for a condition's field. */
export function countedField(name: string): string {
  if (name === "hold") return "hold_kind";
  if (name === "step") return "waiting_step";
  if (name.startsWith("tag.")) return `tags.${unquoted(name.slice("tag.".length))}`;
  return name === "worker" ? "worker_id" : name;
}

const tagsShown = 3;

/**
 * Returns the tag conditions that are worth offering: first those in the query, then the most frequent ones in `jobs`.
 */
export function tagNames(query: Query, jobs: readonly { tagsJson: string }[]): string[] {
  const uses = new Map<string, number>();
  for (const { tagsJson } of jobs)
    for (const [key, value] of Object.entries(objectOf(tagsJson) ?? {}))
      if (typeof value === "string" && /^[\w-]{1,64}$/.test(key)) uses.set(key, (uses.get(key) ?? 0) + 1);
  const frequent = [...uses].sort((a, b) => b[1] - a[1]).map(([key]) => `tag.${key}`);
  const asked = query.terms.map(({ name }) => name).filter((name) => name.startsWith("tag."));
  return [...new Set([...asked, ...frequent])].slice(0, tagsShown).sort();
}
