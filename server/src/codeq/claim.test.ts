// Tests how codeQ workers claim tasks.

import { setImmediate } from "node:timers/promises";
import { create, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { WorkerEventSchema } from "@corvo/gen/workerpb/worker_pb.js";
import { ManualClock } from "@corvo/protocol";
import { type Call, type MessageSink, type RpcError, rejected } from "@corvo/transport";
import { beforeEach, expect, test, vi } from "vitest";
import { Identity } from "../auth/principal.js";
import { CodeqCaller } from "./caller.js";
import { TaskClaims } from "./claim.js";
import type { CodeqDeps } from "./deps.js";
import { CodeqMemory } from "./memory.js";
import { workerStream } from "./streams/worker.js";

let clock: ManualClock;
beforeEach(() => {
  clock = new ManualClock();
});

/** Moves the clock in small steps, and lets promises settle after each. */
async function advance(ms: number): Promise<void> {
  await setImmediate();
  for (let left = ms; left > 0; left -= 500) {
    clock.advance(Math.min(left, 500));
    await setImmediate();
  }
}

const stay = async () => undefined;
const options = { commands: [], leaseSeconds: 60, count: 1, waitMs: 60_000 };
const rights = { id: "worker", scopes: ["codeq:claim"], eventTypes: ["*"] };
const method = { methodKind: "bidi_streaming" };
const principal = new CodeqCaller({ identity: new Identity("key", "worker"), namespace: "default" }, rights);

/** Fakes a server with one empty queue, and counts how often claims look for queues. */
class Idle {
  looks = 0;
  queues = [{ name: "empty", pending: 0 }];
  readonly deps = {
    clock,
    options: { codeq: { defaultLeaseSeconds: 60 } },
    namespaces: { catchUp() {} },
    guard: { checkAgain: () => {}, watch: () => () => {}, directory: { refusalIfDeleted: () => undefined } },
    codeqMemory: new CodeqMemory(() => ["worker"]),
    readTurns: { next: async () => {} },
    open: { waitingFetches: { enter: () => () => {} } },
    workerCommands: {
      allowed: (command: object, queues: string[]) => ({ command, queues }),
      sleeps: () => () => {},
      isOutdated: () => false,
    },
    replica: {
      serving: true,
      engine: { reads: () => ({ eachQueue: () => this.queues }) },
      fetch: (_: object, __: string[], ms: number, reply: { none(): void }, waits: (one: object) => void) => {
        this.looks++;
        const cancel = clock.after(ms, () => reply.none());
        waits({
          cancel: () => {
            cancel();
            return true;
          },
        });
      },
    },
  } as unknown as CodeqDeps;
}

test("a claim for any command registers once, however long it waits, and ends with its caller", async () => {
  const aborts: (() => void)[] = [];
  const call = { method, principal, peer: "", onAbort: (run: () => void) => aborts.push(run), aborted: false };
  const server = new Idle();
  const claimed = new TaskClaims(server.deps).claim(call as unknown as Call, options);
  await advance(10_500);
  expect(server.looks).toBe(11);
  expect(aborts).toHaveLength(1);
  call.aborted = true;
  for (const run of aborts) run();
  expect(await claimed).toEqual([]);
});

test("a claim for any command ends when the server stops and fetches wait no more", async () => {
  const server = new Idle();
  server.deps.replica.fetch = (_command, _queues, _ms, reply) => {
    if (++server.looks > 1) throw new Error("it looks again without a pause");
    reply.none();
  };
  const call = { method, principal, peer: "", onAbort() {}, aborted: false } as unknown as Call;
  expect(await new TaskClaims(server.deps).claim(call, options)).toEqual([]);
});

test("a thousand claims for any command do not look for new queues a thousand times a second", async () => {
  const server = new Idle();
  const claims = new TaskClaims(server.deps);
  const call = { method, principal, peer: "", onAbort() {}, aborted: false } as unknown as Call;
  for (let i = 0; i < 1000; i++) void claims.claim(call, options);
  await advance(5000);
  expect(server.looks).toBeGreaterThan(1000);
  expect(server.looks).toBeLessThan(2000);
});

test.each([1, 0])("a stream ends when too many claims wait already, with %i queues", async (queues) => {
  const server = new Idle();
  server.queues.length = queues;
  const enter = (): never => {
    throw rejected("TOO_MANY_STREAMS", "too many waiting fetches");
  };
  const deps = {
    ...server.deps,
    codeq: { authenticateStream: async () => principal },
    open: { waitingFetches: { enter } },
  };
  const ends: (RpcError | undefined)[] = [];
  const out = { send() {}, end: (why?: RpcError) => void ends.push(why) };
  const stream = workerStream(deps as never)({ method, onAbort() {}, peer: "" } as unknown as Call, out, stay);
  const send = (event: MessageInitShape<typeof WorkerEventSchema>["event"]) =>
    stream.message(toBinary(WorkerEventSchema, create(WorkerEventSchema, { event })));
  await send({ case: "hello", value: { token: "t" } });
  await send({ case: "ready", value: {} });
  await advance(10);
  expect(ends.map((why) => why?.reason)).toEqual(["TOO_MANY_STREAMS"]);
  const commands = Array(4).fill(" ".repeat(10_000));
  expect(() => send({ case: "ready", value: { commands } })).toThrow(
    "a request for tasks is larger than the limit of 32768 bytes",
  );
});

test("each slot of a stream still waits for a task after ten idle minutes", async () => {
  const server = new Idle();
  const deps = { ...server.deps, codeq: { authenticateStream: async () => principal } };
  const out = { send: vi.fn(), end: vi.fn() };
  const stream = workerStream(deps as never)({ method, onAbort() {}, peer: "" } as unknown as Call, out, stay);
  const send = (event: MessageInitShape<typeof WorkerEventSchema>["event"]) =>
    stream.message(toBinary(WorkerEventSchema, create(WorkerEventSchema, { event })));
  await send({ case: "hello", value: { token: "t" } });
  for (let slot = 0; slot < 4; slot++) await send({ case: "ready", value: { commands: ["empty"] } });
  await advance(601_000);
  expect(server.looks).toBe(4 * 11);
  expect(out.send).toHaveBeenCalledOnce();
  expect(out.end).not.toHaveBeenCalled();
});

test("a stream tells the transport who it is, and has its client wait while much is worked on", async () => {
  const deps = { ...new Idle().deps, codeq: { authenticateStream: async () => principal } };
  const call = { onAbort() {}, peer: "", identified: vi.fn() };
  const stream = workerStream(deps as never)(call as unknown as Call, { send() {}, end() {} }, stay);
  const send = (event: MessageInitShape<typeof WorkerEventSchema>["event"]) =>
    stream.message(toBinary(WorkerEventSchema, create(WorkerEventSchema, { event })));
  await send({ case: "hello", value: { token: "t" } });
  expect(call.identified).toHaveBeenCalledOnce();
  const result = { case: "result", value: { resultJson: new Uint8Array(3 * 2 ** 20) } } as const;
  expect([send(result), send(result)]).toEqual([undefined, expect.any(Promise)]);
});

test("a stream that does not say who it is ends", () => {
  const ends: (RpcError | undefined)[] = [];
  const out = { send() {}, end: (why?: RpcError) => void ends.push(why) } as unknown as MessageSink;
  workerStream({ clock } as unknown as CodeqDeps)({ onAbort() {} } as unknown as Call, out, stay);
  clock.advance(9_999);
  expect(ends).toEqual([]);
  clock.advance(1);
  expect(ends[0]?.reason).toBe("UNAUTHENTICATED");
});

test("a Ready lets other work run when the server stops and fetches wait no more", async () => {
  const server = new Idle();
  server.deps.replica.fetch = (_command, _queues, _ms, reply) => {
    if (++server.looks < 100) reply.none();
  };
  const deps = { ...server.deps, codeq: { authenticateStream: async () => principal } };
  const out = { send() {}, end() {} };
  const stream = workerStream(deps as never)({ method, onAbort() {}, peer: "" } as unknown as Call, out, stay);
  const send = (event: MessageInitShape<typeof WorkerEventSchema>["event"]) =>
    stream.message(toBinary(WorkerEventSchema, create(WorkerEventSchema, { event })));
  await send({ case: "hello", value: { token: "t" } });
  await send({ case: "ready", value: { commands: ["empty"] } });
  await advance(10);
  expect(server.looks).toBe(1);
});

/** Opens streams for a worker that reads nothing after the response to its Hello, until `read` is called. */
function deafWorker(server = new Idle()) {
  const handler = workerStream({ ...server.deps, codeq: { authenticateStream: async () => principal } } as never);
  let read!: () => void;
  const unread = new Promise<void>((resolve) => {
    read = resolve;
  });
  const open = async () => {
    const out = { send: vi.fn((_: Uint8Array) => unread).mockResolvedValueOnce(), end: vi.fn() };
    const stream = handler({ method, onAbort() {}, peer: "" } as unknown as Call, out, stay);
    await stream.message(bytesOf({ case: "hello", value: { token: "t" } }));
    return { stream, out };
  };
  return { open, read };
}

function bytesOf(event: MessageInitShape<typeof WorkerEventSchema>["event"]): Uint8Array {
  return toBinary(WorkerEventSchema, create(WorkerEventSchema, { event }));
}

test("the events of all streams of a caller share a limit, and beyond it each stream waits for its event", async () => {
  const { open, read } = deafWorker();
  const event = bytesOf({ case: "result", value: { resultJson: new Uint8Array(3 * 2 ** 20) } });
  const waits: boolean[] = [];
  for (let i = 0; i < 12; i++) waits.push((await open()).stream.message(event) !== undefined);
  expect(waits).toEqual([...Array(10).fill(false), true, true]);
  read();
  await advance(0);
  expect((await open()).stream.message(event)).toBeUndefined();
});

test("a Ready counts until it ends", async () => {
  const server = new Idle();
  server.deps.codeqMemory.forClaim({ principal, peer: "" }, 192 * 2 ** 20 - 100_000);
  const { open } = deafWorker(server);
  const ready = bytesOf({ case: "ready", value: { commands: ["empty", ...Array(99).fill(" ".repeat(200))] } });
  const [first, second] = [await open(), await open()];
  first.stream.message(ready);
  expect(() => second.stream.message(ready)).toThrow(
    "too many claim requests are waiting for tasks; try again shortly",
  );
  await first.stream.end();
  second.stream.message(ready);
  expect(server.looks).toBe(2);
});

test("a claim for any command counts the queues in which it waits", async () => {
  const server = new Idle();
  server.queues = Array.from({ length: 100 }, (_, i) => ({ name: `${i}`.padEnd(250, "q"), pending: 0 }));
  server.deps.codeqMemory.forClaim({ principal, peer: "" }, 192 * 2 ** 20 - 200_000);
  const call = { method, principal, peer: "", onAbort() {}, aborted: false } as unknown as Call;
  const claim = () =>
    new TaskClaims(server.deps).claim(call, { ...options, waitMs: 500 }).catch(({ reason }) => reason);
  for (let round = 0; round < 2; round++) {
    const both = Promise.all([claim(), claim()]);
    await advance(500);
    expect(await both).toEqual([[], "TOO_MANY_STREAMS"]);
  }
});
