import { gzipSync } from "node:zlib";
import { create, toBinary } from "@bufbuild/protobuf";
import { JobService } from "@corvo/gen/corvo/v1/job_pb.js";
import { EnqueueBatchResponseSchema, WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { expect, test } from "vitest";
import { serve } from "./harness.js";

const jobs = (count: number): Buffer => Buffer.alloc(2 * count, Buffer.from([0x0a, 0]));

function inEnvelope(flag: number, message: Buffer): Buffer {
  const head = Buffer.from([flag, 0, 0, 0, 0]);
  head.writeUInt32BE(message.length, 1);
  return Buffer.concat([head, message]);
}

/** Sends messages to EnqueueBatch. Returns status, code and the number of calls that reached the handler. */
async function send(
  contentType: string,
  body: Buffer,
  headers: Record<string, string> = {},
  hot = false,
  compression = true,
) {
  let calls = 0;
  const answer = toBinary(EnqueueBatchResponseSchema, create(EnqueueBatchResponseSchema));
  const handle = () => {
    calls++;
    return answer;
  };
  const { listener, url } = await serve({
    routes: [{ method: WorkerService.method.enqueueBatch, hot, handler: { kind: "unary", handle } }],
    compression,
  });
  const response = await fetch(`${url}/corvo.v1.WorkerService/EnqueueBatch`, {
    method: "POST",
    headers: { "content-type": contentType, ...headers },
    body: new Uint8Array(body),
  });
  const text = `${response.headers.get("grpc-status") ?? ""} ${Buffer.from(await response.arrayBuffer()).toString()}`;
  await listener.close({ graceMs: 0 });
  return { status: response.status, text, calls };
}

const tooMany = /more than 10000 messages/;

test.each<[string, string, (message: Buffer) => Buffer, Record<string, string>]>([
  ["Connect", "application/proto", (m: Buffer) => m, {}],
  ["Connect with gzip", "application/proto", gzipSync, { "content-encoding": "gzip" }],
  ["gRPC-Web", "application/grpc-web+proto", (m: Buffer) => inEnvelope(0, m), {}],
  ["gRPC-Web with gzip", "application/grpc-web+proto", (m) => inEnvelope(1, gzipSync(m)), { "grpc-encoding": "gzip" }],
])("%s: connect-node does not decode a message with too many parts", async (_, type, wrap, headers) => {
  const refused = await send(type, wrap(jobs(500_000)), headers);
  expect(decodeURIComponent(refused.text)).toMatch(tooMany);
  expect(refused.calls).toBe(0);
  const taken = await send(type, wrap(jobs(10_000)), headers);
  expect(taken).toMatchObject({ status: 200, calls: 1 });
});

test.each<[string, Buffer, RegExp]>([
  ["too many parts", jobs(10_001), tooMany],
  ["an unknown field", Buffer.from([0xf8, 0x7f, 1]), /2047/],
])("the native path does not give an ordinary method a message with %s", async (_, body, error) => {
  const refused = await send("application/proto", body, {}, false, false);
  expect(refused).toMatchObject({ text: expect.stringMatching(error), calls: 0 });
});

test("the error for an unknown encoding repeats only its beginning", async () => {
  const { text } = await send("application/proto", jobs(1), { "content-encoding": "x".repeat(10_000) });
  expect(text).toMatch(/unknown compression \\"x{64}\.\.\.\\"/);
});

test("a padded name of an encoding does not get a compressed message past the checks", async () => {
  const body = inEnvelope(1, gzipSync(jobs(500_000)));
  const { text, calls } = await send("application/grpc-web+proto", body, { "grpc-encoding": `gzip${" ".repeat(60)}x` });
  expect(decodeURIComponent(text)).toContain("unknown compression");
  expect(calls).toBe(0);
});

test("a compressed message with a further flag is refused before it is read", async () => {
  const body = inEnvelope(5, gzipSync(jobs(500_000)));
  const { text, calls } = await send("application/grpc-web+proto", body, { "grpc-encoding": "gzip" });
  expect(decodeURIComponent(text)).toContain("unknown envelope flags 0x05");
  expect(calls).toBe(0);
});

test("a GET cannot bring more than a short message, however well it is compressed", async () => {
  const handle = () => new Uint8Array();
  const { listener, url } = await serve({
    routes: [{ method: JobService.method.bulkGetJobs, hot: false, handler: { kind: "unary", handle } }],
    compression: true,
  });
  const get = async (count: number) => {
    const message = gzipSync(jobs(count)).toString("base64url");
    const query = `connect=v1&encoding=proto&compression=gzip&base64=1&message=${message}`;
    return (await fetch(`${url}/corvo.v1.JobService/BulkGetJobs?${query}`)).status;
  };
  expect([await get(1000), await get(100_000)]).toEqual([200, 429]);
  await listener.close({ graceMs: 0 });
});

test("the native path gives its handlers lists that are somewhat too long, but no longer ones", async () => {
  expect(await send("application/proto", jobs(20_000), {}, true)).toMatchObject({ status: 200, calls: 1 });
  const refused = await send("application/proto", jobs(20_001), {}, true);
  expect(refused).toMatchObject({ text: expect.stringMatching(tooMany), calls: 0 });
});

test.each([true, false])("the values in all items of a long JSON text count together (native: %s)", async (hot) => {
  const body = JSON.stringify({ jobs: Array(501).fill({ dependsOn: Array(1000).fill("") }) });
  const refused = await send("application/json", Buffer.from(body), {}, hot);
  expect(refused).toMatchObject({ text: expect.stringContaining("more than 500000 values"), calls: 0 });
});
