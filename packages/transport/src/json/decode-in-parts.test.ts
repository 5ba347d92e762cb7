import { type DescMethod, fromBinary, fromJsonString } from "@bufbuild/protobuf";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { systemClock } from "@corvo/protocol";
import { expect, it, onTestFinished, vi } from "vitest";
import { makeStepsSlow } from "../../test/slow-steps.js";
import { jsonCodec } from "./codec.js";

const { enqueueBatch, enqueue, heartbeat, streamLifecycle } = WorkerService.method;
const decode = async (method: DescMethod, text: string): Promise<Uint8Array> =>
  jsonCodec(method, undefined).request(Buffer.from(text));

const payload = 'ä \\u00e4 \\" ] } , '.repeat(20);
const jobs = Array.from({ length: 900 }, (_, i) => `{"queue": "q${i}", "payloadJson":"${payload}", "x":[1,{}]}`);
const known = jobs.map((job) => job.replace(', "x":[1,{}]', ""));

it.each([
  ["a batch", enqueueBatch, `{"unknown":[[],{}] ,"jobs" : [ ${jobs.join(" , ")} ]}`],
  ["a frame", streamLifecycle, `{"requestId":"7","queues":["a","b"],"fetch_count":3,"acks":[],"enqueues":[${known}]}`],
  ["a long text", enqueue, `{"queue":"q","payloadJson":"${payload.repeat(300)}","agent":{"maxIterations":3}}`],
] as const)("makes of %s what protobuf makes of it", async (_name, method, text) => {
  expect(text.length).toBeGreaterThan(100_000);
  const expected = fromJsonString(method.input, text, { ignoreUnknownFields: true });
  expect(fromBinary(method.input, await decode(method, text))).toEqual(expected);
});

it.each([
  [`{"jobs":[${jobs}]} 1`, "extra text after the end of the document"],
  [`{"jobs":[${jobs}],"jobs":[]}`, "the field jobs appears twice"],
  [`{"jobs":[${jobs}`, "invalid JSON"],
  [`{"jobs":[${jobs},7]}`, "Cannot parse the request"],
  [`{"jobs":[${jobs},{"queue":"a" "b"}]}`, "Cannot parse the request"],
  [`{"jobs":[${"{},".repeat(30_000)}{}]}`, "a list of more than 10000 objects"],
  [`{"jobs":[${jobs},${"[".repeat(200)}${"]".repeat(200)}]}`, "nested more than 128 levels deep"],
  [`{${'"k":1,'.repeat(30_000)}"z":1}`, "an object with more than 10000 fields"],
  [`{"jobs":[${"1,".repeat(600_000)}1]}`, "Cannot parse the request"],
  [`[${jobs}]`, "invalid JSON"],
])("refuses %.20s… with words", async (text, words) => {
  await expect(decode(enqueueBatch, text)).rejects.toThrow(words);
});

it("refuses a value that is too long before it decodes it", async () => {
  const codec = jsonCodec(enqueue, undefined, 100_000);
  for (const text of [`{"payloadJson":"${"x".repeat(100_000)}"}`, `{"dependsOn":["${"x".repeat(100_000)}"]}`])
    await expect(codec.request(Buffer.from(text))).rejects.toThrow(
      "JSON contains a value of 100002 bytes (max 100000)",
    );
});

it("lets others have their turn while it decodes a long message", async () => {
  makeStepsSlow();
  const job = `{"queue":"q","payloadJson":"${"x".repeat(1600)}"}`;
  const text = `{"jobs":[${`${job},`.repeat(1000)}${job}]}`;
  let turns = 0;
  let over = false;
  const count = (): void => {
    turns++;
    if (!over) setImmediate(count);
  };
  count();
  const message = fromBinary(enqueueBatch.input, await decode(enqueueBatch, text));
  over = true;
  expect(message.jobs).toHaveLength(1001);
  expect(turns).toBeGreaterThan(5);
});

it("takes the longest map, but only once", async () => {
  const map = `"jobs":{${Array.from({ length: 10_000 }, (_, i) => `"job_${i}":{}`)}}`;
  expect(Object.keys(fromBinary(heartbeat.input, await decode(heartbeat, `{${map}}`)).jobs)).toHaveLength(10_000);
  await expect(decode(heartbeat, `{${map},"jobs":{}}`)).rejects.toThrow("the field jobs appears twice");
});

it("stops when its caller is gone", async () => {
  let nowMs = 0;
  const clock = vi.spyOn(systemClock, "monotonicMs").mockImplementation(() => (nowMs += 10));
  onTestFinished(() => clock.mockRestore());
  const decoded = jsonCodec(enqueueBatch, undefined).request(Buffer.from(`{"jobs":[${jobs}]}`), {
    aborted: true,
    principal: undefined,
  });
  await expect(decoded).rejects.toMatchObject({ code: "canceled" });
});

const texts = (count: number): string => `[${Array(count).fill('""')}]`;
const escaped = (name: string): string =>
  [...name].map((c) => `\\u${c.charCodeAt(0).toString(16).padStart(4, "0")}`).join("");

it("decodes a list in pieces also if its name has escapes", async () => {
  const parse = vi.spyOn(JSON, "parse");
  onTestFinished(() => parse.mockRestore());
  const message = await decode(enqueueBatch, `{"${escaped("jobs")}":[${jobs}]}`);
  expect(Math.max(...parse.mock.calls.map(([text]) => text.length))).toBeLessThan(70_000);
  expect(fromBinary(enqueueBatch.input, message).jobs).toHaveLength(jobs.length);
  await expect(decode(enqueueBatch, `{"jobs":[${jobs}],"\\u006aobs":[]}`)).rejects.toThrow(
    "the field jobs appears twice",
  );
});

it.each([
  [enqueueBatch, `{"jobs":[{"dependsOn":${texts(30_000)}}]}`, "depends_on"],
  [enqueueBatch, `{"jobs":[{"depends_on":${texts(30_000)}}]}`, "depends_on"],
  [heartbeat, `{"worker":{"queues":${texts(30_000)}}}`, "queues"],
])("refuses long list %# that it would decode at once", async (method, text, name) => {
  await expect(decode(method, text)).rejects.toThrow(`${name} has more than 20000 items. Send fewer items.`);
});

it("takes long lists of the message itself, in unknown members, and in payloads", async () => {
  const list = texts(30_000);
  const job = `{"payloadJson":${JSON.stringify(list)}}`;
  expect(await decode(enqueueBatch, `{"jobs":[{"unknown":${list}}]}`)).toHaveLength(2);
  const message = await decode(streamLifecycle, `{"queues":${list},"enqueues":[${job}]}`);
  expect(fromBinary(streamLifecycle.input, message)).toMatchObject({
    queues: { length: 30_000 },
    enqueues: [{ payloadJson: list }],
  });
});

it.each([
  ["requestId", "request_id", (digits: string) => ({ requestId: digits })],
  ["acks[0].fence", "fence", (digits: string) => ({ acks: [{ fence: digits }] })],
])("does not convert %s if it has too many digits", async (_path, name, message) => {
  const text = JSON.stringify(message("9".repeat(100_000)));
  await expect(decode(streamLifecycle, text)).rejects.toThrow(`${name} has too many digits for a whole number`);
});
