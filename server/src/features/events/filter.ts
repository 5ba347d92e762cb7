// Decides which events a subscriber gets, from the filter that it has asked for and the queues that it may see.

import { eventTypes } from "@corvo/engine";
import { parseJobId } from "@corvo/protocol";
import { quotedAscii, rejected } from "@corvo/transport";
import { fullName, mayKnowQueue, ownName } from "../../auth/names.js";
import type { Principal } from "../../auth/principal.js";
import { revealsOthers } from "./budget-data.js";

/** The queues, jobs and event types for which a subscriber wants events. An empty list matches everything. */
export interface EventQuery {
  readonly queues: readonly string[];
  readonly jobIds: readonly string[];
  readonly types: readonly string[];
}

/** The maximum length of each list in a query, because an open stream keeps its filter in memory. */
const namesMax = 1000;

/**
 * Returns the query if it is valid. Throws if one of its lists is too long, if it has a queue pattern, or if the caller
 * may not filter by one of its queues.
 */
export function checkQuery<Query extends EventQuery>(query: Query, view: EventView | undefined): Query {
  const lists = { queues: query.queues, job_ids: query.jobIds, types: query.types };
  for (const [field, { length }] of Object.entries(lists))
    if (length > namesMax)
      throw rejected("TOO_LARGE", `${field} has more than ${namesMax} entries. Use a shorter filter.`, { field });
  const pattern = query.queues.find((name) => name.includes("*"));
  if (pattern !== undefined) {
    const message = `Invalid queue ${quotedAscii(pattern)}: events cannot be selected by a pattern. List each queue, or leave out "queues".`;
    throw rejected("INVALID_VALUE", message, { field: "queues" });
  }
  if (view?.checkName !== undefined) query.queues.forEach(view.checkName);
  return query;
}

/** Splits the comma-separated names in a query's lists, and checks the result with `checkQuery`. */
export function splitQuery({ queues, jobIds, types }: EventQuery, view: EventView | undefined): EventQuery {
  const split = (given: readonly string[]): string[] => given.join(",").split(",", namesMax + 1);
  const names = (parts: readonly string[]): string[] => parts.map((text) => text.trim()).filter((text) => text !== "");
  const parts = checkQuery({ queues: split(queues), jobIds: split(jobIds), types: split(types) }, view);
  return { queues: names(parts.queues), jobIds: names(parts.jobIds), types: names(parts.types) };
}

const knownTypes = new Set<string>([...eventTypes, "gap"]);

/**
 * Returns the text of the `Corvo-Warning` header if a filter has an unknown event type. Such filters are not rejected,
 * because Corvo 0.3 accepted them.
 */
export function filterWarning({ types }: EventQuery): string | undefined {
  const unknown = types.find((type) => !knownTypes.has(type.trim().toLowerCase()));
  return unknown === undefined ? undefined : `unknown value ${quotedAscii(unknown)} in "types" matches no event`;
}

/**
 * Describes which queues' events a caller with restricted access may see, and how the queue names are shown to that
 * caller. Views with the same `key` are equivalent.
 */
export interface EventView {
  readonly key: string;
  sees(queue: string): boolean;
  shown(queue: string): string;
  /** Reports whether the caller gets an event without its data. */
  hidesData(type: string, data: Uint8Array): boolean;
  /** Throws if the caller may not use this queue name in a filter. */
  readonly checkName?: (queue: string) => void;
}

/** An `EventQuery` converted to sets and lookup tables, so that thousands of events can be matched quickly. */
export class EventFilter {
  /** Filters with the same key match the same events. */
  readonly key: string;
  /** Whether the filter matches every event. */
  readonly all: boolean;
  /** The names of the queues that match, or undefined if all do. */
  readonly queues: ReadonlySet<string> | undefined;
  /**
   * The jobs that match, or undefined if all jobs match. Each job is identified by the low 40 bits of its sequence
   * number, which is the part that a job ID contains.
   */
  readonly jobs: ReadonlySet<number> | undefined;
  /**
   * A lookup table indexed by event type number, with 1 for each type that matches. It is undefined if all types match.
   */
  readonly types: Uint8Array | undefined;

  constructor(
    query: EventQuery,
    readonly view?: EventView,
  ) {
    const { queues, jobIds, types } = query;
    this.all = queues.length + jobIds.length + types.length === 0 && view === undefined;
    this.key = this.all
      ? ""
      : JSON.stringify([view?.key ?? "", [...queues].sort(), [...jobIds].sort(), [...types].sort()]);
    if (queues.length > 0) this.queues = new Set(view === undefined ? queues : queues.map((name) => view.shown(name)));
    if (jobIds.length > 0) this.jobs = new Set(jobIds.map((id) => parseJobId(id)?.seq40 ?? -1));
    if (types.length > 0) {
      const wanted = new Set(types.map((type) => type.trim().toLowerCase()));
      this.types = new Uint8Array(eventTypes.length);
      eventTypes.forEach((type, i) => {
        if (wanted.has(type)) this.types![i] = 1;
      });
    }
  }

  passes(type: number, jobSeq: number, queue: string): boolean {
    if (this.types !== undefined && this.types[type] === 0) return false;
    if (this.jobs !== undefined && !this.jobs.has(jobSeq % 2 ** 40)) return false;
    if (this.view !== undefined && !this.view.sees(queue)) return false;
    return this.queues === undefined || this.queues.has(this.view === undefined ? queue : this.view.shown(queue));
  }
}

/**
 * Returns the `EventView` that restricts which events a caller sees, or undefined if the caller may see all events
 * unchanged.
 */
export function eventViewOf(principal: Principal | undefined): EventView | undefined {
  if (principal === undefined || principal.seesAll) return undefined;
  const { prefix, identity } = principal;
  const strict = prefix !== "" || identity.inScope !== undefined;
  return {
    key: JSON.stringify([principal.namespace, identity.queueScope, identity.readsData]),
    sees: (queue) => (queue === "" ? !strict : mayKnowQueue(principal, queue)),
    shown: (queue) => ownName(principal, queue),
    // Progress is the only data of an event that comes from a user.
    hidesData: (type, data) => (type === "progress" ? !identity.readsData : revealsOthers(type, data)),
    // On a sharded server, a stream cannot include the events of another namespace. An admin who filters by such a
    // queue, for example `acme::mail`, gets an error instead of a stream that silently stays empty.
    checkName: principal.ownsServerSettings ? (queue) => fullName(principal, queue) : undefined,
  };
}
