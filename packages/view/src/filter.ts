// Plans a search. It translates a job filter to SQL conditions on jobs and on the summaries of their blocks.

import { isCauseOfLevel1, jobIdSequences } from "@corvo/protocol";
import { causeSqlFor, errorMessageSql } from "./error-columns.js";
import { type FlowFilter, wantedFlowValues } from "./flow.js";
import { type Condition, jqCondition } from "./jq.js";
import { jsonContains, textContains } from "./json-text.js";
import { priorityNumber } from "./priorities.js";
import type { Db } from "./schema.js";
import { chooseSources, countJobs, type IndexedValue, type QueueFacts, type Source } from "./sources.js";
import { flowPair, pairCondition, rarePair, tagCondition, tagPair } from "./tags.js";
import { type WaitingFilter, waitingCondition } from "./waiting.js";
import { termsOfPart } from "./words.js";

/**
 * Conditions that all matching jobs meet. Undefined and empty values are ignored. Times are Unix milliseconds and
 * exclusive.
 */
export interface JobFilter extends FlowFilter, WaitingFilter {
  queue?: string;
  queuePrefix?: string;
  /** Restricts the search to these queues, whatever the other conditions say. */
  onlyQueues?: readonly string[];
  states?: readonly string[];
  /** Only a job's first hold counts, so that approving the matches cannot end a hold of another kind. */
  holdKinds?: readonly string[];
  priority?: string;
  tags?: readonly (readonly [string, string])[];
  payloadContains?: string;
  payloadJq?: string;
  createdAfter?: number;
  createdBefore?: number;
  scheduledAfter?: number;
  scheduledBefore?: number;
  startedAfter?: number;
  startedBefore?: number;
  completedAfter?: number;
  completedBefore?: number;
  expiresAfter?: number;
  expiresBefore?: number;
  attemptMin?: number;
  attemptMax?: number;
  uniqueKey?: string;
  idempotencyKey?: string;
  batch?: string;
  agent?: boolean;
  worker?: string;
  parent?: string;
  chain?: string;
  hasErrors?: boolean;
  errorContains?: string;
  idPrefix?: string;
  /** Only the jobs with these creation sequences. */
  seqs?: readonly number[];
  cause?: string;
  errorMessage?: string;
}

/** What a job's payload must meet. The search index has no payloads, so a scan reads each one and then tests it. */
export interface PayloadTest {
  /** Conditions on a job's columns and on `j.payload`. If there are none, no payload needs to be read. */
  conditions: Condition[];
  /** Terms of the text index that every matching job has, the most selective first. */
  terms: string[];
  /** True if a job can also match by its tags, so that one with an encoded payload is tested as if that were empty. */
  searchesTags?: boolean;
}

/** How a filter is executed. */
export interface Plan {
  /** Disjoint sets of rows, which `rest` filters to give the result. If there are none, nothing can match. */
  sources: Source[];
  /** Conditions that are checked for each row. */
  rest: Condition[];
  /** The lowest and the highest sequence that can match. */
  range: { low: number; high: number };
  /** What the summary of a block meets if one of its finished jobs matches. */
  blocks: Condition;
  test: PayloadTest;
  /** The number of results, if `sources` alone determine them. */
  known: number | undefined;
  /** The queues and states of the results, if `sources` alone determine them. */
  scope?: { queues: readonly QueueFacts[]; states: readonly number[] };
}

const stateNumbers = new Map([
  ["pending", 1],
  ["active", 2],
  ["held", 3],
  ["completed", 4],
  ["retrying", 5],
  ["dead", 6],
  ["cancelled", 7],
  ["scheduled", 8],
  ["waiting", 9],
  ["rolling_back", 10],
  ["parked", 11],
]);

/** Chooses how to execute a filter, from the content of the view. Throws BadCondition. */
export function planFilter(
  db: Db,
  filter: JobFilter,
  queues: readonly QueueFacts[],
  seqRange: (createdAfter: number, createdBefore: number) => { low: number; high: number; exact: boolean },
  test = payloadTest(filter),
): Plan {
  const rest = conditions(filter);
  const range = { low: 0, high: Number.MAX_SAFE_INTEGER };
  const plan: Plan = { sources: [], rest, range, blocks: blockCondition(filter), test, known: 0 };
  const states = chosenStates(filter);
  const chosen = chosenQueues(filter, queues);
  const count = countJobs(chosen ?? queues, states);
  const { idPrefix = "" } = filter;
  if (count === 0 || !("job_".startsWith(idPrefix) || /^job_[0-9a-f]+$/.test(idPrefix))) return plan;
  const hasRange = filter.createdAfter !== undefined || filter.createdBefore !== undefined || idPrefix !== "";
  if (hasRange) {
    const { after, before } = createdRange(filter);
    const { low, high, exact } = seqRange(after, before);
    if (low > high) return plan;
    if (!exact) rest.unshift({ sql: "j.created > ? AND j.created < ?", values: [after, before] });
    plan.range = { low, high };
  }
  const sources = chooseSources(db, { all: queues, chosen, states }, indexedValues(filter), test.terms);
  if (hasRange || rest.length > 0 || test.conditions.length > 0) return { ...plan, sources, known: undefined };
  return { ...plan, sources, known: count, scope: { queues: chosen ?? queues, states } };
}

/** Returns the states in which a job can match. Holds and awaited steps imply states that have an index. */
function chosenStates(filter: JobFilter): number[] {
  const { states, holdKinds } = filter;
  const awaitsStep = waitingCondition(filter) !== undefined;
  const possible = holdKinds?.length ? ["held"] : awaitsStep ? ["held", "waiting"] : [...stateNumbers.keys()];
  return possible.filter((name) => !states?.length || states.includes(name)).map((name) => stateNumbers.get(name)!);
}

function payloadTest({ payloadContains, payloadJq }: JobFilter): PayloadTest {
  return {
    conditions: [
      ...(payloadContains ? [jsonContains("j.payload", payloadContains)] : []),
      ...(payloadJq ? [jqCondition(payloadJq)] : []),
    ],
    terms: termsOfPart(payloadContains ?? ""),
  };
}

/** Returns those of the view's queues that the filter allows, or undefined if it does not restrict them. */
function chosenQueues(filter: JobFilter, queues: readonly QueueFacts[]): readonly QueueFacts[] | undefined {
  const { queue, queuePrefix, onlyQueues } = filter;
  if (!queue && !queuePrefix && !onlyQueues) return undefined;
  const only = onlyQueues && new Set(onlyQueues);
  return queues.filter(
    ({ name }) =>
      (!queue || name === queue) && (!queuePrefix || name.startsWith(queuePrefix)) && (!only || only.has(name)),
  );
}

/** Returns the values of a filter that an index can find, starting with those that the fewest jobs should have. */
function indexedValues(f: JobFilter): IndexedValue[] {
  const found: IndexedValue[] = [];
  const inJobs = (index: string, sql: string, value: string) =>
    found.push({ table: `jobs j ${index}`, seq: "j.seq", condition: { sql, values: [value] } });
  const inTags = (pair: string) =>
    found.push({ table: "tags t", seq: "t.seq", condition: { sql: "t.pair = ?", values: [pair] } });
  if (f.seqs) inJobs("NOT INDEXED", "j.seq IN (SELECT value FROM json_each(?))", JSON.stringify(f.seqs));
  if (f.uniqueKey) inTags(rarePair("unique_key", f.uniqueKey));
  if (f.idempotencyKey) inTags(rarePair("idempotency_key", f.idempotencyKey));
  for (const column of ["batch", "parent", "chain"] as const) if (f[column]) inTags(rarePair(column, f[column]));
  if (f.agent) inTags(rarePair("agent", ""));
  if (f.worker) inJobs("INDEXED BY jobs_worker", "j.worker = ?", f.worker);
  if (f.cause && !isCauseOfLevel1(f.cause)) inJobs("INDEXED BY jobs_cause", "j.cause = ?", f.cause);
  for (const value of wantedFlowValues(f)) inTags(flowPair(value));
  for (const [key, value] of f.tags ?? []) inTags(tagPair(key, value));
  return found;
}

function blockCondition(f: JobFilter): Condition {
  // A finished job has no scheduled time.
  if (f.scheduledAfter !== undefined || f.scheduledBefore !== undefined) return { sql: "0", values: [] };
  const all: [number | undefined, string][] = [
    [f.priority ? priorityNumber(f.priority) : undefined, "(priorities >> ?) & 1"],
    [f.hasErrors || f.errorContains || f.cause || f.errorMessage ? 1 : undefined, "has_errors = ?"],
    [f.startedAfter, "started_max > ?"],
    [f.startedBefore, "started_min < ? AND started_max > -1"],
    [f.completedAfter, "completed_max > ?"],
    [f.completedBefore, "completed_min < ? AND completed_max > -1"],
    [f.expiresAfter, "expires_max > ?"],
    [f.expiresBefore, "expires_min < ?"],
    [f.attemptMin, "attempt_max >= ?"],
    [f.attemptMax, "attempt_min <= ?"],
  ];
  const used = all.filter(([value]) => value !== undefined);
  return { sql: used.map(([, sql]) => sql).join(" AND ") || "1", values: used.map(([value]) => value!) };
}

function conditions(f: JobFilter): Condition[] {
  const found: Condition[] = [];
  const add = (sql: string, ...values: (string | number)[]): void => void found.push({ sql, values });
  if (f.priority) add("j.priority = ?", priorityNumber(f.priority));
  for (const [value, sql] of [
    [f.scheduledAfter, "j.scheduled > ?"],
    [f.scheduledBefore, "j.scheduled < ?"],
    [f.startedAfter, "j.started > ?"],
    [f.startedBefore, "j.started < ?"],
    [f.completedAfter, "j.completed > ?"],
    [f.completedBefore, "j.completed < ?"],
    [f.expiresAfter, "j.expires > ?"],
    [f.expiresBefore, "j.expires < ?"],
    [f.attemptMin, "j.attempt >= ?"],
    [f.attemptMax, "j.attempt <= ?"],
  ] as const) {
    if (value !== undefined) add(sql, value);
  }
  for (const [value, column] of [
    [f.uniqueKey, "unique_key"],
    [f.idempotencyKey, "idempotency_key"],
    [f.batch, "batch"],
    [f.worker, "worker"],
    [f.parent, "parent"],
    [f.chain, "chain"],
  ] as const) {
    if (value) add(`j.${column} = ?`, value);
  }
  for (const [key, value] of f.tags ?? []) found.push(tagCondition(key, value));
  for (const value of wantedFlowValues(f)) found.push(pairCondition(flowPair(value)));
  if (f.holdKinds?.length)
    found.push({ sql: `j.hold_kind IN (${f.holdKinds.map(() => "?")})`, values: [...f.holdKinds] });
  const waiting = waitingCondition(f);
  if (waiting !== undefined) found.push(waiting);
  if (f.agent) add("j.agent IS NOT NULL");
  if (f.hasErrors) add("j.errors IS NOT NULL");
  if (f.cause) add(`${causeSqlFor(f.cause)} = ?`, f.cause);
  if (f.errorMessage) add(`${errorMessageSql} = ?`, f.errorMessage);
  if (f.errorContains) found.push(textContains("j.errors", f.errorContains));
  if (f.seqs) add("j.seq IN (SELECT value FROM json_each(?))", JSON.stringify(f.seqs));
  if (f.idPrefix) add(`substr(${idSql}, 1, ?) = ?`, f.idPrefix.length, f.idPrefix);
  return found;
}

/** The SQL for a job's ID as text. */
const idSql = `printf('job_%016x%010x', j.created * 1000000, j.seq % ${jobIdSequences})`;

/** Returns the range of creation times that can match, exclusive on both sides. */
function createdRange(f: JobFilter): { after: number; before: number } {
  let after = f.createdAfter ?? -1;
  let before = f.createdBefore ?? Number.MAX_SAFE_INTEGER;
  const hex = /^job_([0-9a-f]{1,16})/.exec(f.idPrefix ?? "");
  if (hex) {
    const low = BigInt(`0x${hex[1].padEnd(16, "0")}`) / 1_000_000n;
    const high = BigInt(`0x${hex[1].padEnd(16, "f")}`) / 1_000_000n;
    after = Math.max(after, Number(low) - 1);
    before = Math.min(before, Number(high) + 1);
  }
  return { after, before };
}
