import { globSync } from "node:fs";
import { Worker } from "node:worker_threads";
import type { DescMethod, DescService } from "@bufbuild/protobuf";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { afterEach, expect, test, vi } from "vitest";
import { decodeTask } from "./codec.js";
import { inThread } from "./thread.js";

afterEach(() => vi.restoreAllMocks());

/** The thread is given only one message of this size at a time. */
const long = Buffer.from("{}".padEnd(3 * 1024 * 1024));
const callerOf = (client: string) => ({ aborted: false, principal: { client } });
const decode = (caller = callerOf("one"), method: DescMethod = WorkerService.method.enqueue, json = long) =>
  inThread(decodeTask, caller, method, json, false);

test("clients take turns", async () => {
  let order = "";
  await Promise.all([..."aaaab"].map((client) => decode(callerOf(client)).then(() => (order += client))));
  expect(order).toBe("aabaa");
});

test("the message of a caller that has left is not converted", async () => {
  const post = vi.spyOn(Worker.prototype, "postMessage");
  const caller = callerOf("one");
  const both = Promise.allSettled([decode(caller), decode(caller)]);
  caller.aborted = true;
  expect(await both).toMatchObject([{ reason: { code: "canceled" } }, { reason: { code: "canceled" } }]);
  expect(post).toHaveBeenCalledOnce();
});

test("a crash fails only the messages that the thread had", async () => {
  vi.spyOn(Worker.prototype, "postMessage").mockImplementationOnce(function (this: Worker) {
    void this.terminate();
  });
  expect(await Promise.allSettled([decode(), decode()])).toMatchObject([
    { reason: { message: "the thread for long messages has ended" } },
    { status: "fulfilled" },
  ]);
});

test("the thread knows every service", async () => {
  const generated = new URL("../../../../gen/ts/src/", import.meta.url);
  const modules = globSync("**/*_pb.ts", { cwd: generated }).map((path) => import(new URL(path, generated).href));
  const exported = (await Promise.all(modules)).flatMap((one) => Object.values<DescService>(one));
  const services = exported.filter(({ kind }) => kind === "service");
  expect(services).toContain(WorkerService);
  for (const { methods } of services) await decode(callerOf("one"), methods[0], Buffer.from("{}"));
});
