import { Worker } from "node:worker_threads";
import { fromBinary } from "@bufbuild/protobuf";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { afterAll, afterEach, beforeAll, expect, test, vi } from "vitest";
import { serve } from "../../test/rest-server.js";
import type { Call } from "../calls/handler.js";
import { Budget } from "../limits/memory-budget.js";
import { JsonToProto } from "./decode.js";
import { createRestHandler } from "./handler.js";

const { enqueueBatch } = WorkerService.method;
const path = "/api/v1/enqueue/batch";
const body = JSON.stringify({
  jobs: Array.from({ length: 4000 }, (_, i) => ({ queue: "q", payload: { i, text: "x".repeat(2000) } })),
});

const budget = new Budget(64 * 1024 * 1024);
const handled: { call: Call; request: Uint8Array; used: number }[] = [];
const ended: string[] = [];
let server: Awaited<ReturnType<typeof serve>>;

beforeAll(async () => {
  const rest = createRestHandler({
    routes: [
      {
        method: enqueueBatch,
        hot: true,
        handler: {
          kind: "unary",
          handle(call, request) {
            handled.push({ call, request, used: budget.used });
            return new Uint8Array(0);
          },
        },
      },
    ],
    budget,
    observe: { call: (_route, _protocol, code) => void ended.push(code) },
  });
  server = await serve(rest);
});
afterAll(() => server.close());
afterEach(() => {
  vi.restoreAllMocks();
  handled.length = ended.length = 0;
});

/** Calls `run` when a body is passed to the thread. */
function onConversion(run: (thread: Worker, post: () => void) => void): void {
  const { postMessage } = Worker.prototype;
  vi.spyOn(Worker.prototype, "postMessage").mockImplementationOnce(function (this: Worker, ...args) {
    run(this, () => postMessage.apply(this, args));
  });
}

test.each([1, 2] as const)("the memory of a long HTTP/%i request counts until its response", async (version) => {
  let read = 0;
  onConversion((_thread, post) => {
    read = budget.used;
    post();
  });
  const onMainThread = vi.spyOn(JsonToProto.prototype, "body");
  expect((await server.ask(version, "POST", path, { body })).status).toBe(201);
  expect(onMainThread).not.toHaveBeenCalled();
  const [{ call, request, used }] = handled;
  expect(fromBinary(enqueueBatch.input, request).jobs).toHaveLength(4000);
  // The handler can rely on the JSON in exactly these bytes.
  expect(call.checkedRequest).toBe(request);
  expect(Math.min(read, used)).toBeGreaterThanOrEqual(2 * body.length);
  expect(budget.used).toBe(0);
});

test.each([1, 2] as const)("a long HTTP/%i request ends when its caller leaves while it is read", async (version) => {
  const converting = new Promise<() => void>((resolve) => onConversion((_thread, post) => resolve(post)));
  const leave = server.open(version, "POST", path, body);
  const post = await converting;
  leave();
  await expect.poll(() => ended).toEqual(["canceled"]);
  post();
  await expect.poll(() => budget.used).toBe(0);
  expect(handled).toEqual([]);
});

test("a crash of the thread fails its request, and the next one succeeds", async () => {
  onConversion((thread) => void thread.terminate());
  expect((await server.ask(2, "POST", path, { body })).status).toBe(500);
  expect(budget.used).toBe(0);
  expect((await server.ask(2, "POST", path, { body })).status).toBe(201);
});

test.each([
  '{"jobs":[{"queue":"a","paylod":1}],"request_id":"own"}',
  '{"jobs":[{"queue":"a"}]}',
  '{"jobs":[{"queue":"a"}],"dry_run":true}',
  '{"jobs":[{"queue":"a"},{"queue":1}]}',
  '{"jobs":[{"queue":"a"}}',
])("%s has the same outcome in a long body as in a short one", async (text) => {
  const outcomeOf = async (body: string) => {
    const answer = await server.ask(2, "POST", `${path}?typo=1`, { body, headers: { "idempotency-key": "key" } });
    return [answer.status, answer.text, answer.headers["corvo-warning"], handled.pop()?.request];
  };
  expect(await outcomeOf(text.padEnd(200_000))).toEqual(await outcomeOf(text));
});
