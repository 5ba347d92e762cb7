import { fromBinary } from "@bufbuild/protobuf";
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeDeleteJobRequest } from "@corvo/gen/corvo/v1/job_fast.js";
import { SearchFulltextResponseSchema, SearchJobsResponseSchema } from "@corvo/gen/corvo/v1/search_pb.js";
import { encodeEnqueueRequest } from "@corvo/gen/corvo/v1/worker_fast.js";
import { EnqueueResponseSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { Verb } from "@corvo/protocol";
import Database from "better-sqlite3";
import { expect, test } from "vitest";
import { Bench } from "../../engine/test/kit.js";
import { Searcher } from "./search.js";
import { ViewStore } from "./store.js";

function apply<T>(bench: Bench, verb: Verb, encode: (w: Writer, init: T) => void, init: T): Uint8Array {
  const w = new Writer();
  encode(w, init);
  return bench.apply({ verb, body: w.copy() }).bytes!;
}

function enqueue(bench: Bench, queue: string, payloadJson: string): string {
  const bytes = apply(bench, Verb.ENQUEUE, encodeEnqueueRequest, { queue, payloadJson });
  return fromBinary(EnqueueResponseSchema, bytes).jobId;
}

/** A view after an interval during which a job of the new queue `theirs` took the row of a deleted job. */
function afterReusedRow(): Database.Database {
  const bench = new Bench({ viewFeed: true });
  const feed = bench.engine.feed!;
  const store = ViewStore.make(new Database(":memory:"));
  store.ready();
  enqueue(bench, "mine", '"text"');
  const jobId = enqueue(bench, "mine", '"text"');
  feed.begin();
  apply(bench, Verb.DELETE, encodeDeleteJobRequest, { jobId });
  enqueue(bench, "theirs", '"secret text"');
  while (feed.packing) store.apply(feed.pack(4000).chunks);
  return store.db;
}

test("the view gets a queue before the first job of it", () => {
  const jobs = afterReusedRow().prepare("SELECT q.name FROM jobs j LEFT JOIN queues q ON q.serial = j.queue");
  expect(jobs.pluck().all()).toEqual(["mine", "theirs"]);
});

test("a search within queues finds no other job, even if they are all the queues of the view", () => {
  const db = afterReusedRow();
  db.exec("DELETE FROM queues WHERE name = 'theirs'");
  const searcher = new Searcher(db, () => 0);
  const onlyQueues = ["mine"];
  for (const states of [[], ["pending"]]) {
    const page = searcher.page({ filter: { onlyQueues, states }, sort: "", order: "", limit: 10, cursor: "" }, 1);
    expect(fromBinary(SearchJobsResponseSchema, page).jobs.map((job) => job.payloadJson)).toEqual(['"text"']);
    expect(searcher.select({ onlyQueues, states }, 10, 1).seqs.length).toBe(1);
  }
  const { results } = fromBinary(SearchFulltextResponseSchema, searcher.fulltext("text", 10, onlyQueues, 1));
  expect(results.map((job) => job.payload)).toEqual(['"text"']);
});
