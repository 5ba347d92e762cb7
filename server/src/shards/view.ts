import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import type { Timestamp } from "@bufbuild/protobuf/wkt";
import type { Reads } from "@corvo/engine";
import {
  CountJobsResponseSchema,
  type JobSummary,
  SearchFulltextResponseSchema,
  SearchJobsResponseSchema,
} from "@corvo/gen/corvo/v1/search_pb.js";
import { parseJobId, shardOfQueue } from "@corvo/protocol";
import { type CountQuery, cursorAfter, type PageQuery, type Selection, type View } from "@corvo/view";
import type { ViewAccess } from "./interfaces.js";

type Given<Name extends keyof View> = View[Name] extends (...given: infer P) => unknown ? P : never;

/** Size of a page, as the read view limits it. */
const pageBytesMax = 1024 * 1024;
const encoder = new TextEncoder();

/** The read views of several shards, searched as one. Its log index is the sum of theirs. */
export class ShardedView implements ViewAccess {
  constructor(
    private readonly parts: readonly ViewAccess[],
    private readonly engines: readonly Pick<Reads, "appliedIndex" | "seqOf">[],
  ) {}

  private sum(name: "index" | "lag" | "backlog" | "overflows"): number {
    return this.parts.reduce((sum, part) => sum + part[name], 0);
  }
  get index(): number {
    return this.sum("index");
  }
  get lag(): number {
    return this.sum("lag");
  }
  get backlog(): number {
    return this.sum("backlog");
  }
  get overflows(): number {
    return this.sum("overflows");
  }
  get opening(): boolean {
    return this.parts.some(({ opening }) => opening);
  }
  get state(): View["state"] {
    const states = this.parts.map(({ state }) => state);
    return states.find((state) => state === "failed") ?? states.find((state) => state === "rebuilding") ?? "ready";
  }

  /** Each view waits for what its shard has applied now. A higher sum belongs to the future. */
  async whenSeen(index: number, waitMs: number): Promise<boolean> {
    const seen = await Promise.all(this.parts.map((part, i) => part.whenSeen(this.engines[i].appliedIndex, waitMs)));
    return seen.every((one) => one) && this.index >= index;
  }

  async rebuild(): Promise<{ durationMs: number }> {
    const rebuilt = await Promise.all(this.parts.map((part) => part.rebuild()));
    return { durationMs: Math.max(...rebuilt.map(({ durationMs }) => durationMs)) };
  }

  /** Asks every shard for a whole page, and takes the first ones of all. */
  async page(query: PageQuery, ...how: [timeMs: number, by: Given<"page">[2]]): Promise<Uint8Array> {
    const starts = readStarts(query.cursor, this.parts.length);
    const pages = await Promise.all(
      this.parts.map(async (part, i) => {
        const start = starts[i];
        const asked = start === undefined ? { ...query, cursor: "", limit: 1 } : { ...query, cursor: start };
        const page = fromBinary(SearchJobsResponseSchema, await part.page(asked, ...how));
        // A shard that has no more still counts.
        return start === undefined ? { ...page, jobs: [], hasMore: false, cursor: "" } : page;
      }),
    );
    const limit = query.limit >= 1 && query.limit <= 1000 ? query.limit : 50;
    const key = keyOf(query.sort);
    const { jobs, taken } = firstOfAll(pages, key, query.order === "asc" ? 1 : -1, limit);
    const ends = pages.map(({ jobs, cursor }, i) => {
      if (taken[i] === 0) return starts[i];
      if (taken[i] === jobs.length) return cursor === "" ? undefined : cursor;
      const last = jobs[taken[i] - 1];
      return cursorAfter(query, this.engines[0].seqOf(parseJobId(last.id)!), key(last));
    });
    const hasMore = pages.some(({ jobs, hasMore }, i) => hasMore || taken[i] < jobs.length);
    return toBinary(
      SearchJobsResponseSchema,
      create(SearchJobsResponseSchema, {
        jobs,
        total: pages.reduce((sum, page) => sum + page.total, 0n),
        totalAtLeast: pages.some((page) => page.totalAtLeast),
        hasMore,
        cursor: hasMore ? writeStarts(ends) : "",
        durationMs: pages.reduce((most, page) => (page.durationMs > most ? page.durationMs : most), 0n),
        logIndex: pages.reduce((sum, page) => sum + page.logIndex, 0n),
      }),
    );
  }

  /** A shard names its most frequent values. If it may have more, a value that others have too is counted too low. */
  async count(query: CountQuery, ...how: [timeMs: number, by: Given<"count">[2]]): Promise<Uint8Array> {
    const found = await Promise.all(
      this.parts.map(async (part) =>
        fromBinary(CountJobsResponseSchema, await part.count({ ...query, limit: valuesMax }, ...how)),
      ),
    );
    const counts = query.by.flatMap(({ name }) => {
      const sums = new Map<string, bigint>();
      for (const { by, value, count } of found.flatMap(({ counts }) => counts))
        if (by === name) sums.set(value, (sums.get(value) ?? 0n) + count);
      return [...sums]
        .sort((a, b) => Number(b[1] - a[1]) || (a[0] < b[0] ? -1 : 1))
        .slice(0, query.limit)
        .map(([value, count]) => ({ by: name, value, count }));
    });
    const isCut = query.by.some(({ name }) =>
      found.some(({ counts }) => counts.filter(({ by }) => by === name).length === valuesMax),
    );
    return toBinary(
      CountJobsResponseSchema,
      create(CountJobsResponseSchema, {
        total: found.reduce((sum, one) => sum + one.total, 0n),
        counts,
        atLeast: isCut || found.some(({ atLeast }) => atLeast),
        logIndex: found.reduce((sum, one) => sum + one.logIndex, 0n),
      }),
    );
  }

  compare(group: string, queue: string, ...how: [timeMs: number, by: Given<"compare">[3]]): Promise<Uint8Array> {
    return this.parts[shardOfQueue(encoder.encode(queue), this.parts.length)].compare(group, queue, ...how);
  }

  async fulltext(...given: Given<"fulltext">): Promise<Uint8Array> {
    const [q, limit] = given;
    const found = await Promise.all(
      this.parts.map(async (part) => fromBinary(SearchFulltextResponseSchema, await part.fulltext(...given))),
    );
    const results = found.flatMap((one) => one.results).sort((a, b) => msOf(b.createdAt) - msOf(a.createdAt));
    const logIndex = found.reduce((sum, one) => sum + one.logIndex, 0n);
    return toBinary(
      SearchFulltextResponseSchema,
      create(SearchFulltextResponseSchema, { q, results: results.slice(0, limit), logIndex }),
    );
  }

  /** In the order of sequences, as bulk operations store them. */
  async select(...given: Given<"select">): Promise<Selection> {
    const found = await Promise.all(this.parts.map((part) => part.select(...given)));
    const [, max] = given;
    const places = found.flatMap(({ seqs }, part) => Array.from(seqs, (seq, at) => ({ seq, part, at })));
    places.sort((a, b) => a.seq - b.seq);
    const cut = places.length > max || found.some((one) => one.cut);
    if (places.length > max) places.length = max;
    return {
      index: found.reduce((sum, { index }) => sum + index, 0),
      seqs: Float64Array.from(places, ({ seq }) => seq),
      created: Float64Array.from(places, ({ part, at }) => found[part].created[at]),
      states: Uint8Array.from(places, ({ part, at }) => found[part].states[at]),
      groups: found.flatMap(({ groups }) => groups).sort((a, b) => b[2] - a[2]),
      cut,
    };
  }
}

/** Values that a shard counts by one field. */
const valuesMax = 100;

/** The value by which a search sorts, as the read view compares it. */
function keyOf(sort: string): (job: JobSummary) => number {
  switch (sort) {
    case "priority":
      return (job) => job.priority;
    case "attempt":
      return (job) => job.attempt;
    case "started_at":
      return (job) => msOf(job.startedAt, -1);
    case "completed_at":
      return (job) => msOf(job.completedAt, -1);
    default:
      return () => 0;
  }
}

function msOf(time: Timestamp | undefined, none = 0): number {
  return time === undefined ? none : Number(time.seconds) * 1000 + Math.floor(time.nanos / 1e6);
}

/** The first jobs of several sorted pages, and how many of each page are among them. */
function firstOfAll(
  pages: readonly { jobs: JobSummary[]; hasMore: boolean }[],
  key: (job: JobSummary) => number,
  sign: 1 | -1,
  limit: number,
): { jobs: JobSummary[]; taken: number[] } {
  const taken = pages.map(() => 0);
  const jobs: JobSummary[] = [];
  let bytes = 0;
  const isBefore = (a: JobSummary, b: JobSummary): boolean =>
    sign * (key(a) - key(b) || msOf(a.createdAt) - msOf(b.createdAt) || (a.id < b.id ? -1 : 1)) < 0;
  while (jobs.length < limit) {
    let next = -1;
    for (const [i, page] of pages.entries()) {
      const job = page.jobs[taken[i]];
      if (job === undefined && page.hasMore) return { jobs, taken }; // its next page may come first
      if (job !== undefined && (next === -1 || isBefore(job, pages[next].jobs[taken[next]]))) next = i;
    }
    if (next === -1) break;
    const job = pages[next].jobs[taken[next]];
    bytes += job.payloadJson.length;
    if (bytes > pageBytesMax && jobs.length > 0) break;
    taken[next]++;
    jobs.push(job);
  }
  return { jobs, taken };
}

/** Far more than a cursor has. Parsing a whole message would take seconds. */
const cursorCharsMax = 256 * 1024;

/** Where each shard continues. Undefined: it has no more. A text that is no cursor begins anew, as with one shard. */
function readStarts(cursor: string, shards: number): (string | undefined)[] {
  try {
    const { shards: starts } = JSON.parse(Buffer.from(cursor.slice(0, cursorCharsMax), "base64").toString()) as {
      shards?: unknown[];
    };
    if (starts?.length === shards) return starts.map((start) => (typeof start === "string" ? start : undefined));
  } catch {
    // it begins anew
  }
  return new Array<string>(shards).fill("");
}

function writeStarts(starts: readonly (string | undefined)[]): string {
  return Buffer.from(JSON.stringify({ shards: starts.map((start) => start ?? null) })).toString("base64");
}
