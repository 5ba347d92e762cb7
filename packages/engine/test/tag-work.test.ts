import { fromBinary } from "@bufbuild/protobuf";
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeSetApprovalPolicyRequest } from "@corvo/gen/corvo/v1/agent_fast.js";
import { encodeDeleteBudgetRequest, encodeSetBudgetRequest } from "@corvo/gen/corvo/v1/budget_fast.js";
import {
  encodeAckBatchRequest,
  encodeEnqueueRequest,
  encodeFetchBatchRequest,
  encodeHeartbeatRequest,
  encodeLifecycleStreamRequest,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import {
  AckBatchResponseSchema,
  AckOutcome,
  FetchBatchResponseSchema,
  LifecycleStreamResponseSchema,
} from "@corvo/gen/corvo/v1/worker_pb.js";
import { limits, Verb } from "@corvo/protocol";
import { expect, onTestFinished, test, vi } from "vitest";
import { tagWorkMax, tagWorkOfStep } from "../src/core/limits.js";
import { jobStateNames } from "../src/core/tables/job-table.js";
import { type Answer, Bench, type CommandGiven } from "./kit.js";
import { Transcript } from "./transcript.js";

function command<T>(verb: Verb, encode: (w: Writer, init: T) => void, init: T): CommandGiven {
  const w = new Writer();
  encode(w, init);
  return { verb, body: w.copy() };
}

const budget = (target: string, dailyUsd = 1000) =>
  command(Verb.SET_BUDGET, encodeSetBudgetRequest, { scope: "tag", target, dailyUsd });
const policy = (tagKey: string, tagValue: string) =>
  command(Verb.SET_POLICY, encodeSetApprovalPolicyRequest, { name: "p", tagKey, tagValue });
const fetchAll = command(Verb.FETCH_BATCH, encodeFetchBatchRequest, { queues: ["q"], count: limits.itemsMax });
const usage = { costUsd: 0.001 };
const iterationsOf = (ids: string[]) => ids.map((jobId) => ({ jobId, usage, agentStatus: "continue" }));
const ackAll = (ids: string[]) => command(Verb.ACK_BATCH, encodeAckBatchRequest, { items: iterationsOf(ids) });

function enqueue(bench: Bench, count: number, tagsJson: string): void {
  const job = command(Verb.ENQUEUE, encodeEnqueueRequest, { queue: "q", tagsJson, agent: { maxIterations: 9 } });
  bench.applyAll(Array(count).fill(job));
}

function fetched(bench: Bench): string[] {
  return fromBinary(FetchBatchResponseSchema, bench.apply(fetchAll).bytes!).jobs.map((job) => job.jobId);
}

function acked(bench: Bench, ids: string[]): AckOutcome[] {
  return fromBinary(AckBatchResponseSchema, bench.apply(ackAll(ids)).bytes!).outcomes;
}

test("only the tags whose key a policy or budget names are decoded", () => {
  const bench = new Bench();
  bench.applyAll([policy("k7", "v"), budget("k8:v")]);
  enqueue(bench, 1, JSON.stringify(Object.fromEntries(Array.from({ length: 1000 }, (_, i) => [`k${i}`, "v"]))));
  const parse = vi.spyOn(JSON, "parse");
  onTestFinished(() => parse.mockRestore());
  expect(acked(bench, fetched(bench))).toEqual([AckOutcome.HELD]);
  const texts = parse.mock.calls.map(([text]) => text).filter((text) => text.includes('"k'));
  expect(texts).toEqual(['{"k8":"v"}', '{"k8":"v"}', '{"k7":"v"}']);
});

test.each<[string, string, string, boolean]>([
  [' {\n"x" : 1 , "a" : "1" } ', "a", "1", true],
  ['{"\\u0061":"\\u0031"}', "a", "1", true],
  ['{"ä\\"":"€"}', 'ä"', "€", true],
  ['{"ä":"€"}', "ä", "€", true],
  ['{"a:b=c":"d:e"}', "a:b=c", "d:e", true],
  ['{"x":"\\\\","y":"\\",}","z":[{"q":"]"},2],"a":"1"}', "a", "1", true],
  ['{"a":"2","a":"1"}', "a", "1", true],
  ['{"a":"1","\\u0061":"2"}', "a", "1", false],
  ['{"a":"1","a":{}}', "a", "1", false],
  ['{"a":1}', "a", "1", false],
  ['{"x":{"y":0,"a":"1"}}', "a", "1", false],
  ['["a","1"]', "a", "1", false],
  ['{"a":"1', "a", "1", false],
])("the tags %s have %s with the value %s: %s", (tagsJson, key, value, has) => {
  const bench = new Bench();
  bench.apply(policy(key, value));
  enqueue(bench, 1, tagsJson);
  expect(acked(bench, fetched(bench))).toEqual([has ? AckOutcome.HELD : AckOutcome.CONTINUED]);
  for (const between of [":", "="]) {
    const other = new Bench();
    other.apply(budget(key + between + value, 0));
    enqueue(other, 1, tagsJson);
    expect(fetched(other)).toHaveLength(has ? 0 : 1);
  }
});

test("a budget with a new key applies at once, in a namespace and for the whole server", () => {
  const bench = new Bench();
  bench.apply(budget("other:1"));
  enqueue(bench, 1, '{"a":"1"}');
  expect(fetched(bench)).toHaveLength(1);
  bench.apply({ ...budget("a:1", 0), namespace: "default" });
  for (const tagsJson of ['{"a":"1"}', '{"b":"1"}']) enqueue(bench, 1, tagsJson);
  expect(fetched(bench)).toHaveLength(1);
  bench.apply(budget("b:1", 0));
  enqueue(bench, 1, '{"b":"1"}');
  expect(fetched(bench)).toHaveLength(0);
});

test("the 2,000 acks of a frame of an SDK fit, with the largest tags, a policy and a budget", () => {
  const bench = new Bench();
  enqueue(bench, 2000, `{"rest":"${"x".repeat(limits.tagsBytesMax - '{"rest":""}'.length)}"}`);
  const ids: string[] = [];
  while (ids.length < 2000) ids.push(...fetched(bench));
  bench.applyAll([policy("a", "1"), budget("a:1")]);
  expect(new Set(acked(bench, ids))).toEqual(new Set([AckOutcome.CONTINUED]));
});

/** One tag that is decoded 2,000 times, so that few jobs reach the limit. */
const costlyTags = `{${Array(2000).fill('"a":"1"').join()}}`;
const fitting = Math.ceil(tagWorkMax / (costlyTags.length + 2001 * tagWorkOfStep));
const costlyJobs = fitting + 5;

function withCostlyJobs(setting: CommandGiven): { bench: Bench; ids: string[] } {
  const bench = new Bench();
  enqueue(bench, costlyJobs, costlyTags);
  const ids = fetched(bench);
  bench.apply(setting);
  return { bench, ids };
}

const statesOf = (bench: Bench, ids: string[]) => ids.map((id) => jobStateNames[bench.job(id)!.state]);
const split = <T>(first: T, rest: T): T[] => [...Array(fitting).fill(first), ...Array(costlyJobs - fitting).fill(rest)];

test.each([
  ["a budget", budget("a:1")],
  ["a policy", policy("a", "2")],
])("with %s, acks beyond the limit are left to the next command", (_name, setting) => {
  const { bench, ids } = withCostlyJobs(setting);
  expect(acked(bench, ids)).toEqual(Array(fitting).fill(AckOutcome.CONTINUED));
  expect(acked(bench, ids.slice(fitting))).toEqual(Array(5).fill(AckOutcome.CONTINUED));
});

test("so are those of a frame", () => {
  const { bench, ids } = withCostlyJobs(budget("a:1"));
  const frame = bench.apply(command(Verb.LIFECYCLE, encodeLifecycleStreamRequest, { acks: iterationsOf(ids) }));
  const outcomesOf = ({ bytes }: Answer) => fromBinary(LifecycleStreamResponseSchema, bytes!).outcomes;
  expect(outcomesOf(frame)).toEqual(Array(fitting).fill(AckOutcome.CONTINUED));
  expect(outcomesOf(bench.apply(frame.rest!))).toEqual(Array(5).fill(AckOutcome.CONTINUED));
});

test("each use of a budget counts, also for the same job", () => {
  const bench = new Bench();
  const tags = Array.from({ length: 100 }, (_, i) => [`k${i}`, "1"]);
  const strict = { scope: "global", perJobUsd: 0, onExceed: "reject" };
  enqueue(bench, 1, JSON.stringify(Object.fromEntries(tags)));
  const [id] = fetched(bench);
  bench.applyAll([
    ...tags.map(([key]) => budget(`${key}:1`)),
    command(Verb.SET_BUDGET, encodeSetBudgetRequest, strict),
  ]);
  const outcomes = acked(bench, Array(2000).fill(id));
  expect(new Set(outcomes)).toEqual(new Set([AckOutcome.BUDGET_EXCEEDED]));
  expect(outcomes.length).toBeLessThanOrEqual(tagWorkMax / (100 * tagWorkOfStep));
});

test("a heartbeat beyond the limit is refused as a whole", () => {
  const { bench, ids } = withCostlyJobs(budget("a:1"));
  const beat = (some: string[]) => {
    const jobs = Object.fromEntries(some.map((id) => [id, { usage }]));
    return bench.apply(command(Verb.HEARTBEAT, encodeHeartbeatRequest, { jobs })).refusal;
  };
  const before = bench.shown(ids[0]);
  bench.nowMs += 1000;
  expect(beat(ids)).toMatchObject({ reason: "TOO_LARGE", field: "jobs" });
  expect(bench.shown(ids[0])).toEqual(before);
  expect(beat(ids.slice(0, fitting))).toBeUndefined();
});

test("a fetch ends at the limit, and the next command of its entry gets the rest", () => {
  const bench = new Bench();
  bench.apply(budget("a:1"));
  enqueue(bench, costlyJobs, costlyTags);
  expect(bench.applyAll([fetchAll, fetchAll]).map(({ granted }) => granted)).toEqual([fitting, 5]);
});

test("jobs are held and released in steps", () => {
  const { bench, ids } = withCostlyJobs(policy("other", "1"));
  acked(bench, ids);
  bench.applyAll([budget("a:1", 0), budget("a=1"), { verb: Verb.TICK }]);
  bench.apply(fetchAll);
  expect(statesOf(bench, ids)).toEqual(split("held", "pending"));
  bench.apply(fetchAll);
  bench.apply(command(Verb.DELETE_BUDGET, encodeDeleteBudgetRequest, { scope: "tag", target: "a:1" }));
  bench.apply({ verb: Verb.TICK });
  expect(statesOf(bench, ids)).toEqual(split("pending", "held"));
  bench.apply({ verb: Verb.TICK });
  expect(statesOf(bench, ids)).toEqual(split("pending", "pending"));
});

test("a job with many ancestors can reserve money for only 100 steps at once", () => {
  const transcript = new Transcript();
  transcript.run("enqueue queue=q\nfetch queue=q");
  for (const parent of "ABCDEFGHIJ") transcript.run(`write ${parent} call:x:q suspend=1\nfetch queue=q`);
  const reserve = (count: number) =>
    transcript.run(`write K ${Array.from({ length: count }, (_, i) => `reserve:s${i}:1`).join(" ")}`);
  expect(reserve(101)).toContain("TOO_LARGE: The job has too many budgets or ancestors");
  expect(reserve(100)).toContain("-> run s0,s1,");
});
