import { create, fromBinary, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { ManualClock, refuse } from "@corvo/protocol";
import type { Call } from "@corvo/transport";
import { expect, test } from "vitest";
import { queueConversion } from "../../packages/transport/src/json/conversion-queue.js";
import type { NativeDeps } from "../src/api/native/deps.js";
import { lifecycleHandler } from "../src/api/native/lifecycle.js";
import { Identity } from "../src/auth/principal.js";
import { CodeqCaller } from "../src/codeq/caller.js";
import { TaskClaims } from "../src/codeq/claim.js";
import type { CodeqDeps } from "../src/codeq/deps.js";

const method = WorkerService.method.streamLifecycle;
const rights = { id: "worker", scopes: ["codeq:claim"], eventTypes: ["*"] };
const identity = Object.assign(new Identity("key", "behind"), { role: "worker" });
const principal = new CodeqCaller({ identity, namespace: "default" }, rights);
const call = { method, principal, header() {}, onAbort() {} } as unknown as Call;

/** Until it resolves, too many responses of the caller wait to become JSON. */
const fallBehind = () =>
  Promise.all([1, 2].map(() => queueConversion(40 << 20, principal, () => new Promise(setImmediate))));

test("a frame that fetches is not executed while many responses of its caller wait; other frames are", async () => {
  const deps = {
    clock: new ManualClock(),
    options: { framesInFlightMax: 2, framesPerSecondMax: 0, payloadBytesMax: 1000 },
    open: {},
    guard: { limits: { spend() {} } },
    replica: {
      serving: true,
      engine: { remembers: () => false },
      rejectsNewWork() {},
      submit: (_: unknown, reply: { reject(why: unknown): void }) => reply.reject(refuse("WRONG_STATE", "submitted")),
    },
  } as unknown as NativeDeps;
  const counters = { open: 0, opened: 0, framesInFlight: 0, frames: 0, idleFetches: 0, overloaded: 0 };
  const errors: string[] = [];
  const out = { send: (bytes: Uint8Array) => void errors.push(fromBinary(method.output, bytes).error), end() {} };
  const handler = lifecycleHandler(deps, counters);
  const send = (frame: MessageInitShape<typeof method.input>) =>
    handler.open(call, out).message(toBinary(method.input, create(method.input, frame)));
  await Promise.all([
    fallBehind(),
    send({ requestId: 1n, queues: ["q"], workerId: "w", fetchCount: 1 }),
    send({ requestId: 2n, enqueues: [{ queue: "q" }] }),
  ]);
  expect(errors).toEqual([
    expect.stringMatching(/^OVERLOADED: fetch: The server is preparing too many large/),
    "enqueue: submitted",
  ]);
  expect(counters).toMatchObject({ framesInFlight: 0, overloaded: 1 });
});

test("a claim of codeQ is refused then, too", async () => {
  const conversions = fallBehind();
  const wish = { commands: ["q"], leaseSeconds: 60, count: 1, waitMs: 0 };
  await expect(new TaskClaims({} as CodeqDeps).claim(call, wish)).rejects.toMatchObject({ reason: "OVERLOADED" });
  await conversions;
});
