import { create, fromBinary, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import {
  EnqueueBatchRequestSchema,
  FetchRequestSchema,
  LifecycleStreamRequestSchema,
} from "@corvo/gen/corvo/v1/worker_pb.js";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { checkProperty } from "../../test/property.js";
import { formatJobId } from "../ids.js";
import { isRefusal } from "../refusal.js";
import { validateEnqueue, validateEnqueueBatch } from "./enqueue.js";
import { FrameCheck } from "./frame.js";
import { defaultOptions } from "./validate-request.js";
import { validateAckBatch, validateFetch, validateFetchBatch } from "./worker-requests.js";

type Frame = MessageInitShape<typeof LifecycleStreamRequestSchema>;
const encode = (frame: Frame) => toBinary(LifecycleStreamRequestSchema, create(LifecycleStreamRequestSchema, frame));
const check = new FrameCheck();

/** The result of validating a frame, and the frame that is logged. */
function say(frame: Frame | Uint8Array, options = defaultOptions) {
  const bytes = frame instanceof Uint8Array ? frame : encode(frame);
  const refusal = check.check(bytes, options);
  if (refusal !== undefined) return refusal.message;
  const { error, rejectedAcks, rejectedEnqueues, rejectedFetch } = check;
  return {
    same: check.bytes === bytes,
    error,
    acks: [...rejectedAcks],
    enqueues: [...rejectedEnqueues],
    fetch: rejectedFetch,
    left: fromBinary(LifecycleStreamRequestSchema, check.bytes),
  };
}
const good = { error: "", acks: [], enqueues: [], fetch: false };

describe("frames", () => {
  test("a good frame stays as it is", () => {
    const frame = {
      requestId: 2n ** 64n - 1n,
      queues: ["a"],
      workerId: "w",
      fetchCount: 2,
      acks: [{ jobId: "x", resultJson: "1", fence: 3n }],
      enqueues: [{ queue: "q", payloadJson: "{}" }],
      waitMs: 5,
    };
    expect(say(frame)).toMatchObject({ same: true, ...good });
    expect(say({})).toMatchObject({ same: true, ...good });
    // no job is fetched, so it is not used
    expect(say({ workerId: "w".repeat(300) })).toMatchObject({ same: true, ...good });
  });

  test("a grace period needs a worker, in each kind of fetch", () => {
    const fetch = { queues: ["q"], stopGraceMs: 1000 };
    const refusal = { reason: "REQUIRED", field: "worker_id" };
    const bytes = toBinary(FetchRequestSchema, create(FetchRequestSchema, fetch));
    expect(validateFetch(bytes, defaultOptions)).toMatchObject(refusal);
    expect(validateFetchBatch(bytes, defaultOptions)).toMatchObject(refusal);
    expect(say({ ...fetch, fetchCount: 1 })).toMatchObject({
      fetch: true,
      error: expect.stringContaining("worker_id"),
    });
  });

  test("nothing of a frame is left after `forget`", () => {
    say({ hostname: "h".repeat(1000), acks: Array(2000).fill({ jobId: "x" }) });
    check.forget();
    expect([check.bytes.length, check.frame.buf.length, check.frame.acksStart.length]).toEqual([0, 0, 0]);
  });

  test("the items of a list that is too long are not read", () => {
    const malformedAcks = Buffer.alloc(3 * 10_001, Buffer.from([0x3a, 1, 0xff]));
    expect(say(malformedAcks)).toMatchObject({
      error: 'ack: The field "acks" has 10001 entries, but the limit is 10000. Send fewer entries.',
    });
  });

  test("a hostname is short, also if it seems to begin with a namespace", () => {
    const fetch = (bytes: number) =>
      say({ queues: ["a"], fetchCount: 1, hostname: `${"n".repeat(bytes)}::${"h".repeat(255)}` });
    expect([fetch(63), fetch(64)]).toMatchObject([{ fetch: false }, { fetch: true }]);
  });

  test("bad items are left out, the others stay byte for byte", () => {
    const frame: Frame = {
      requestId: 2n ** 63n + 5n,
      queues: ["a", "b"],
      workerId: "w",
      hostname: "h",
      leaseDuration: -1,
      fetchCount: 3,
      waitMs: 9,
      acks: [{}, { jobId: "x", resultJson: "1.50", fence: 2n ** 60n }, { jobId: "y", resultJson: "}" }],
      enqueues: [
        { queue: "q", payloadJson: "[ 1 ]" },
        { payloadJson: "{}" },
        { queue: "q", payloadJson: "x" },
        { queue: "z", maxRetries: 0 },
      ],
    };
    expect(say(frame)).toEqual({
      same: false,
      error: "ack: job_id is required",
      acks: [0, 2],
      enqueues: [1, 2],
      fetch: false,
      left: create(LifecycleStreamRequestSchema, {
        ...frame,
        acks: [{ jobId: "x", resultJson: "1.50", fence: 2n ** 60n }],
        enqueues: [
          { queue: "q", payloadJson: "[ 1 ]" },
          { queue: "z", maxRetries: 0 },
        ],
      }),
    });
    expect(check.frame.acksCount).toBe(1); // the reader contains the rest
  });

  test("the texts that clients expect: the first error, acks before the fetch before the enqueues", () => {
    const error = (frame: Frame, options = defaultOptions) => (say(frame, options) as { error: string }).error;
    expect(error({ acks: [{ jobId: "x", resultJson: "{" }], fetchCount: 1, enqueues: [{}] })).toBe(
      'ack: The field "result_json" must contain valid JSON: expected a name or } at byte 1.',
    );
    expect(error({ fetchCount: 1, enqueues: [{}] })).toBe("fetch: at least one queue is required");
    expect(error({ fetchCount: 10_001, queues: ["a"] })).toBe(
      'fetch: Invalid value 10001 for "fetch_count": use a number of at most 10000.',
    );
    expect(error({ enqueues: [{ queue: "q" }, {}] })).toBe("enqueue: queue is required");
    expect(error({ enqueues: [{ queue: "q", payloadJson: '"xx"' }] }, { ...defaultOptions, payloadBytesMax: 3 })).toBe(
      "enqueue: payload too large: 4 bytes (max 3)",
    );
    expect(say({ fetchCount: 1, queues: [""], enqueues: [{ queue: "q" }] })).toMatchObject({
      fetch: true,
      error: 'fetch: The field "queues[0]" is required and must not be empty.',
      left: { fetchCount: 0, queues: [], enqueues: [{ queue: "q" }] },
    });
  });

  test("more items than allowed: all of their kind are refused", () => {
    const many = say({ acks: Array.from({ length: 10_001 }, () => ({ jobId: "x" })), enqueues: [{ queue: "q" }] });
    expect(many).toMatchObject({
      error: 'ack: The field "acks" has 10001 entries, but the limit is 10000. Send fewer entries.',
      left: { acks: [], enqueues: [{ queue: "q" }] },
    });
    expect((many as { acks: number[] }).acks).toHaveLength(10_001);
  });

  test("an unknown field rejects the frame; white space is absent, also together with bad items", () => {
    const frame = encode({ requestId: 4n, acks: [{}], enqueues: [{ queue: "q", payloadJson: " " }] });
    expect(say(Buffer.concat([frame, Buffer.from("a03f01", "hex")]))).toContain("(protobuf field 1012)");
    expect(say(frame)).toMatchObject({
      same: false,
      error: "ack: job_id is required",
      acks: [0],
      left: create(LifecycleStreamRequestSchema, { requestId: 4n, enqueues: [{ queue: "q" }] }),
    });
  });

  test("bytes that are no frame", () => {
    expect(say(Buffer.from("3a05", "hex"))).toBe(
      "The request is not a valid LifecycleStreamRequest in protobuf's binary format (truncated field at offset 2). Check how the client encodes it.",
    );
    expect(say(Buffer.from("1a01ff", "hex"))).toBe(
      "The request is not a valid LifecycleStreamRequest in protobuf's binary format (worker_id is not UTF-8 at offset 2). Check how the client encodes it.",
    );
    expect(say(Buffer.from("42030a01ff", "hex"))).toBe(
      "The request is not a valid LifecycleStreamRequest in protobuf's binary format (queue is not UTF-8 at offset 4). Check how the client encodes it.",
    );
  });

  test("an item is judged like a request of its own, and what is left passes", async () => {
    const text = fc.constantFrom("", "a", "{}", "{", " ", "1", "\ufeff", "\ufeff1", "é");
    const ack = fc.record({ jobId: text, resultJson: text });
    const job = fc.record({
      queue: text,
      payloadJson: text,
      tagsJson: text,
      expireAfter: fc.constantFrom("", "5s", "5"),
    });
    await checkProperty(
      fc.property(
        fc.record({
          acks: fc.array(ack),
          enqueues: fc.array(job),
          fetchCount: fc.integer({ min: -1, max: 2 }),
          queues: fc.array(text),
        }),
        fc.boolean(),
        (frame, odd) => {
          const bytes = odd ? Buffer.concat([encode(frame), Buffer.from("08010801", "hex")]) : encode(frame);
          const verdict = say(bytes);
          if (typeof verdict === "string") throw new Error(verdict);
          if (!odd) {
            const batchOf = (item: (typeof frame.acks)[number]) =>
              create(LifecycleStreamRequestSchema, { acks: [item] });
            expect(verdict.acks).toEqual(
              frame.acks.flatMap((item, i) => (isRefusal(validateAckBatch(encodeItems(batchOf(item)))) ? [i] : [])),
            );
            expect(verdict.enqueues).toEqual(
              frame.enqueues.flatMap((item, i) => (isRefusal(validateEnqueue(encodeJob(item))) ? [i] : [])),
            );
          }
          const left = check.bytes.slice();
          expect(say(left)).toMatchObject({ same: true, ...good });
        },
      ),
      500,
    );
  });
});

test.each([
  [-1, 2],
  [0, 1000],
])("a fetch of %i jobs from %i queues is not logged", (fetchCount, queues) => {
  const enqueues = [{ queue: "q" }];
  expect(check.check(encode({ fetchCount, queues: Array(queues).fill("q"), workerId: "w", enqueues }))).toBeUndefined();
  expect([check.error, check.bytes]).toEqual(["", encode({ enqueues })]);
});

test("the jobs of a frame or a batch have a limit for their dependencies together", () => {
  const dependsOn = Array.from({ length: 1000 }, (_, i) => formatJobId(1, i));
  const jobs = [...Array(21).fill({ queue: "q", dependsOn }), { queue: "q" }];
  expect(check.check(encode({ enqueues: jobs }))).toBeUndefined();
  expect(check.rejectedEnqueues).toEqual([20]);
  const batch = toBinary(EnqueueBatchRequestSchema, create(EnqueueBatchRequestSchema, { jobs }));
  expect(validateEnqueueBatch(batch)).toMatchObject({ reason: "TOO_LARGE", field: "jobs[20].depends_on" });
});

/** The acks of a frame as an AckBatchRequest, whose items have another field number. */
function encodeItems(frame: { acks: { jobId: string; resultJson: string }[] }): Uint8Array {
  return Buffer.concat(
    frame.acks.map((item) => Buffer.concat([Buffer.from([0x0a]), sized(item.jobId, item.resultJson)])),
  );
}
function sized(jobId: string, resultJson: string): Buffer {
  const body = Buffer.concat([field(1, jobId), field(2, resultJson)]);
  return Buffer.concat([Buffer.from([body.length]), body]);
}
function field(no: number, text: string): Buffer {
  return Buffer.concat([Buffer.from([no * 8 + 2, Buffer.byteLength(text)]), Buffer.from(text)]);
}
function encodeJob(item: { queue: string; payloadJson: string; tagsJson: string; expireAfter: string }): Uint8Array {
  const frame = encode({ enqueues: [item] });
  return frame.subarray(2); // one item below 128 bytes: one byte each for tag and length
}

test.each(["workerId", "hostname", "queues"])("a long %s without a fetch is not logged", (field) => {
  const long = "x".repeat(100_000);
  const found = say({ [field]: field === "queues" ? [long] : long, enqueues: [{ queue: "q" }] });
  expect(found).toMatchObject({
    error: "",
    left: { workerId: "", hostname: "", queues: [], enqueues: [{ queue: "q" }] },
  });
});

test("copies of a number are not logged: each reader of the stored job would pass them", () => {
  const job = Buffer.concat([Buffer.from("0a0171", "hex"), Buffer.alloc(3000, "b80601", "hex")]);
  const valid = validateEnqueue(job);
  expect(isRefusal(valid) ? valid : valid.body.length).toBe(6);
  check.check(Buffer.alloc(2000, "0801", "hex"));
  expect([...check.bytes]).toEqual([8, 1]);
});
