import { create, toBinary } from "@bufbuild/protobuf";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { beforeEach, expect, onTestFinished, test } from "vitest";
import { serve } from "../../test/rest-server.js";
import { createRestHandler } from "../rest/handler.js";
import { jsonCodec } from "./codec.js";
import { checkRoomForResponse, hasRoomForResponse, queueConversion } from "./conversion-queue.js";

const mib = 1024 * 1024;
let order = "";

beforeEach(() => {
  order = "";
});

const convert = (name: string, bytes: number, client = "one") =>
  queueConversion(bytes, { client, namespace: client.split(" ")[0] }, async () => {
    order += name;
    await new Promise(setImmediate);
    if (name === "!") throw new Error("broken");
    order += name;
    return name;
  });

test("long responses of a client are converted one after another, in their order", async () => {
  const all = [convert("a", 3 * mib), convert("b", 16 * mib), convert("c", 1)];
  expect(await Promise.all(all)).toEqual(["a", "b", "c"]);
  expect(order).toBe("aabbcc");
});

test("shorter ones, and those of other namespaces, do not wait", async () => {
  const all = [convert("a", 2 * mib), convert("b", 2 * mib), convert("c", 16 * mib, "other")];
  expect(order).toBe("abc");
  await Promise.all(all);
});

test("one that fails makes room", async () => {
  const all = [convert("!", 5 * mib), convert("c", 5 * mib)];
  expect(await Promise.allSettled(all)).toMatchObject([{ status: "rejected" }, { value: "c" }]);
  expect(order).toBe("!cc");
});

test("a client gets no room for more while over 32 MiB wait for it; others do", async () => {
  const all = Array.from({ length: 9 }, () => convert("a", 4 * mib));
  checkRoomForResponse({ client: "one" });
  all.push(convert("a", 1));
  expect(() => checkRoomForResponse({ client: "one" })).toThrow(expect.objectContaining({ reason: "OVERLOADED" }));
  checkRoomForResponse({ client: "other" });
  await all[0];
  checkRoomForResponse({ client: "one" });
  await Promise.all(all);
});

test("at most a third of 512 MiB waits for a client, which leaves room for others, and is free afterwards", async () => {
  for (let round = 0; round < 2; round++) {
    const clients = ["one", "one", "one", "one", "other", "other"];
    const all = clients.map((client) => convert("a", 80 * mib, client).catch(({ reason }) => reason));
    expect(await Promise.all(all)).toEqual(["a", "a", "a", "OUTCOME_UNKNOWN", "a", "a"]);
  }
});

test("many clients of one namespace wait for each other, and leave room for other namespaces", async () => {
  const outcomeOf = (client: string) => convert("a", 4 * mib, client).catch(({ reason }) => reason);
  const many = Array.from({ length: 200 }, (_, i) => outcomeOf(`one ${i}`));
  expect(order).toBe("a");
  expect(await Promise.all(["other", "other", "other"].map(outcomeOf))).toEqual(["a", "a", "a"]);
  expect((await Promise.all(many)).filter((outcome) => outcome === "a")).toHaveLength(64);
});

const { fetchBatch } = WorkerService.method;
const fetched = (count: number): Uint8Array => {
  const jobs = Array(count).fill({ payloadJson: `"${"x".repeat(250_000)}"` });
  return toBinary(fetchBatch.output, create(fetchBatch.output, { jobs }));
};

/** Makes the responses of callers without a principal wait. Returns the function that lets them go on. */
function holdQueue(): () => void {
  const { promise, resolve } = Promise.withResolvers<void>();
  // With these two, as much waits as may wait for a client.
  for (const size of [4, 32]) void queueConversion(size * mib, undefined, () => promise);
  expect(hasRoomForResponse(undefined)).toBe(true);
  return resolve;
}

test("the responses of Connect wait in this queue", async () => {
  const release = holdQueue();
  const json = jsonCodec(fetchBatch, undefined).unaryResponse(fetched(1), { aborted: false, principal: undefined });
  expect(hasRoomForResponse(undefined)).toBe(false);
  release();
  await json;
});

test("the responses of REST wait in this queue", async () => {
  const routes = [{ method: fetchBatch, hot: false, handler: { kind: "unary" as const, handle: () => fetched(1) } }];
  const server = await serve(createRestHandler({ routes }));
  onTestFinished(() => server.close());
  const release = holdQueue();
  const answer = server.ask(2, "POST", "/api/v1/fetch/batch", { body: '{"queues":["q"],"worker_id":"w"}' });
  await expect.poll(() => hasRoomForResponse(undefined)).toBe(false);
  release();
  expect(await answer).toMatchObject({ status: 200 });
});
