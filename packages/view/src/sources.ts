// Chooses the indexes from which a search reads, by the number of rows that it would have to visit in each.

import { JobState } from "@corvo/engine";
import type { Condition } from "./jq.js";
import { type Db, indexedStateCondition } from "./schema.js";

/** One way to read the table. */
export interface Source {
  /** The SQL that names the table and the index to use. */
  from: string;
  /**
   * The column with `seq` in the order of the index. SQLite does not know that both columns are equal, and would sort
   * all rows.
   */
  seq: "j.seq" | "t.seq" | "w.rowid";
  /** The condition that the index serves. */
  condition: Condition;
  /** The conditions that each row must be tested for. */
  checks: string[];
  /**
   * Returns a query for the lowest or highest sequence within a bound, such as `>= ?`, at which the source can have a row.
   * A source that has this is read in blocks.
   */
  seek?(end: "min" | "max", bound: string): Condition;
  /** The state of all rows, if the table `blocks` summarizes them. */
  summarizedState?: number;
  /** Whether there are so many rows that a sort should read them by their summaries instead of all at once. */
  sortsByBlock?: boolean;
}

/** Facts about a queue in the view. */
export interface QueueFacts {
  serial: number;
  name: string;
  hasTextIndex: boolean;
  /** The number of jobs in each state. */
  counts: readonly number[];
}

/** The queues and states in which a search looks. */
export interface Scope {
  all: readonly QueueFacts[];
  /** This is undefined if the search does not restrict the queues. */
  chosen: readonly QueueFacts[] | undefined;
  states: readonly number[];
}

/** The entries of an index that have one value. `table` has the alias of the column `seq`. */
export interface IndexedValue extends Pick<Source, "seq" | "condition"> {
  table: string;
}

/** Reading all rows is quick if there are at most this many. */
const fewRows = 2000;
/** Counting the entries of a value stops here, after a few milliseconds. */
const countedMax = 100_000;
/** Looking up this many queues in their index takes less time than reading a block. */
const fewQueues = 64;
/** SQLite checks no time limit while it intersects the jobs of the terms, so it gets at most this many. */
const termsMax = 12;
const finishedStates: readonly number[] = [JobState.completed, JobState.dead, JobState.cancelled];
const allStates = [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11];

export function countJobs(queues: readonly QueueFacts[], states: readonly number[]): number {
  return queues.reduce((sum, { counts }) => states.reduce((part, state) => part + counts[state], sum), 0);
}

/**
 * Returns disjoint sources for the jobs in a scope. They may leave out jobs that lack one of the `values`, or one of the
 * text index's `terms`.
 */
export function chooseSources(
  db: Db,
  scope: Scope,
  values: readonly IndexedValue[],
  terms: readonly string[],
): Source[] {
  const queues = scope.chosen ?? scope.all;
  let rarest: IndexedValue | undefined = values[0];
  let entries = Math.min(countedMax, countJobs(queues, scope.states));
  for (const value of values) {
    const sql = `SELECT count(*) FROM (SELECT 1 FROM ${value.table} WHERE ${value.condition.sql} LIMIT ${entries})`;
    const count = db.prepare(sql).pluck().get(value.condition.values) as number;
    if (count < entries && count <= fewRows) return [{ ...valueSource(value, scope), seek: undefined }];
    if (count < entries) [rarest, entries] = [value, count];
  }
  if (terms.length > 0 && queues.some((queue) => queue.hasTextIndex)) return textSources(scope, terms);
  return scope.states.map((state) => {
    const jobs = countJobs(queues, [state]);
    // If the count has stopped, the value may be on every job. Only completed jobs are then likely to be as many.
    const isRarer =
      entries < jobs &&
      (entries < countedMax || (state === JobState.completed && 4 * jobs > countJobs(scope.all, allStates)));
    const source = stateSource(scope, state);
    return rarest && isRarer ? { ...source, ...valueSource(rarest, { ...scope, states: [state] }) } : source;
  });
}

function valueSource({ table, seq, condition }: IndexedValue, scope: Scope): Source {
  return {
    from: seq === "j.seq" ? table : `${table} CROSS JOIN jobs j ON j.seq = ${seq}`,
    seq,
    condition,
    checks: scopeChecks(scope),
    seek: (end, bound) => ({
      sql: `SELECT ${end}(${seq}) FROM ${table} WHERE ${condition.sql} AND ${seq} ${bound}`,
      values: condition.values,
    }),
  };
}

/** Returns the source for one state of a scope. Completed jobs have no index over all queues, because most rows are theirs. */
function stateSource(scope: Scope, state: number): Source {
  const { all, chosen = all } = scope;
  const jobs = countJobs(chosen, [state]);
  const isCompleted = state === JobState.completed;
  const [table, sql] = isCompleted
    ? ["jobs j NOT INDEXED", "1"]
    : ["jobs j INDEXED BY jobs_state", `j.state = ${state} AND ${indexedStateCondition("j.state")}`];
  const source = valueSource({ table, seq: "j.seq", condition: plain(sql) }, { ...scope, states: [state] });
  if (finishedStates.includes(state)) {
    // Even a few jobs are worth skipping, because in a long history each of them is on another page of the file.
    source.summarizedState = state;
    source.sortsByBlock = jobs > fewRows;
  }

  const queues = chosen.length <= fewQueues ? chosen : chosen.filter(({ counts }) => counts[state] > 0);
  const from = "jobs j INDEXED BY jobs_queue";
  const seek: Source["seek"] = (end, bound) =>
    plain(`SELECT ${end}((SELECT ${end}(j.seq) FROM ${from} WHERE j.queue = q.value AND j.state = ${state} AND j.seq ${bound}))
           FROM json_each('[${serials(queues)}]') q`);
  const hasOthers = jobs < countJobs(all, [state]);
  const isSparse = 4 * jobs < countJobs(all, isCompleted ? allStates : [state]);
  if (isSparse || (hasOthers && queues.length <= fewQueues))
    return {
      ...source,
      from,
      seek,
      checks: [],
      condition: plain(`j.queue IN (${serials(queues)}) AND j.state = ${state}`),
    };
  return hasOthers ? { ...source, seek } : source;
}

/**
 * Returns the sources for the jobs that may have all of these terms: those that the text index finds, those that it has
 * not indexed yet, and all jobs of the queues without a text index.
 */
function textSources(scope: Scope, terms: readonly string[]): Source[] {
  const among = (hasTextIndex: boolean): Scope => ({
    ...scope,
    chosen: (scope.chosen ?? scope.all).filter((queue) => queue.hasTextIndex === hasTextIndex),
  });
  const query = terms.slice(0, termsMax).map((term) => `"${term}"`);
  return [
    {
      from: "words w CROSS JOIN jobs j ON j.seq = w.rowid",
      seq: "w.rowid",
      condition: { sql: "w.words MATCH ?", values: [query.join(" AND ")] },
      checks: [...scopeChecks(among(true)), "NOT EXISTS (SELECT 1 FROM unindexed u WHERE u.seq = j.seq)"],
    },
    valueSource({ table: "unindexed t", seq: "t.seq", condition: plain("1") }, among(true)),
    ...scope.states.map((state) => stateSource(among(false), state)),
  ];
}

/**
 * Chosen queues are checked even if they are all that the view has, because this condition separates the tenants. The unary
 * plus keeps SQLite from choosing another index.
 */
function scopeChecks({ chosen, states }: Scope): string[] {
  return [`+j.state IN (${states})`, ...(chosen === undefined ? [] : [`+j.queue IN (${serials(chosen)})`])];
}

const plain = (sql: string): Condition => ({ sql, values: [] });

/** SQLite cannot use an index for an empty list, so that becomes a serial that no queue has. */
const serials = (queues: readonly QueueFacts[]): string =>
  queues.map(({ serial }) => Math.trunc(serial)).join() || "-1";
