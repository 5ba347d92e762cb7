// Tests which waiting fetches lease a new job in the same log entry that stores it.

import { create, type DescMessage, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import {
  EnqueueBatchRequestSchema,
  EnqueueRequestSchema,
  FetchBatchRequestSchema,
  LifecycleStreamRequestSchema,
} from "@corvo/gen/corvo/v1/worker_pb.js";
import { commandRule, EntryReader, requestHash, Verb } from "@corvo/protocol";
import { expect, test } from "vitest";
import { node } from "../test/fake-node.js";
import type { FetchReply, LongPoll } from "./long-polls.js";
import type { ReplicaOptions } from "./replica-options.js";

function leader(options?: Partial<ReplicaOptions>) {
  const { clock, core, lead, replica } = node(options);
  lead();
  clock.endTurn();
  const command = <S extends DescMessage>(verb: Verb, schema: S, init: MessageInitShape<S>, namespace = "") => {
    const body = toBinary(schema, create(schema, init));
    return { verb, flags: 0, namespace, principal: "", requestHash: undefined, body };
  };
  const send: (...args: Parameters<typeof command>) => void = (...args) => void replica.call(command(...args));
  /** The number of jobs or the error that each fetch has got. */
  const got: Record<string, number | string> = {};
  /** The fetches whose callers have disconnected. */
  const gone = new Set<string>();
  const polls: Record<string, LongPoll> = {};
  function fetch(name: string, { requestId = name, waitMs = 1000, namespace = "" } = {}): void {
    const asked = command(Verb.FETCH_BATCH, FetchBatchRequestSchema, { queues: ["q"], count: 5, requestId }, namespace);
    const reply: FetchReply = {
      respond: (_bytes, granted) => (got[name] = granted),
      reject: ({ reason }) => (got[name] = reason),
      none: () => (got[name] = 0),
      isGone: () => gone.has(name),
    };
    const hashed = { ...asked, requestHash: requestHash(FetchBatchRequestSchema, asked.body) };
    replica.fetch(hashed, [namespace ? `${namespace}::q` : "q"], waitMs, reply, (poll) => (polls[name] = poll));
  }
  const enqueue = (more = {}, namespace = "") =>
    send(Verb.ENQUEUE, EnqueueRequestSchema, { queue: "q", ...more }, namespace);
  /** Ends the turn, and returns the number of commands in each entry that it has caused. */
  function commit(): number[] {
    core.log.length = 0;
    clock.endTurn();
    return core.log.map(({ data }) => new EntryReader().read(data).count);
  }
  return { clock, replica, got, gone, polls, send, fetch, enqueue, commit };
}

const jobs = Array(4).fill({ queue: "q" });

test.each([
  ["a batch", Verb.ENQUEUE_BATCH, EnqueueBatchRequestSchema, { jobs }],
  ["a frame", Verb.LIFECYCLE, LifecycleStreamRequestSchema, { enqueues: jobs }],
])("waiting fetches share the jobs of %s in the entry that stores them", (_name, verb, schema, request) => {
  const { got, send, fetch, commit } = leader();
  fetch("before");
  send(verb, schema, request);
  fetch("after");
  expect([commit(), got]).toEqual([[3], { before: 2, after: 2 }]);
});

test("a job wakes only the oldest fetch of its own namespace", () => {
  const { got, fetch, enqueue, commit } = leader();
  fetch("default");
  for (const name of ["old", "new"]) fetch(name, { namespace: "acme" });
  enqueue({}, "acme");
  expect([commit(), got]).toEqual([[2], { old: 1 }]);
});

test("no fetch is logged for a delayed job, or for a queue that is paused or at its limit", () => {
  const { got, send, fetch, enqueue, commit } = leader();
  const configure = (verb: Parameters<typeof commandRule>[0], more = {}): void => {
    send(verb, commandRule(verb).schema, { name: "q", ...more });
    commit();
  };
  for (const name of "ab") fetch(name);
  enqueue({ delayMs: 500n });
  expect(commit()).toEqual([1]);
  configure(Verb.PAUSE_QUEUE);
  enqueue();
  expect(commit()).toEqual([1]);
  configure(Verb.SET_CONCURRENCY, { max: 1 });
  configure(Verb.RESUME_QUEUE);
  enqueue();
  expect([commit(), got]).toEqual([[1], { a: 1 }]);
});

test("a fetch that was woken for a duplicate keeps its place in line", () => {
  const { got, fetch, enqueue, commit } = leader();
  for (const name of "abc") fetch(name);
  for (const uniqueKey of ["same", "same", "other"]) {
    enqueue({ uniqueKey });
    expect(commit()).toEqual([2]);
  }
  expect(got).toEqual({ a: 1, b: 1 });
});

test("a retry that does not wait gets the job that its first copy is about to lease", () => {
  const { clock, got, fetch, enqueue, commit } = leader();
  fetch("first");
  enqueue();
  clock.soon(() => fetch("retry", { requestId: "first", waitMs: 0 }));
  commit();
  expect(got).toEqual({ first: 1, retry: 1 });
});

test("a waiting retry gets the job that its first copy is about to lease, although the node shuts down", () => {
  const { clock, replica, got, fetch, enqueue, commit } = leader();
  fetch("first");
  fetch("retry", { requestId: "first" });
  enqueue();
  clock.soon(() => replica.endLongPolls());
  commit();
  expect(got).toEqual({ first: 1, retry: 1 });
});

test.each([
  ["returns the job that the other copy leases", 1],
  ["returns nothing if the other copy finds no job either", 0],
])("a fetch that finds no job while another copy is behind it in the log %s", (_name, jobCount) => {
  const { got, fetch, enqueue, commit } = leader();
  enqueue();
  commit();
  fetch("rival");
  fetch("ahead", { requestId: "same", waitMs: 0 });
  if (jobCount > 0) enqueue();
  fetch("behind", { requestId: "same", waitMs: 0 });
  commit();
  expect(got).toEqual({ rival: 1, ahead: jobCount, behind: jobCount });
});

test("a fetch gets no job after its retry has ended without one", () => {
  const { got, fetch, enqueue, commit } = leader();
  fetch("first");
  fetch("retry", { requestId: "first", waitMs: 0 });
  fetch("next");
  enqueue();
  commit();
  expect(got).toEqual({ first: 0, retry: 0, next: 1 });
});

test("a retry that is told to end gets the job that its first copy is about to lease", () => {
  const { clock, got, polls, fetch, enqueue, commit } = leader();
  fetch("first");
  fetch("retry", { requestId: "first" });
  enqueue();
  clock.soon(() => polls.retry.end());
  commit();
  expect(got).toEqual({ first: 1, retry: 1 });
});

test("the job of a fetch whose caller has disconnected goes back with its only attempt", () => {
  const { replica, got, gone, fetch, enqueue, commit } = leader();
  enqueue({ maxRetries: 1 });
  commit();
  fetch("crashed");
  gone.add("crashed");
  commit();
  expect(replica.engine.queues()[0]).toMatchObject({ pending: 1, active: 0 });
  fetch("next");
  commit();
  expect(got.next).toBe(1);
});

test.each([
  ["has received it", "retry", true],
  ["is behind it in the log", "first", false],
  ["is ahead of it in the log", "retry", false],
])("a disconnected fetch leaves its job leased if another copy %s", (_name, disconnected, isApart) => {
  const { replica, gone, fetch, enqueue, commit } = leader();
  enqueue();
  commit();
  gone.add(disconnected);
  fetch("first");
  if (isApart) commit();
  fetch("retry", { requestId: "first" });
  commit();
  expect(replica.engine.queues()[0]).toMatchObject({ pending: 0, active: 1 });
});

test("a fetch that waits for another copy tells its worker to retry if the node has lost its leadership", () => {
  const { clock, replica, got, fetch, enqueue, commit } = leader();
  enqueue();
  commit();
  fetch("rival");
  for (const name of ["ahead", "behind"]) fetch(name, { requestId: "same", waitMs: 0 });
  clock.soon(() => replica.roleChanged(false));
  commit();
  expect(got).toMatchObject({ rival: 1, ahead: "NOT_LEADER" });
});

test("a fetch that gets nothing does not go on waiting at a former leader", () => {
  const { clock, replica, got, fetch, enqueue, commit } = leader();
  for (const name of "ab") {
    fetch(name);
    enqueue({ uniqueKey: "same" });
    if (name === "b") clock.soon(() => replica.roleChanged(false));
    commit();
  }
  expect(got).toEqual({ a: 1, b: "NOT_LEADER" });
});

test("a fetch is not woken early if it would be rejected as overloaded", () => {
  const { got, fetch, enqueue, commit } = leader({ pendingMax: 2 });
  fetch("a");
  enqueue();
  enqueue();
  expect([commit(), got]).toEqual([[2, 1], { a: 2 }]);
});

test("no fetch joins an entry that may revoke its key", () => {
  const { send, fetch, enqueue, commit } = leader();
  fetch("revoked");
  send(Verb.DELETE_API_KEY, EnqueueRequestSchema, {});
  enqueue();
  expect(commit()).toEqual([2, 1]);
});
