import { DeleteJobRequestSchema } from "@corvo/gen/corvo/v1/job_pb.js";
import { Verb } from "@corvo/protocol";
import { expect, test } from "vitest";
import { Bench } from "../../engine/test/kit.js";
import { TestView } from "../test/kit.js";

/** A view after an interval during which a job of the new queue `theirs` took the row of a deleted job. */
function afterReusedRow(): TestView {
  const view = new TestView(new Bench({ viewFeed: true }));
  view.enqueue("mine", '"text"');
  const jobId = view.enqueue("mine", '"text"');
  view.feed.begin();
  view.send(Verb.DELETE, DeleteJobRequestSchema, { jobId });
  view.enqueue("theirs", '"secret text"');
  view.finishInterval();
  return view;
}

test("the view gets a queue before the first job of it", () => {
  const jobs = afterReusedRow().store.db.prepare("SELECT q.name FROM jobs j LEFT JOIN queues q ON q.serial = j.queue");
  expect(jobs.pluck().all()).toEqual(["mine", "theirs"]);
});

test("a search within queues finds no other job, even if they are all the queues of the view", () => {
  const view = afterReusedRow();
  view.store.db.exec("DELETE FROM queues WHERE name = 'theirs'");
  const onlyQueues = ["mine"];
  for (const states of [[], ["pending"]]) {
    expect(view.page({ filter: { onlyQueues, states } }).jobs.map((job) => job.payloadJson)).toEqual(['"text"']);
    expect(view.searcher.select({ onlyQueues, states }, 10, 1).seqs.length).toBe(1);
  }
  expect(view.fulltext("text", 10, onlyQueues).map((job) => job.payload)).toEqual(['"text"']);
});
