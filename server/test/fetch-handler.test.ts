import { create, toBinary } from "@bufbuild/protobuf";
import { FetchRequestSchema, WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { commandRule, Verb } from "@corvo/protocol";
import type { Replica } from "@corvo/replica";
import type { Call } from "@corvo/transport";
import { expect, it } from "vitest";
import { queueConversion } from "../../packages/transport/src/json/conversion-queue.js";
import type { NativeDeps } from "../src/api/native/deps.js";
import { fetchHandler } from "../src/api/native/fetch.js";
import { WorkerCommands } from "../src/features/workers/worker-commands.js";
import type { WorkerRegistry } from "../src/features/workers/worker-registry.js";
import { resolveServerOptions } from "../src/index.js";
import { openLimits } from "../src/rpc/open-limits.js";

/** What the handler hands to the replica, to be driven by hand. */
interface Wait {
  reply: { none(): void };
  sleeps(sleeper: { cancel(): void }): void;
}

function callThatMayLeave(): { call: Call; leave(): void } {
  const gone: (() => void)[] = [];
  const state = { aborted: false };
  const call = {
    method: WorkerService.method.fetch,
    protocol: "connect" as const,
    header: () => undefined,
    *headers() {},
    addHeader() {},
    addTrailer() {},
    peer: "",
    deadlineMs: undefined,
    get aborted() {
      return state.aborted;
    },
    onAbort: (run: () => void) => void gone.push(run),
    principal: undefined,
  };
  return {
    call,
    leave() {
      state.aborted = true;
      for (const run of gone) run();
    },
  };
}

function startFetch(workerId = "", engine = {}) {
  let wait: Wait | undefined;
  const replica = {
    engine,
    fetch: (_command: unknown, _queues: unknown, _ms: number, reply: Wait["reply"], sleeps: Wait["sleeps"]) =>
      (wait = { reply, sleeps }),
  };
  const registry = { waits: () => () => {} } as unknown as WorkerRegistry;
  const workerCommands = new WorkerCommands(replica as unknown as Replica, registry);
  const options = resolveServerOptions({}, {});
  const open = openLimits(options, () => []);
  const context = { replica, workerCommands, options, open } as unknown as NativeDeps;
  const handler = fetchHandler(
    context,
    commandRule(Verb.FETCH),
    () => ({ queues: ["q"], leaseSeconds: 30, workerId, hostname: "" }),
    new Uint8Array(0),
  );
  const { call, leave } = callThatMayLeave();
  const answer = handler.handle(call, toBinary(FetchRequestSchema, create(FetchRequestSchema, { queues: ["q"] })));
  return { wait, leave, answer };
}

it("a caller that leaves while an attempt is on its way does not sleep again", async () => {
  const { wait, leave, answer } = startFetch();
  let cancelled = 0;
  const sleeper = { cancel: () => void cancelled++ };
  wait?.sleeps(sleeper); // sleeps, is woken by a job, and another fetch takes that job first
  leave();
  wait?.sleeps(sleeper);
  expect(cancelled).toBeGreaterThanOrEqual(2);
  expect(await answer).toHaveLength(0);
});

it("a fetch does not wait for jobs if its worker was told to be quiet while it was in the log", async () => {
  let order = "";
  const { wait, answer } = startFetch("w", { workerOrder: () => order });
  order = "quiet";
  let cancelled = 0;
  wait?.sleeps({ cancel: () => void cancelled++ });
  expect(cancelled).toBe(1);
  expect(await answer).toHaveLength(0);
});

it("a fetch is refused before it leases anything while many responses of its caller wait to become JSON", async () => {
  const convert = () => queueConversion(40 * 1024 * 1024, undefined, () => new Promise(setImmediate));
  const conversions = [convert(), convert()];
  const { wait, answer } = startFetch();
  await expect(answer).rejects.toMatchObject({ reason: "OVERLOADED" });
  expect(wait).toBeUndefined();
  await Promise.all(conversions);
  expect(startFetch().wait).toBeDefined();
});
