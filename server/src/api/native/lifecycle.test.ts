// Tests the handler of lifecycle streams.

import { create, toBinary } from "@bufbuild/protobuf";
import { LifecycleStreamRequestSchema, WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { ManualClock, refuse } from "@corvo/protocol";
import { type Call, OpenLimit } from "@corvo/transport";
import { expect, test, vi } from "vitest";
import type { NativeDeps } from "./deps.js";
import { lifecycleHandler } from "./lifecycle.js";

const engine = { remembers: () => false };

test("a stream that is sent to the new leader is not counted any more", async () => {
  const deps = {
    clock: new ManualClock(),
    options: { framesInFlightMax: 1, framesPerSecondMax: 0, payloadBytesMax: 1000 },
    open: { lifecycleStreams: new OpenLimit("streams", 1) },
    cluster: { hasPeers: true, leads: true },
    replica: {
      serving: true,
      engine,
      rejectsNewWork: () => undefined,
      submit: (_command: unknown, reply: { reject(why: unknown): void }) => reply.reject(refuse("NOT_LEADER", "")),
    },
  } as unknown as NativeDeps;
  const counters = { open: 0, opened: 0, framesInFlight: 0, frames: 0, idleFetches: 0, overloaded: 0 };
  const handler = lifecycleHandler(deps, counters);
  const call = {
    method: WorkerService.method.streamLifecycle,
    header: () => undefined,
    onAbort() {},
  } as unknown as Call;
  const out = { send() {}, end: vi.fn() };
  const frame = create(LifecycleStreamRequestSchema, { requestId: 1n, enqueues: [{ queue: "mail" }] });
  await handler.open(call, out).message(toBinary(LifecycleStreamRequestSchema, frame));
  expect([out.end.mock.calls, counters.open]).toEqual([[[]], 0]);
  expect(() => handler.open(call, out)).not.toThrow();
});

test.each([
  ["its pace", { framesInFlightMax: 2, framesPerSecondMax: 1 }],
  ["a slot", { framesInFlightMax: 1, framesPerSecondMax: 0 }],
])("a frame that has waited for %s is not executed if its caller has lost access", async (_, options) => {
  const clock = new ManualClock();
  const replies: { reject(why: unknown): void }[] = [];
  const checkUnchanged = vi.fn(() => {
    throw new Error("signed out");
  });
  const deps = {
    clock,
    options: { ...options, payloadBytesMax: 1000 },
    open: {},
    guard: { checkUnchanged },
    replica: { serving: true, engine, rejectsNewWork() {}, submit: (_: unknown, reply: never) => replies.push(reply) },
  } as unknown as NativeDeps;
  const counters = { open: 0, opened: 0, framesInFlight: 0, frames: 0, idleFetches: 0, overloaded: 0 };
  const call = { method: WorkerService.method.streamLifecycle, header() {}, onAbort() {} } as unknown as Call;
  const stream = lifecycleHandler(deps, counters).open(call, { send() {}, end() {} });
  const frame = create(LifecycleStreamRequestSchema, { requestId: 1n, enqueues: [{ queue: "mail" }] });
  const send = () => stream.message(toBinary(LifecycleStreamRequestSchema, frame));
  void send();
  expect([replies.length, checkUnchanged.mock.calls.length]).toEqual([1, 0]);
  const second = Promise.resolve(send()).catch(String);
  replies[0].reject(refuse("OVERLOADED", ""));
  clock.advance(1000);
  expect(await second).toBe("Error: signed out");
  expect(replies).toHaveLength(1);
});
