// Flow control as far as the SDK decides it. What the server does with these options is in conformance/sdks/cases.

import type { LimitReport } from "@corvo/gen/corvo/v1/flow_pb.js";
import { AckOutcome } from "@corvo/gen/corvo/v1/worker_pb.js";
import { expect, test } from "vitest";
import { z } from "../../type-tests/zod.js";
import { recorder, work } from "../fakes/without-server.js";
import { connect, defineJob, type FlowOptions, type JobContext, outbox, outcome, Worker } from "../index.js";
import { during, gate } from "../testing/events.js";
import { leased, make, serving } from "../testing/fake-worker.js";

const summarize = defineJob<{ org: string; tokens: number }>("summarize", {
  flow: ({ org, tokens }) => ({ group: org, limits: { tenant: { key: org }, tokens: { cost: tokens } } }),
});
const doc = { org: "acme", tokens: 1.5 };
const digest = defineJob("digest", {
  schema: z.object({ to: z.string(), at: z.coerce.date() }),
  flow: ({ to }) => ({ group: to }),
  collect: { key: ({ to }) => to, size: 3 },
});
const note = { to: "ada", at: new Date(5) };

test("a definition computes the flow from the payload, and a call adds to it without dropping a limit", async () => {
  const client = recorder();
  await client.enqueue(summarize, doc);
  await client.enqueue(summarize, doc, { flow: { sequence: { key: "s" }, limits: { tokens: { cost: 9 }, more: {} } } });
  await client.enqueue("q", 1, { flow: { limits: {} } });
  const flow = { group: "acme", limits: { tenant: { key: "acme" }, tokens: { cost: 2 } } };
  expect(client.added.map(({ options }) => options)).toEqual([
    { flow },
    { flow: { ...flow, sequence: { key: "s" }, limits: { ...flow.limits, tokens: { cost: 9 }, more: {} } } },
    {},
  ]);
});

test.each<[object, string]>([
  [{ flow: { groups: "a" } }, 'Unknown option "groups" of flow. Did you mean "group"?'],
  [{ flow: () => ({}) }, "only defineJob accepts a function"],
  [{ flow: { group: 7 } }, "Invalid flow.group of type number: use a string"],
  [{ flow: { group: "é".repeat(128) } }, "Invalid flow.group: it has 256 bytes"],
  [{ flow: { limits: [{ name: "a" }] } }, "Invalid flow.limits: use an object"],
  [{ flow: { limits: { a: "acme" } } }, "Invalid flow.limits.a: use an object"],
  [{ flow: { limits: { "a b": {} } } }, 'Invalid limit name "a b"'],
  [{ flow: { limits: { a: { cost: 0 } } } }, "Invalid flow.limits.a.cost 0"],
  [{ flow: { limits: { a: { cost: Number.NaN } } } }, "Invalid flow.limits.a.cost NaN"],
  [{ flow: { limits: { a: {}, b: {}, c: {}, d: {}, e: {} } } }, "the job has 5 limits"],
  [{ flow: { sequence: {} } }, "Set flow.sequence.key"],
  [{ flow: { sequence: { key: "k", mode: "debounce" } } }, '"debounce": use append, replace, collect or cancel.'],
  [{ flow: { sequence: { key: "k", mode: "replace", delayMs: 5 } } }, '"delayMs" belongs to the job'],
  [{ flow: { sequence: { key: "k", size: 2 } } }, 'flow.sequence.size applies only to the mode "collect"'],
  [{ flow: { sequence: { key: "k", maxDelayMs: 2 } } }, 'flow.sequence.maxDelayMs applies only to the mode "replace"'],
  [{ flow: { sequence: { key: "k", mode: "collect", size: 1 } } }, "Invalid flow.sequence.size 1"],
  [{ timeLimitMs: 86_400_001 }, "Invalid timeLimitMs 86400001"],
])("the options %j are rejected before anything is stored", (options, message) => {
  expect(() => outbox.row("q", 1, options)).toThrow(message);
});

test("a definition or a handler with a bad option is rejected at once", () => {
  expect(() => defineJob<number>("q", { flow: { sequence: { key: "" } } })).toThrow("Set flow.sequence.key");
  expect(() => defineJob<number>("q", { collect: { key: "k", size: 1 } })).toThrow("Invalid collect.size 1");
  expect(() => new Worker(connect()).handle("q", () => {}, { weight: 0 })).toThrow("Invalid weight 0");
  const strict = new Worker(connect(), { order: "strict" });
  expect(() => strict.handle("q", () => {}, { weight: 2 })).toThrow("cannot have a weight");
});

test("a row of the outbox has the flow as REST takes it", () => {
  expect(JSON.parse(outbox.row(digest, note, { flow: { limits: { a: { cost: 2 } } } }).job)).toMatchObject({
    payload: [{ to: "ada" }],
    flow: { group: "ada", limits: [{ name: "a", cost: 2 }], sequence: { key: "ada", mode: "collect", size: 3 } },
  });
});

test("a collecting definition validates each item, and its handler gets the parsed list", async () => {
  await expect(recorder().enqueue(digest, { ...note, to: "ada", at: "soon" as never })).rejects.toMatchObject({
    field: "payload.0.at",
  });
  const worker = new Worker(connect()).handle(digest, (notes) => notes.map(({ at }) => at.getTime()));
  expect(await work(worker, digest, [note, note])).toMatchObject({ outcome: "complete", result: [5, 5] });
  await expect(work(worker, digest, note as never)).rejects.toThrow("pass work() an array");
});

test("work: charges add up, and rateLimited pauses the key and returns the cost", async () => {
  const flow: FlowOptions = { limits: { calls: {}, tokens: {} } };
  const worker = new Worker(connect()).handle<string, unknown>("q", (limit, { charge }) => {
    charge("calls", 1);
    charge("calls", 2);
    return outcome.rateLimited({ limit, pauseMs: 30 });
  });
  expect(await work(worker, "q", "tokens", { flow })).toMatchObject({
    outcome: "rateLimited",
    limits: [
      { name: "calls", cost: 3 },
      { name: "tokens", cost: 0, pauseMs: 30 },
    ],
  });
  expect((await work(worker, "q", "calls", { flow })).limits).toEqual([{ name: "calls", cost: 3, pauseMs: 30 }]);
  expect(await work(worker, "q", "other", { flow })).toMatchObject({
    outcome: "fail",
    error: { message: 'The job does not use the limit "other". Its limits are: calls, tokens.' },
  });
  expect((await work(worker, "q", "calls")).error).toHaveProperty("message", expect.stringContaining("flow.limits"));
  expect(() => outcome.rateLimited({ limit: "calls", pauseMs: Number.NaN })).toThrow("Invalid pauseMs NaN");
});

test.each([0, -5000])("an outcome accepts a delay of %i ms, whose end has already passed", (ms) => {
  const ending = (fields: object) => expect.objectContaining({ ending: expect.objectContaining(fields) });
  expect(() => outcome.rateLimited({ limit: "calls", pauseMs: ms })).toThrow(ending({ pauseMs: 1000 }));
  expect(() => outcome.snooze({ delayMs: ms })).toThrow(ending({ delayMs: 0 }));
  expect(() => outcome.retry({ afterMs: ms })).toThrow(ending({ afterMs: 0 }));
});

test.each<[string, (context: JobContext) => unknown]>([
  ["ack", () => 1],
  ["fail", () => Promise.reject(new Error("no"))],
  ["release", () => outcome.snooze({ delayMs: 1 })],
  ["commit", ({ commit }) => commit({ keep: true }).then(() => commit({}))],
])("a charge is sent once, with the %s that finishes the attempt", async (call, finish) => {
  const sent: unknown[] = [];
  const reported = gate();
  const record = <Response>(by: string, { limits }: { limits: LimitReport[] }, response: Response) => {
    sent.push(...limits.map(({ name, cost }) => [by, name, cost]));
    if (limits.length > 0) reported.open();
    return response;
  };
  const job = leased(1, { flow: { limits: [{ name: "tokens" }] } });
  const server = serving([job], ({ acks }) => record("ack", acks[0], { outcomes: [AckOutcome.ACKED] }));
  server.worker = {
    fail: (request) => record("fail", request, { status: "retrying" }),
    release: (request) => record("release", request, {}),
    commit: (request) => record("commit", request, { state: request.keep ? "active" : "completed" }),
  };
  const { worker } = make(server);
  worker.handle("q", (_, context) => {
    context.charge("tokens", 7);
    return finish(context);
  });
  await during(worker, () => reported.promise);
  expect(sent).toEqual([[call, "tokens", 7]]);
});

const aborted = (signal: AbortSignal) => new Promise((resolve) => signal.addEventListener("abort", resolve));

test("at the job's time limit the signal is aborted, and the handler's result still counts", async () => {
  const { worker, events } = make(serving([leased(1, { timeLimitMs: 20n })]));
  worker.handle("q", async (_, { signal }) => void (await aborted(signal)), { handlerTimeoutMs: 60_000 });
  await during(worker, () => events.until("acked"));
  expect(events.of("asked_to_stop")).toMatchObject([{ error: { reason: "TIMEOUT" } }]);
  expect(events.aboutJobs).toEqual(["started", "asked_to_stop", "acked"]);
});
