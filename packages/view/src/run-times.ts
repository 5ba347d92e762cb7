// Measures how long a queue's latest completed jobs ran. The engine's histograms have buckets that are too wide for that.

import { create, toBinary } from "@bufbuild/protobuf";
import { JobState } from "@corvo/engine";
import { RunTimesSchema } from "@corvo/gen/corvo/v1/stats_pb.js";
import type { Db } from "./schema.js";

const jobsMax = 1000;

/** Returns an encoded RunTimes. `queue` is a full name. */
export function runTimesOf(db: Db, queue: string): Uint8Array {
  // The archive has its records in the order in which their jobs have finished.
  const sql = `SELECT completed - started FROM jobs INDEXED BY jobs_record
    WHERE queue = (SELECT serial FROM queues WHERE name = ?) AND state = ${JobState.completed} AND segment IS NOT NULL
    ORDER BY segment DESC, position DESC LIMIT ${jobsMax}`;
  const latest = db.prepare(sql).pluck().all(queue) as (number | null)[];
  const times = latest.filter((ms) => ms !== null).sort((a, b) => a - b);
  const at = (share: number): bigint => BigInt(Math.max(0, times[Math.ceil(share * times.length) - 1] ?? 0));
  return toBinary(RunTimesSchema, create(RunTimesSchema, { jobs: times.length, medianMs: at(0.5), p95Ms: at(0.95) }));
}
