import { type DescMessage, getOption, type MessageInitShape } from "@bufbuild/protobuf";
import { field as fieldOption } from "@corvo/gen/corvo/options/v1/options_pb.js";
import * as worker from "@corvo/gen/corvo/v1/worker_pb.js";
import { describe, expect, test } from "vitest";
import { encode } from "../../test/validation.js";
import { isRefusal, type Refusal } from "../refusal.js";
import { type CheckedJson, checkJsonTexts, jsonFault } from "./checked-json.js";
import { FrameCheck } from "./frame.js";
import * as validation from "./index.js";
import { defaultOptions, type ValidationOptions, type ValidRequest } from "./validate-request.js";

/** Checks all texts in steps, and runs `between` between every two of them. */
function checkAll(schema: DescMessage, request: Uint8Array, between: () => void = () => {}): CheckedJson {
  const steps = checkJsonTexts(schema, request);
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
    between();
  }
}

const frames = new FrameCheck();
function frame(request: Uint8Array, options: ValidationOptions): unknown {
  const refusal = frames.check(request, options);
  const { bytes, error, rejectedAcks, rejectedEnqueues } = frames;
  return refusal ?? { bytes: Buffer.from(bytes).toString("hex"), error, rejectedAcks, rejectedEnqueues };
}

const payload = (i: number): string => `{"i":${i},"text":"é \\u00e9 \\"","list":[1,2.5e3,null,true]}`;
const payloads = Array.from({ length: 30 }, (_, i) => ({ queue: "q", payloadJson: payload(i) }));
const results = Array.from({ length: 30 }, (_, i) => ({ jobId: `j${i}`, resultJson: payload(i) }));
const broken = '{"a":[1,2}';

interface Case {
  schema: DescMessage;
  request: Uint8Array;
  /** Number of JSON texts in it. */
  texts: number;
  validate: (request: Uint8Array, options: ValidationOptions) => unknown;
}

function of<Desc extends DescMessage>(
  schema: Desc,
  init: MessageInitShape<Desc>,
  texts: number,
  validate: (request: Uint8Array, options: ValidationOptions) => ValidRequest | Refusal | unknown,
): Case {
  return { schema, request: encode(schema, init), texts, validate };
}

const batch = (jobs: MessageInitShape<typeof worker.EnqueueRequestSchema>[], texts: number): Case =>
  of(worker.EnqueueBatchRequestSchema, { jobs }, texts, validation.validateEnqueueBatch);

describe("JSON that was checked in steps", () => {
  test.each<[string, Case]>([
    ["a batch", batch(payloads, 30)],
    ["a batch whose last payload is broken", batch([...payloads, { queue: "q", payloadJson: broken }], 31)],
    ["a batch with broken tags", batch([...payloads, { queue: "q", tagsJson: broken, checkpointJson: "1" }], 32)],
    [
      "a batch with a broken chain",
      batch([{ queue: "q", chain: { steps: [payloads[0], { queue: "b", payloadJson: broken }] } }], 2),
    ],
    ["a batch with a blank payload", batch([...payloads, { queue: "q", payloadJson: " \n" }], 31)],
    ["acks", of(worker.AckBatchRequestSchema, { items: results }, 30, validation.validateAckBatch)],
    [
      "acks with a broken result",
      of(
        worker.AckBatchRequestSchema,
        { items: [...results, { jobId: "j", resultJson: broken }] },
        31,
        validation.validateAckBatch,
      ),
    ],
    [
      "a frame",
      of(worker.LifecycleStreamRequestSchema, { requestId: 1n, acks: results, enqueues: payloads }, 60, frame),
    ],
    [
      "a frame with broken items",
      of(
        worker.LifecycleStreamRequestSchema,
        {
          acks: [{ jobId: "j", resultJson: broken }, ...results],
          enqueues: [...payloads, { queue: "q", payloadJson: broken }, ...payloads],
        },
        92,
        frame,
      ),
    ],
    [
      "a heartbeat with a broken checkpoint",
      of(
        worker.HeartbeatRequestSchema,
        { jobs: { a: { progressJson: "{}" }, b: { checkpointJson: broken } } },
        2,
        validation.validateHeartbeat,
      ),
    ],
  ])("of %s has the same result, whatever runs in between", (_name, { schema, request, texts, validate }) => {
    const expected = validate(request, defaultOptions);
    const checkedJson = checkAll(schema, request, () => {
      validation.validateEnqueue(encode(worker.EnqueueRequestSchema, { queue: "q", payloadJson: '["é",{' }));
    });
    expect(checkedJson.texts).toHaveProperty("size", texts);
    expect(validate(request, { ...defaultOptions, checkedJson })).toEqual(expected);
  });

  test("is not read again", () => {
    const { schema, request } = batch(payloads, 30);
    const checkedJson = checkAll(schema, request);
    const at = Buffer.from(request.buffer, request.byteOffset, request.length).lastIndexOf("null");
    request[at] = 0x7d;
    expect(isRefusal(validation.validateEnqueueBatch(request, { ...defaultOptions, checkedJson }))).toBe(false);
    // What is known about a request does not apply to a copy of it.
    const copy = request.slice();
    expect(validation.validateEnqueueBatch(copy, { ...defaultOptions, checkedJson })).toMatchObject({
      field: "jobs[29].payload_json",
      reason: "INVALID_JSON",
    });
  });

  test("does not include texts that are refused by their size, or that are missing", () => {
    const long = `"${"x".repeat(2 * 1024 * 1024)}"`;
    const { schema, request, validate } = batch([{ queue: "q", payloadJson: long }], 0);
    const checkedJson = checkAll(schema, request);
    expect(checkedJson.texts).toHaveProperty("size", 0);
    expect(validate(request, { ...defaultOptions, checkedJson })).toMatchObject({ reason: "PAYLOAD_TOO_LARGE" });
    const text = Buffer.from("{]");
    expect(jsonFault(text, 0, 2, { request: text, texts: new Map() })).toMatchObject({ offset: 1 });
  });

  test("of bytes that are no message ends at the first that are not understood", () => {
    const { schema, request } = batch(payloads, 30);
    for (let end = 0; end < request.length; end += 7) {
      const cut = request.slice(0, end);
      const checkedJson = checkAll(schema, cut);
      expect(validation.validateEnqueueBatch(cut, { ...defaultOptions, checkedJson })).toEqual(
        validation.validateEnqueueBatch(cut),
      );
    }
    expect(checkAll(schema, Buffer.from("0b0b0b", "hex")).texts).toHaveProperty("size", 0);
  });
});

test("every field for JSON is declared as such, so that REST reads it and steps find it", () => {
  const messages = worker.file_corvo_v1_worker.messages.filter((message) => message.name.endsWith("Request"));
  const fields = messages.flatMap((message) => message.fields).filter((field) => field.name.endsWith("_json"));
  expect(fields.length).toBeGreaterThan(5);
  for (const field of fields) expect(getOption(field, fieldOption).jsonText, field.toString()).toBe(true);
});
