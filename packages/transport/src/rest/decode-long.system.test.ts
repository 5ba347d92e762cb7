import {
  AckBatchRequestSchema,
  EnqueueBatchRequestSchema,
  EnqueueRequestSchema,
  FetchRequestSchema,
  HeartbeatRequestSchema,
} from "@corvo/gen/corvo/v1/worker_pb.js";
import { scanJsonValue } from "@corvo/protocol";
import { describe, expect, test } from "vitest";
import { scaled } from "../../../../tools/scale.js";
import { makeStepsSlow } from "../../test/slow-steps.js";
import { inTurns } from "../limits/turn.js";
import { JsonToProto } from "./decode.js";
import { LongJsonToProto } from "./decode-long.js";
import type { BodyError } from "./errors.js";
import { planOf } from "./plan.js";

const valueBytesMax = 1024 * 1024;
const short = new JsonToProto(scanJsonValue);
type Schema = Parameters<typeof planOf>[0];

class Decoder extends LongJsonToProto {
  get bytesRead(): number {
    return this.pos;
  }
}

async function long(
  schema: Schema,
  text: string | Buffer,
  decoder = new Decoder(scanJsonValue, valueBytesMax),
): Promise<Uint8Array> {
  decoder.begin();
  return (await inTurns(decoder.steps(planOf(schema), Buffer.from(text)), undefined, () => true)) as Uint8Array;
}

/** The error and its code for REST. */
async function rejected(schema: Schema, text: string | Buffer, decoder?: Decoder) {
  const { message, more } = await long(schema, text, decoder).then(
    () => ({ message: "accepted", more: {} }) as BodyError,
    (e: BodyError) => e,
  );
  return { error: message, code: more.restCode };
}

test.each<[Schema, string]>([
  [EnqueueRequestSchema, '{"queue":"a","payload":{"x":[1,2]},"tags":{"a":"b"},"unknown":[{}],"queue":"b"}'],
  [EnqueueRequestSchema, " null "],
  [EnqueueRequestSchema, '{ } {"queue":"behind"}'],
  [EnqueueBatchRequestSchema, '{"jobs":[{"queue":"a"},{"queue":"b","payload":null}],"jobs":[{"queue":"c"}] }'],
  [EnqueueBatchRequestSchema, '{"jobs":null,"jobs":[ ]}'],
  [HeartbeatRequestSchema, '{"jobs":{"job_1":{"progress":{"p":1}},"job_2":null},"worker_id":"w"}'],
  [HeartbeatRequestSchema, '{"jobs":[{"job_id":"job_1","progress":"half"}]}'],
  [AckBatchRequestSchema, '{"acks":[{"job_id":"job_1","result":{"a":"\\u00e9"}}]}'],
])("%s makes the same message of %s", async (schema, text) => {
  short.begin();
  short.body(planOf(schema), Buffer.from(text));
  expect(Buffer.from(await long(schema, text)).toString("hex")).toBe(Buffer.from(short.take()).toString("hex"));
});

test.each([
  '{"jobs":[{"queue":"a"},{"queue":1}]}',
  '{"jobs":{}}',
  '{"jobs":[{"queue":"a"}',
  '{"jobs":[{"queue":"a"}]',
  '{"jobs":[{"queue":"a"}}',
  '{"jobs":[null]}',
  "[1]",
  "[1",
  "",
  '{"a":1,}',
])("refuses %s in the same words", async (text) => {
  short.begin();
  let said: unknown;
  try {
    short.body(planOf(EnqueueBatchRequestSchema), Buffer.from(text));
  } catch (e) {
    said = e;
  }
  expect(said).toBeDefined();
  await expect(long(EnqueueBatchRequestSchema, text)).rejects.toEqual(said);
});

const repeated = (start: string, part: string, end: string, bytes = scaled(4, 16) * 1024 * 1024): Buffer =>
  Buffer.from(start + part.repeat((bytes - start.length - end.length) / part.length) + end);

test("a list is read only as far as a message may have values", async () => {
  const decoder = new Decoder(scanJsonValue, valueBytesMax);
  const body = repeated('{"queues":[', '"a",', '"a"]}', 4_000_000);
  await expect(long(FetchRequestSchema, body, decoder)).rejects.toThrow("more than 500000 values");
  expect(decoder.bytesRead).toBeLessThan(2_000_100);
});

describe("very long bodies", () => {
  test.each<[string, Buffer, string]>([
    ["deep", repeated("", "[", ""), "invalid JSON"],
    ["white space", repeated("", " ", "{}"), "invalid JSON"],
    ["a list", repeated("[", "0,", "0]"), "invalid JSON: the body must be a JSON object"],
    ["lists as jobs", repeated('{"jobs":[', "[],", "[]]}"), "invalid JSON: jobs[0] must be an object"],
    ["empty jobs", repeated('{"jobs":[', "{},", "{}]}"), "jobs has more than 10000 items. Send fewer items."],
    [
      "lists that nobody knows",
      repeated('{"x":[', "[],", "[]]}"),
      "an unknown field too large: the limit is 1048576 bytes",
    ],
    ["keys in a job", repeated('{"jobs":[{', '"k1":1,', '"z":1}]}'), "jobs[0] too large: the limit is 1048576 bytes"],
    [
      "keys in a payload",
      repeated('{"jobs":[{"payload":{', '"k1":1,', '"z":1}}]}'),
      "jobs[0].payload too large: the limit is 1048576 bytes",
    ],
    [
      "a string of escapes",
      repeated('{"jobs":[{"queue":"', "\\u0041", '"}]}'),
      "jobs[0].queue too large: the limit is 1048576 bytes",
    ],
    [
      "a number as payload",
      repeated('{"jobs":[{"payload":', "1", "}]}"),
      "jobs[0] too large: the limit is 1048576 bytes",
    ],
    [
      "a number",
      repeated('{"jobs":[{"max_retries":', "1", "}]}"),
      "invalid JSON: jobs[0].max_retries has too many digits",
    ],
  ])("of %s are refused where it shows", async (_name, body, error) => {
    const decoder = new Decoder(scanJsonValue, valueBytesMax);
    expect((await rejected(EnqueueBatchRequestSchema, body, decoder)).error).toBe(error);
    expect(decoder.bytesRead).toBeLessThan(2 * valueBytesMax);
  });

  test("that are accepted give others their turn", async () => {
    makeStepsSlow();
    for (const body of [
      repeated("{", '"k1":1,', '"z":1}'),
      repeated('{"jobs":[', `{"queue":"q","payload":"${"x".repeat(30_000)}"},`, '{"queue":"q"}]}'),
    ]) {
      let turns = 0;
      let over = false;
      const turn = (): void => {
        turns++;
        if (!over) setImmediate(turn);
      };
      turn();
      await long(EnqueueBatchRequestSchema, body);
      over = true;
      expect(turns).toBeGreaterThan(3);
    }
  });
});

describe("without a limit for payloads", () => {
  const unlimited = () => new Decoder(scanJsonValue, 16 * 1024 * 1024);
  const object = (members: number): string => `{${Array(members).fill('"k":0')}}`;

  test.each<[Schema, string]>([
    [EnqueueBatchRequestSchema, `{"jobs":[${object(250_001)}]}`],
    [EnqueueRequestSchema, `{"chain":{"steps":[${Array(251).fill(object(1000))}]}}`],
    [HeartbeatRequestSchema, `{"jobs":[${object(250_001)}]}`],
  ])("the members that are read in one step have a limit (%#)", async (schema, text) => {
    await expect(long(schema, text, unlimited())).rejects.toMatchObject({
      message: "The request contains an object with more than 250000 fields. Use fewer fields.",
      reason: "TOO_LARGE",
    });
  });

  test("those of payloads, unknown members and other items do not count", async () => {
    const free = `{"payload":${object(250_001)},"unknown":${object(250_001)}}`;
    const text = `{"jobs":[${free},${object(150_000)},${object(150_000)}]}`;
    expect((await rejected(EnqueueBatchRequestSchema, text, unlimited())).error).toBe("accepted");
  });
});
