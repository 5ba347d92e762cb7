// Middleware cannot drop or replace what a handler has decided.
import { setImmediate } from "node:timers/promises";
import { describe, expect, test, vi } from "vitest";
import { recorder, work } from "../fakes/without-server.js";
import { type Handler, type Middleware, outcome, Worker } from "../index.js";

function run(middleware: Middleware[], handler: Handler<unknown, unknown>) {
  const worker = new Worker(recorder()).handle("q", handler);
  for (const one of middleware) worker.use(one);
  return work(worker, "q", {});
}

describe.each<[string, Middleware]>([
  ["returns nothing", async (_, next) => void (await next())],
  ["returns another value", async (_, next) => `${await next()}!`],
  ["does not await next()", (_, next) => void next()],
  ["swallows errors", (_, next) => next().catch(() => "mended")],
])("middleware that %s", (_, middleware) => {
  test.each<[string, () => unknown, object]>([
    ["result", () => 7, { outcome: "complete", result: 7 }],
    ["error", () => Promise.reject("broken"), { outcome: "fail", error: "broken" }],
    ["outcome, even without return", () => void outcome.retry({ afterMs: 5 }), { outcome: "retry", delayMs: 5 }],
  ])("keeps the handler's %s", async (_, end, expected) => {
    expect(await run([middleware], () => setImmediate().then(end))).toMatchObject(expected);
  });

  test("keeps the outcome of the next middleware", async () => {
    const discarding: Middleware = (_, next) => next().then(() => outcome.discard());
    expect(await run([middleware, discarding], () => 7)).toMatchObject({ outcome: "discard" });
  });
});

test("middleware runs in its order, and sees the handler's result", async () => {
  const seen: unknown[] = [];
  const named =
    (name: string): Middleware =>
    async (_, next) => {
      seen.push(name);
      seen.push(await next());
    };
  await run([named("outer"), named("inner")], () => 7);
  expect(seen).toEqual(["outer", "inner", 7, 7]);
});

test("an outcome of the middleware is reported only when the handler has ended", async () => {
  const ended = vi.fn();
  const impatient: Middleware = (_, next) => {
    void next();
    outcome.release();
  };
  expect(await run([impatient], () => setImmediate().then(ended))).toMatchObject({ outcome: "release" });
  expect(ended).toHaveBeenCalled();
});

test("middleware that neither calls next() nor throws fails the attempt", async () => {
  const { error } = await run([() => "skipped"], () => 7);
  expect(String(error)).toContain("without calling next()");
});

test("middleware cannot use steps", async () => {
  const { error } = await run([(job) => job.sleep("pause", 1)], () => 7);
  expect(String(error)).toContain("Middleware cannot use steps");
});
