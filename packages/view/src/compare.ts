// Finds what an error group's jobs have in common, by listing the tag and payload values that are much more frequent
// among them than among completed jobs.

import { create, toBinary } from "@bufbuild/protobuf";
import { JobState } from "@corvo/engine";
import { CompareErrorGroupResponseSchema } from "@corvo/gen/corvo/v1/stats_pb.js";
import { isEncoded } from "@corvo/protocol";
import { causeSqlFor } from "./error-columns.js";
import { type PayloadLocation, type PayloadReader, payloadColumns, textOf } from "./payloads.js";
import { priorityName } from "./priorities.js";
import type { Db } from "./schema.js";

/** How many failed jobs, and how many completed jobs, are compared. */
const jobsMax = 500;
const factsMax = 20;
/** A smaller difference between two shares is taken for chance. */
const differenceMin = 0.2;
/** The most values that are taken from one job. */
const valuesMax = 200;
const depthMax = 4;
const valueCharsMax = 128;
const nameCharsMax = 128;

interface Row {
  priority: number;
  tags: string | null;
  payload: string;
}

/**
 * Compares an error group's latest jobs with the queue's completed jobs. Returns an encoded CompareErrorGroupResponse.
 */
export function compareGroup(
  { db, payloads, checkTime }: { db: Db; payloads: PayloadReader; checkTime: () => void },
  group: string,
  queue: string,
  index: number,
): Uint8Array {
  // The jobs are only a sample, so one whose payload cannot be read is left out.
  function* rows(where: string, ...values: string[]): Generator<Row> {
    const sql = `SELECT ${payloadColumns}, j.priority, j.tags FROM jobs j ${where} AND in_time() ORDER BY j.seq DESC LIMIT ?`;
    const jobs = db.prepare(sql).all(...values, jobsMax) as (PayloadLocation & Omit<Row, "payload">)[];
    for (const [job, read] of payloads.each(jobs, jobsMax)) {
      checkTime();
      const payload = read();
      if (typeof payload !== "string") yield { ...job, payload: isEncoded(payload) ? "{}" : textOf(payload) };
    }
  }
  // The ID of a group does not prove its queue: a worker can choose an error that gives any ID.
  const ofQueue = "j.queue = (SELECT serial FROM queues WHERE name = ?)";
  const failed = sharesOf(
    rows(`INDEXED BY jobs_cause WHERE j.cause IS NOT NULL AND ${causeSqlFor(group)} = ? AND ${ofQueue}`, group, queue),
  );
  // A job that has completed after a retry is still in its group, and must not be compared with itself.
  const isOther = `j.state = ${JobState.completed} AND (j.cause IS NULL OR ${causeSqlFor(group)} IS NOT ?)`;
  const completed = sharesOf(rows(`INDEXED BY jobs_queue WHERE ${ofQueue} AND ${isOther}`, queue, group));
  const facts = [...failed.shares]
    .map(([key, share]) => ({ key, failed: share, completed: completed.shares.get(key) ?? 0 }))
    // Without completed jobs, every value would look like a difference.
    .filter((one) => completed.jobs > 0 && one.failed - one.completed >= differenceMin)
    .sort((a, b) => b.failed - b.completed - (a.failed - a.completed) || (a.key < b.key ? -1 : 1))
    .slice(0, factsMax)
    .map(({ key, ...shares }) => {
      const [name, value] = JSON.parse(key) as [string, string];
      return { name, value, ...shares };
    });
  const response = { facts, failed: failed.jobs, completed: completed.jobs, logIndex: BigInt(index) };
  return toBinary(CompareErrorGroupResponseSchema, create(CompareErrorGroupResponseSchema, response));
}

/** Returns the share of the jobs that have each value, keyed by name and value. */
function sharesOf(rows: Iterable<Row>): { jobs: number; shares: Map<string, number> } {
  const counts = new Map<string, number>();
  let jobs = 0;
  for (const { priority, tags, payload } of rows) {
    jobs++;
    const found = new Set([JSON.stringify(["priority", priorityName(priority)])]);
    gather(found, "tags", JSON.parse(tags ?? "{}", keepDigits), 0);
    gather(found, "payload", JSON.parse(payload, keepDigits), 0);
    for (const key of found) counts.set(key, (counts.get(key) ?? 0) + 1);
  }
  return { jobs, shares: new Map(Array.from(counts, ([key, count]) => [key, count / jobs])) };
}

/** Keeps a number as it was written, because a search for a rounded ID would find other jobs. */
function keepDigits(_key: string, value: unknown, context?: { source: string }): unknown {
  return typeof value === "number" ? context!.source : value;
}

/** Adds a key to a field's name. An unusual key of a payload is in quotes, as a search needs it. */
function nameWith(name: string, key: string): string {
  const needsQuotes = name.startsWith("payload") && !/^[\p{L}\p{N}_-]+$/u.test(key);
  return needsQuotes ? `${name}."${key.replace(/["\\]/g, "\\$&")}"` : `${name}.${key}`;
}

function gather(found: Set<string>, name: string, value: unknown, depth: number): void {
  if (found.size >= valuesMax || value === null || name.length > nameCharsMax) return;
  if (typeof value !== "object") {
    const text = String(value);
    if (text.length <= valueCharsMax) found.add(JSON.stringify([name, text]));
  } else if (!Array.isArray(value) && depth < depthMax)
    for (const [key, member] of Object.entries(value)) gather(found, nameWith(name, key), member, depth + 1);
}
