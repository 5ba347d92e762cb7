import { fromBinary } from "@bufbuild/protobuf";
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodePurgeCommand } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import { encodeDeleteApprovalPolicyRequest, encodeSetApprovalPolicyRequest } from "@corvo/gen/corvo/v1/agent_fast.js";
import {
  type EnqueueRequestInit,
  encodeAckBatchRequest,
  encodeEnqueueBatchRequest,
  encodeFetchBatchRequest,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { EnqueueBatchResponseSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { Verb } from "@corvo/protocol";
import { afterEach, expect, test, vi } from "vitest";
import { EntityTable } from "../src/core/tables/entities.js";
import { jobStateNames } from "../src/core/tables/job-table.js";
import { policyTable } from "../src/features/agents/policies.js";
import { joinedStepsMax } from "../src/features/chains/admission.js";
import { chainTable } from "../src/features/chains/tables.js";
import { Bench, type CommandGiven } from "./kit.js";

afterEach(() => vi.restoreAllMocks());

function command<T>(verb: Verb, encode: (w: Writer, request: T) => void, request: T, more = {}): CommandGiven {
  const w = new Writer();
  encode(w, request);
  return { verb, namespace: "acme", body: w.copy(), ...more };
}
const enqueue = (jobs: EnqueueRequestInit[], queueScope?: string) =>
  command(Verb.ENQUEUE_BATCH, encodeEnqueueBatchRequest, { jobs }, { queueScope });
const lease = command(Verb.FETCH_BATCH, encodeFetchBatchRequest, { queues: ["q"], workerId: "w", count: 100 });
const ack = (ids: string[], agentStatus = "") =>
  command(Verb.ACK_BATCH, encodeAckBatchRequest, { items: ids.map((jobId) => ({ jobId, agentStatus })) });
const add = (bench: Bench, jobs: EnqueueRequestInit[], queueScope?: string): string[] =>
  fromBinary(EnqueueBatchResponseSchema, bench.apply(enqueue(jobs, queueScope)).bytes!).jobIds;

/** How often `run` reads or writes the text of an entity of this kind. */
function textsUsed(kind: number, run: () => void): number {
  let count = 0;
  for (const name of ["textMemory", "textOf"] as const) {
    const original = EntityTable.prototype[name];
    vi.spyOn(EntityTable.prototype, name).mockImplementation(function (this: EntityTable, row) {
      if (this.kind(row) === kind) count++;
      return original.call(this, row);
    });
  }
  run();
  vi.restoreAllMocks();
  return count;
}

/** A chain's row has only the queues of its steps, so it takes many steps to make it large. */
const large = 300;
const first = (moreSteps: number): EnqueueRequestInit => ({
  queue: "q",
  chainId: "c",
  chain: {
    raw: true,
    steps: [{ queue: "q" }, { queue: "q" }, { queue: "q2" }, ...Array(moreSteps).fill({ queue: "q" })],
    onExit: { queue: "q" },
  },
});
const joining = (steps: number[]): EnqueueRequestInit[] =>
  steps.map((chainStep) => ({ queue: "q", chainId: "c", chainStep, chain: { raw: true, steps: [{ queue: "q" }] } }));
const hundred = Array<number>(100).fill(1);

test("jobs that join a chain do not each copy it, nor make it grow for ever", () => {
  const bench = new Bench();
  add(bench, [first(large)]);
  expect(textsUsed(chainTable.kind, () => add(bench, joining(hundred)))).toBe(0);
  const small = new Bench();
  add(small, [first(0), ...joining(hundred), ...joining(hundred)]);
  expect(textsUsed(chainTable.kind, () => add(small, joining(hundred)))).toBe(0);
});

test("the steps of a chain are compared with a queue scope once for a request, and anew for another scope", () => {
  const bench = new Bench();
  add(bench, [first(large)]);
  expect(textsUsed(chainTable.kind, () => add(bench, joining(hundred), "q*"))).toBe(1);
  const answers = bench.applyAll(["q*", "q", "q*", "q"].map((scope) => enqueue(joining([1]), scope)));
  expect(answers.map(({ refusal }) => refusal?.reason)).toEqual([undefined, "FORBIDDEN", undefined, "FORBIDDEN"]);
});

/** Jobs that each name a chain of their own. */
const ofChains = (count: number, steps: number, name = "q"): EnqueueRequestInit[] =>
  Array.from({ length: count }, (_, i) => ({
    queue: "q",
    chainId: `${name}${i}`,
    chain: { raw: true, steps: Array(steps).fill({ queue: "q" }) },
  }));
const longChainsMax = joinedStepsMax / 1000;

test("a request with a queue scope compares a limited number of stored steps, whatever its entry has compared before", () => {
  const bench = new Bench();
  add(bench, ofChains(longChainsMax + 10, 1000));
  const jobs = ofChains(longChainsMax + 10, 2);
  const tooMany = { reason: "TOO_LARGE", field: `jobs[${longChainsMax}].chain_id` };
  const refused = () => expect(bench.apply(enqueue(jobs, "q*")).refusal).toMatchObject(tooMany);
  expect(textsUsed(chainTable.kind, refused)).toBe(longChainsMax);
  const most = jobs.slice(0, longChainsMax);
  const requests = [[...most, ...most], jobs.slice(10), jobs].map((some) => enqueue(some, "q*"));
  const answers = bench.applyAll([...requests, enqueue(jobs)]);
  expect(answers.map(({ refusal }) => refusal?.reason)).toEqual([undefined, undefined, "TOO_LARGE", undefined]);
});

test("chains that a request has made itself do not count for that", () => {
  const bench = new Bench();
  const count = longChainsMax + 1;
  expect(add(bench, [...ofChains(count, 1000), ...ofChains(count, 2)], "q*")).toHaveLength(2 * count);
});

test.each([0, large])("a chain shows the newest job of each step, until it is purged (%#)", async (moreSteps) => {
  const bench = new Bench();
  const [zero] = add(bench, [first(moreSteps)]);
  const ids = add(bench, joining([...hundred.slice(0, 90), -1, -7, 1, 5000]));
  const restored = await bench.restored();
  restored.checkInvariants();
  const chain = restored.chain("acme::c")!;
  const shown = [...chain.steps, chain.onExit!].map(({ jobId }) => jobId);
  expect(shown).toEqual([zero, ids[92], "", ...Array(moreSteps).fill(""), ids[90]]);
  bench.apply(lease);
  bench.apply(ack([zero, ...ids]));
  bench.nowMs += 1000;
  bench.apply(command(Verb.PURGE, encodePurgeCommand, { endedBeforeMs: bench.nowMs }, { namespace: undefined }));
  expect(bench.engine.chain("acme::c")).toBeUndefined();
  bench.engine.checkInvariants();
});

const policy = (tagsJson: string, namespace = "acme") =>
  command(Verb.SET_POLICY, encodeSetApprovalPolicyRequest, { name: "p", tagsJson }, { namespace });

function leasedAgents(bench: Bench, count: number): string[] {
  const ids = add(bench, Array(count).fill({ queue: "q", tagsJson: '{"a":"1"}', agent: { maxIterations: 9 } }));
  bench.apply(lease);
  return ids;
}

test("the iterations of a request read each policy of their namespace once, and no others", () => {
  const bench = new Bench();
  bench.applyAll([policy('{"a":"2"}'), policy('{"b":"1"}'), policy('{"a":"1"}', "other")]);
  const ids = leasedAgents(bench, 100);
  expect(textsUsed(policyTable.kind, () => bench.apply(ack(ids, "continue")))).toBe(2);
});

test("a policy counts from the next command of its entry, and until it is deleted", () => {
  const bench = new Bench();
  bench.apply(policy('{"a":"2"}'));
  const ids = leasedAgents(bench, 4);
  const [a, b, c, d] = ids.map((id) => ack([id], "continue"));
  bench.applyAll([a, policy('{"a":"1"}'), b]);
  const [{ id }] = bench.engine.policies();
  bench.applyAll([c, command(Verb.DELETE_POLICY, encodeDeleteApprovalPolicyRequest, { id }), d]);
  expect(ids.map((one) => jobStateNames[bench.job(one)!.state])).toEqual(["pending", "held", "held", "pending"]);
});
