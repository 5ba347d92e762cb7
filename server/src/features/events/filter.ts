import { eventTypes } from "@corvo/engine";
import { parseJobId } from "@corvo/protocol";
import { quotedAscii, rejected } from "@corvo/transport";
import { fullName, mayKnowQueue, ownName } from "../../auth/names.js";
import type { Principal } from "../../auth/principal.js";

/** Selects events. Empty lists match everything. */
export interface EventQuery {
  readonly queues: readonly string[];
  readonly jobIds: readonly string[];
  readonly types: readonly string[];
}

/** Of each list. An open stream keeps its filter in memory. */
const namesMax = 1000;

/** Throws if a list is too long, or has a queue that the caller must not name. */
export function checkQuery<Query extends EventQuery>(query: Query, view: EventView | undefined): Query {
  const lists = { queues: query.queues, job_ids: query.jobIds, types: query.types };
  for (const [field, { length }] of Object.entries(lists))
    if (length > namesMax)
      throw rejected("TOO_LARGE", `${field} has more than ${namesMax} entries. Use a shorter filter.`, { field });
  if (view?.checkName !== undefined) query.queues.forEach(view.checkName);
  return query;
}

/** The same for lists whose elements can have several names, separated by commas. */
export function splitQuery({ queues, jobIds, types }: EventQuery, view: EventView | undefined): EventQuery {
  const split = (given: readonly string[]): string[] => given.join(",").split(",", namesMax + 1);
  const names = (parts: readonly string[]): string[] => parts.map((text) => text.trim()).filter((text) => text !== "");
  const parts = checkQuery({ queues: split(queues), jobIds: split(jobIds), types: split(types) }, view);
  return { queues: names(parts.queues), jobIds: names(parts.jobIds), types: names(parts.types) };
}

const knownTypes = new Set<string>([...eventTypes, "gap"]);

/** Returns the header `Corvo-Warning` for a filter with an unknown type or a pattern, which Corvo v0.3 accepted. */
export function filterWarning({ types, queues }: EventQuery): string | undefined {
  const unknown = types.find((type) => !knownTypes.has(type.trim().toLowerCase()));
  if (unknown !== undefined) return `unknown value ${quotedAscii(unknown)} in "types" matches no event`;
  return queues.some((name) => name.includes("*")) ? 'a * in "queues" is not a wildcard: list each queue' : undefined;
}

/**
 * What a caller may see: which queues, and with which names. The default shows all unchanged. Callers with the same
 * `key` see the same and share encoded events.
 */
export interface EventView {
  readonly key: string;
  sees(queue: string): boolean;
  shown(queue: string): string;
  /** Throws if a filter must not name this queue. */
  readonly checkName?: (queue: string) => void;
}

/** A filter that is prepared for checking thousands of events. */
export class EventFilter {
  /** Filters with the same key match the same events. */
  readonly key: string;
  /** True: matches all events. */
  readonly all: boolean;
  /** Undefined: all. */
  readonly queues: ReadonlySet<string> | undefined;
  /** Low 40 bits of creation sequences, as in IDs. Undefined: all. */
  readonly jobs: ReadonlySet<number> | undefined;
  /** By number of the type. Undefined: all. */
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

/** The filter for event streams. Undefined: all events, unchanged. */
export function eventViewOf(principal: Principal | undefined): EventView | undefined {
  if (principal === undefined || principal.seesAll) return undefined;
  const { prefix, identity } = principal;
  const strict = prefix !== "" || identity.inScope !== undefined;
  return {
    key: JSON.stringify([principal.namespace, identity.queueScope]),
    sees: (queue) => (queue === "" ? !strict : mayKnowQueue(principal, queue)),
    shown: (queue) => ownName(principal, queue),
    // With one shard, this admin would get the events of `acme::mail`. An empty result would hide the difference.
    checkName: principal.ownsServerSettings ? (queue) => fullName(principal, queue) : undefined,
  };
}
