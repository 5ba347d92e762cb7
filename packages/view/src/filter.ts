// Plans a search. It translates a job filter to SQL conditions, and chooses the index to read from the number of jobs
// in each queue and state.

import { jobIdSequences } from "@corvo/protocol";
import { type FlowFilter, wantedFlowValues } from "./flow.js";
import { type Condition, jqCondition } from "./jq.js";
import { jsonContains, textContains } from "./json-text.js";
import { priorityNumber } from "./priorities.js";
import { indexedStateCondition, indexedStates } from "./schema.js";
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
  suspended?: boolean;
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
}

/** One way to read the table. Its rows meet `condition` and are sorted by `seq`. */
export interface Source {
  /** The SQL that names the table and the index to use. */
  from: string;
  /**
   * The column with `seq` in the order of the index. SQLite does not know that both columns are equal, and would sort
   * all rows.
   */
  seq: "j.seq" | "t.seq" | "w.rowid";
  condition: Condition;
}

/** What a job's payload must meet. The search index has no payloads, so a scan reads each one and then tests it. */
export interface PayloadTest {
  /** Conditions on a job's columns and on `j.payload`. If there are none, no payload needs to be read. */
  conditions: Condition[];
  /** Terms of the text index that every matching job has, the most selective first. */
  terms: string[];
}

/** How a filter is executed. */
export interface Plan {
  /** Disjoint sets of rows, which `rest` filters to give the result. If there are none, nothing can match. */
  sources: Source[];
  /** Conditions that are checked for each row. */
  rest: Condition[];
  test: PayloadTest;
  /** The number of results, if `sources` alone determine them. */
  known: number | undefined;
  /** The queues and states of the results, if `sources` alone determine them. */
  scope?: { queues: readonly QueueFacts[]; states: readonly number[] };
}

/** Facts about a queue in the view. */
export interface QueueFacts {
  serial: number;
  name: string;
  hasTextIndex: boolean;
  /** The number of jobs in each state. */
  counts: readonly number[];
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
]);
const allStates = [1, 2, 3, 4, 5, 6, 7, 8];
/** With more sources, a union costs more than it saves. */
const sourcesMax = 64;
/** If queue and state match more rows than this, the rows of a tag or a flow are read through the index of tags. */
const tagIndexRowsMin = 2_000;
/** SQLite checks no time limit while it intersects the jobs of the terms, so it gets at most this many. */
const termsMax = 12;

/** Chooses how to execute a filter, from the content of the view. Throws BadCondition. */
export function planFilter(
  filter: JobFilter,
  queues: readonly QueueFacts[],
  seqRange: (createdAfter: number, createdBefore: number) => { low: number; high: number; exact: boolean },
  test = payloadTest(filter),
): Plan {
  const nothing: Plan = { sources: [], rest: [], test, known: 0 };
  const states = chosenStates(filter);
  const chosen = chosenQueues(filter, queues);
  const rest = conditions(filter);
  if (states.length === 0 || chosen?.length === 0) return nothing;
  if (filter.createdAfter !== undefined || filter.createdBefore !== undefined || filter.idPrefix) {
    const range = createdRange(filter);
    const { low, high, exact } = seqRange(range.after, range.before);
    if (low > high) return nothing;
    if (!exact) rest.unshift({ sql: "j.created > ? AND j.created < ?", values: [range.after, range.before] });
    rest.unshift({ sql: "j.seq BETWEEN ? AND ?", values: [low, high] });
  }
  const all = chosen ?? queues;
  const isEveryQueue = all.length === queues.length;
  // Chosen queues are checked even if they are all that the view has: this condition separates the tenants.
  const inQueues = chosen === undefined ? [] : [queueCondition(chosen, isEveryQueue)];
  const inScope = [...inQueues, ...stateCondition(states)];
  const count = all.reduce((sum, q) => sum + states.reduce((part, state) => part + q.counts[state], 0), 0);
  if (count === 0) return nothing;
  const rare = rareSource(filter, count);
  if (rare !== undefined) return { sources: [rare], rest: [...inScope, ...rest], test, known: undefined };
  if (test.terms.length > 0 && all.some((queue) => queue.hasTextIndex))
    return { sources: textSources(all, states, test.terms), rest: [...inScope, ...rest], test, known: undefined };
  const simple = rest.length === 0 && test.conditions.length === 0;
  const facts = { test, known: simple ? count : undefined, scope: simple ? { queues: all, states } : undefined };
  const byState = isEveryQueue ? stateSources(states) : undefined;
  if (byState !== undefined) return { sources: byState, rest: [...inQueues, ...rest], ...facts };
  const byQueue = queueSources(all, states);
  if (byQueue !== undefined) return { sources: byQueue, rest, ...facts };
  return { sources: [everyJob], rest: [...inScope, ...rest], ...facts };
}

/** Returns the states in which a job can match. Holds and suspension imply states that have an index. */
function chosenStates(filter: JobFilter): number[] {
  const { states, holdKinds } = filter;
  const suspended = filter.suspended || waitingCondition(filter) !== undefined;
  const possible = holdKinds?.length ? ["held"] : suspended ? ["held", "scheduled"] : [...stateNumbers.keys()];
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

/**
 * Returns the sources for the jobs that may have all of these terms: those that the text index finds, those that it has
 * not indexed yet, and all jobs of the queues without a text index.
 */
function textSources(queues: readonly QueueFacts[], states: readonly number[], terms: readonly string[]): Source[] {
  const among = (hasTextIndex: boolean) => queues.filter((queue) => queue.hasTextIndex === hasTextIndex);
  const timed = (some: readonly QueueFacts[]): string => `in_time() AND ${queueCondition(some, true).sql}`;
  const query = terms.slice(0, termsMax).map((term) => `"${term}"`);
  const isIndexed = "NOT EXISTS (SELECT 1 FROM unindexed u WHERE u.seq = j.seq)";
  return [
    {
      from: "words w CROSS JOIN jobs j ON j.seq = w.rowid",
      seq: "w.rowid",
      condition: { sql: `w.words MATCH ? AND ${timed(among(true))} AND ${isIndexed}`, values: [query.join(" AND ")] },
    },
    {
      from: "unindexed t CROSS JOIN jobs j ON j.seq = t.seq",
      seq: "t.seq",
      condition: { sql: timed(among(true)), values: [] },
    },
    ...(queueSources(among(false), states) ?? [{ ...everyJob, condition: { sql: timed(among(false)), values: [] } }]),
  ];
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

/**
 * Returns a source for a value that few jobs have, if the filter has one. `count` is the number of jobs in the filter's
 * queues and states.
 */
function rareSource(filter: JobFilter, count: number): Source | undefined {
  for (const [value, column] of [
    [filter.uniqueKey, "unique_key"],
    [filter.batch, "batch"],
    [filter.parent, "parent"],
    [filter.chain, "chain"],
  ] as const)
    if (value) return tagged(rarePair(column, value));
  if (filter.agent) return tagged(rarePair("agent", ""));
  for (const [value, column, index] of [
    [filter.worker, "worker", "jobs_worker"],
    [filter.cause, "cause", "jobs_cause"],
  ] as const)
    if (value) return jobsBy(index, { sql: `j.${column} = ?`, values: [value] });
  if (count <= tagIndexRowsMin) return undefined;
  const [flowValue] = wantedFlowValues(filter);
  if (flowValue !== undefined) return tagged(flowPair(flowValue));
  return filter.tags?.length ? tagged(tagPair(...filter.tags[0])) : undefined;
}

/** Returns sources that contain exactly the jobs in these states, or undefined if a state has no index. */
function stateSources(states: readonly number[]): Source[] | undefined {
  if (states.length === allStates.length) return [everyJob];
  if (!states.every((state) => indexedStates.has(state))) return undefined;
  return states.map((state) =>
    jobsBy("jobs_state", { sql: `j.state = ${state} AND ${indexedStateCondition("j.state")}`, values: [] }),
  );
}

/**
 * Returns sources that contain exactly the jobs in these queues and states, or undefined if there would be too many.
 */
function queueSources(queues: readonly QueueFacts[], states: readonly number[]): Source[] | undefined {
  const sources = queues.flatMap(({ serial, counts }) =>
    states
      .filter((state) => counts[state] > 0)
      .map((state) => jobsBy("jobs_queue", { sql: `j.queue = ? AND j.state = ${state}`, values: [serial] })),
  );
  return sources.length <= sourcesMax ? sources : undefined;
}

function jobsBy(index: string, condition: Condition): Source {
  return { from: `jobs j INDEXED BY ${index}`, seq: "j.seq", condition };
}

function tagged(pair: string): Source {
  return {
    from: "tags t CROSS JOIN jobs j ON j.seq = t.seq",
    seq: "t.seq",
    condition: { sql: "t.pair = ?", values: [pair] },
  };
}

const everyJob: Source = { from: "jobs j", seq: "j.seq", condition: { sql: "1", values: [] } };

/** The unary plus keeps SQLite from using the index of queues, with which it would sort every job for each page. */
function queueCondition(queues: readonly QueueFacts[], isEveryQueue: boolean): Condition {
  const serials = queues.map(({ serial }) => Math.trunc(serial)).join(", ");
  return { sql: `${isEveryQueue ? "+" : ""}j.queue IN (${serials})`, values: [] };
}

function stateCondition(states: readonly number[]): Condition[] {
  return states.length < allStates.length ? [{ sql: `j.state IN (${states.join(", ")})`, values: [] }] : [];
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
    [f.batch, "batch"],
    [f.worker, "worker"],
    [f.parent, "parent"],
    [f.chain, "chain"],
    [f.cause, "cause"],
  ] as const) {
    if (value) add(`j.${column} = ?`, value);
  }
  for (const [key, value] of f.tags ?? []) found.push(tagCondition(key, value));
  for (const value of wantedFlowValues(f)) found.push(pairCondition(flowPair(value)));
  if (f.holdKinds?.length)
    found.push({ sql: `j.hold_kind IN (${f.holdKinds.map(() => "?")})`, values: [...f.holdKinds] });
  if (f.suspended !== undefined) add(f.suspended ? "j.awaited IS NOT NULL" : "j.awaited IS NULL");
  const waiting = waitingCondition(f);
  if (waiting !== undefined) found.push(waiting);
  if (f.agent) add("j.agent IS NOT NULL");
  if (f.hasErrors) add("j.errors IS NOT NULL");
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
