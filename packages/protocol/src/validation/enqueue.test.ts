import type { MessageInitShape } from "@bufbuild/protobuf";
import * as worker from "@corvo/gen/corvo/v1/worker_pb.js";
import { describe, expect, test } from "vitest";
import { bodyOf, encode, logged, saysOf, words } from "../../test/validation.js";
import { limits } from "../limits.js";
import { isRefusal } from "../refusal.js";
import * as validation from "./index.js";
import { defaultOptions } from "./validate-request.js";

const enqueue = saysOf(worker.EnqueueRequestSchema, validation.validateEnqueue);
const batch = saysOf(worker.EnqueueBatchRequestSchema, validation.validateEnqueueBatch);

describe("enqueue", () => {
  const q = { queue: "mail" };
  test("what is lenient: empty durations, times in the past, negative counts", () => {
    expect(enqueue(q)).toBe("as it came");
    expect(enqueue({ ...q, payloadJson: "null" })).toBe("as it came");
    expect(
      enqueue({
        ...q,
        priority: "low",
        retryBaseDelay: "",
        maxRetries: -3,
        uniquePeriod: -1n,
      }),
    ).toBe("as it came");
    expect(
      enqueue({ ...q, scheduledAt: { seconds: -5n }, expireAfter: "24h", retryMaxDelay: "0s", retryBaseDelayMs: -1n }),
    ).toBe("as it came");
    expect(
      enqueue({
        ...q,
        checkpointJson: '"x"',
        agent: { maxIterations: -1, maxCostUsd: -1, iterationTimeout: "2m" },
      }),
    ).toBe("as it came");
  });

  test("what is required and what is too large", () => {
    expect(enqueue({})).toBe("REQUIRED queue: queue is required");
    expect(
      enqueue({
        queue: "q".repeat(255),
        uniqueKey: "k".repeat(255),
        requestId: "r".repeat(128),
        parentId: "p".repeat(64),
      }),
    ).toBe("as it came");
    expect(enqueue({ queue: "q".repeat(256) })).toBe(
      'TOO_LARGE queue: The field "queue" has 256 bytes, but the limit is 255. Use a shorter value.',
    );
    expect(enqueue({ queue: "é".repeat(128) })).toBe(
      'TOO_LARGE queue: The field "queue" has 256 bytes, but the limit is 255. Use a shorter value.',
    );
    expect(enqueue({ ...q, uniqueKey: "k".repeat(256) })).toBe(
      'TOO_LARGE unique_key: The field "unique_key" has 256 bytes, but the limit is 255. Use a shorter value.',
    );
    expect(enqueue({ ...q, requestId: "r".repeat(129) })).toBe(
      'TOO_LARGE request_id: The field "request_id" has 129 bytes, but the limit is 128. Use a shorter value.',
    );
    expect(enqueue({ ...q, parentId: "p".repeat(65) })).toBe(
      'TOO_LARGE parent_id: The field "parent_id" has 65 bytes, but the limit is 64. Use a shorter value.',
    );
    expect(enqueue({ ...q, maxRetries: 1_000_001 })).toBe(
      'TOO_LARGE max_retries: Invalid value 1000001 for "max_retries": use a number of at most 1000000.',
    );
    expect(enqueue({ ...q, uniquePeriod: 2n ** 62n })).toContain("TOO_LARGE unique_period");
    expect(enqueue({ ...q, expireAfterMs: BigInt(limits.delayMsMax) + 1n })).toContain("TOO_LARGE expire_after_ms");
    expect(enqueue({ ...q, expireAfter: "9000h" })).toBe(
      'TOO_LARGE expire_after: Invalid value "9000h" for "expire_after": use a duration of at most 8784h.',
    );
    expect(enqueue({ ...q, tagsJson: JSON.stringify("t".repeat(limits.tagsBytesMax)) })).toContain(
      'TOO_LARGE tags_json: The field "tags_json" has 16386 bytes, but the limit is 16384. Use a shorter value.',
    );
  });

  test("payloads: the limit is on the bytes as they came, 0 switches it off", () => {
    const payloadJson = JSON.stringify("x".repeat(18));
    expect(enqueue({ ...q, payloadJson }, { ...defaultOptions, payloadBytesMax: 20 })).toBe("as it came");
    expect(enqueue({ ...q, payloadJson }, { ...defaultOptions, payloadBytesMax: 19 })).toBe(
      "PAYLOAD_TOO_LARGE payload_json: payload too large: 20 bytes (max 19)",
    );
    expect(
      enqueue({ ...q, payloadJson: JSON.stringify("x".repeat(4_000_000)) }, { ...defaultOptions, payloadBytesMax: 0 }),
    ).toBe("as it came");
    expect(enqueue({ ...q, payloadJson: JSON.stringify("x".repeat(4_000_000)) })).toContain("PAYLOAD_TOO_LARGE");
    expect(
      validation.validateEnqueue(encode(worker.EnqueueRequestSchema, { ...q, payloadJson }), {
        ...defaultOptions,
        payloadBytesMax: 1,
      }),
    ).toMatchObject({
      code: "invalid_argument",
    });
  });

  test("what cannot be understood names its field", () => {
    expect(enqueue({ ...q, payloadJson: "{a:1}" })).toBe(
      'INVALID_JSON payload_json: The field "payload_json" must contain valid JSON: expected a name or } at byte 1.',
    );
    expect(enqueue({ ...q, tagsJson: "{" })).toBe(
      'INVALID_JSON tags_json: The field "tags_json" must contain valid JSON: expected a name or } at byte 1.',
    );
    expect(enqueue({ ...q, checkpointJson: "1 1" })).toBe(
      'INVALID_JSON checkpoint_json: The field "checkpoint_json" must contain valid JSON: expected nothing more at byte 2.',
    );
    expect(enqueue({ ...q, retryBaseDelay: "5" })).toBe(
      'INVALID_VALUE retry_base_delay: Invalid value "5" for "retry_base_delay": use a duration such as 90s, 1.5h or 1m30s.',
    );
    expect(enqueue({ ...q, expireAfter: "-5s" })).toContain(
      'INVALID_VALUE expire_after: Invalid value "-5s" for "expire_after"',
    );
    expect(enqueue({ ...q, agent: { iterationTimeout: "7d" } })).toContain("INVALID_VALUE agent.iteration_timeout: ");
    expect(enqueue({ ...q, agent: { maxCostUsd: Number.NaN } })).toBe(
      'INVALID_VALUE agent.max_cost_usd: Invalid value NaN for "agent.max_cost_usd": use a finite number.',
    );
    expect(enqueue({ ...q, scheduledAt: { seconds: 253402300800n } })).toBe(
      'INVALID_VALUE scheduled_at: Invalid value for "scheduled_at": use a time between the years 1 and 9999.',
    );
    expect(enqueue({ ...q, scheduledAt: { nanos: -1 } })).toContain("INVALID_VALUE scheduled_at");
  });

  test("chains and dependencies: too many, empty, and what is no id name their field", () => {
    const id = `job_${"0".repeat(26)}`;
    const steps = (...queues: string[]) => ({ ...q, chain: { steps: queues.map((queue) => ({ queue })) } });
    expect(enqueue({ ...q, dependsOn: [id, `s00_${id}`] })).toBe("as it came");
    expect(enqueue({ ...q, dependsOn: [id, ` ${id} `, "", id] })).toBe("encoded again");
    expect(enqueue({ ...q, dependsOn: [id, "nope"] })).toBe(
      'INVALID_VALUE depends_on[1]: Invalid value "nope" for "depends_on[1]": use a job ID, which is "job_" followed by 26 hexadecimal digits.',
    );
    expect(enqueue({ ...q, dependsOn: [`${id}0`] })).toContain("INVALID_VALUE depends_on[0]");
    expect(enqueue({ ...q, dependsOn: ["x".repeat(65)] })).toContain("TOO_LARGE depends_on[0]");
    expect(enqueue({ ...q, chainConfigJson: `{"depends_on":["nope"]}` })).toContain("INVALID_VALUE depends_on[0]");
    // Raw fields that a backup or an older client sets to empty or null are removed.
    for (const none of ["[]", "null", '["", " "]'])
      expect(enqueue({ ...q, chainConfigJson: `{"depends_on":${none},"x":1}` })).toBe("encoded again");
    expect(enqueue({ ...q, chainConfigJson: '{"depends_on":"nope"}' })).toBe(
      'INVALID_VALUE chain_config_json: Invalid value for "chain_config_json": "depends_on" must be a list of job IDs.',
    );
    expect(enqueue({ ...q, chainConfigJson: `{"depends_on":["${id}",7]}` })).toBe(
      'INVALID_VALUE chain_config_json: Invalid value for "chain_config_json": "depends_on" must be a list of job IDs.',
    );
    expect(enqueue({ ...q, chainConfigJson: '{"steps":[{"queue":"mail"},{"queue":"b"}],"depends_on":7}' })).toContain(
      '"depends_on" must be a list',
    );
    expect(
      enqueue({ ...q, chainConfigJson: `{"steps":[{"queue":"mail"},{"queue":"b"}],"depends_on":["${id}"]}` }),
    ).toBe("encoded again");
    for (const chainConfigJson of ['{"steps":5}', '{"depends_on":null}', " "])
      expect(enqueue({ ...q, chain: { raw: true, steps: [q] }, chainConfigJson })).toBe("encoded again");
    const many = Array.from({ length: limits.dependsOnMax + 1 }, (_, i) => `job_${String(i).padStart(26, "0")}`);
    expect(enqueue({ ...q, dependsOn: many })).toBe(
      'TOO_LARGE depends_on: The field "depends_on" has 1001 entries, but the limit is 1000. Send fewer entries.',
    );
    expect(enqueue({ ...q, dependsOn: many.map(() => id) })).toBe("encoded again");
    expect(enqueue({ ...q, dependsOn: Array(limits.itemsMax + 1).fill(id) })).toContain(
      '"depends_on" has 10001 entries',
    );
    expect(enqueue(steps("mail", "b"))).toBe("as it came");
    expect(enqueue(steps("mail"))).toBe(
      'INVALID_VALUE chain.steps: Invalid value for "chain.steps": a chain needs at least 2 steps.',
    );
    expect(enqueue(steps())).toBe(
      'INVALID_VALUE chain.steps: Invalid value for "chain.steps": a chain needs at least 2 steps.',
    );
    expect(enqueue(steps("mail", ""))).toBe("REQUIRED chain.steps[1].queue: chain step has empty queue");
    expect(enqueue(steps("other", "b"))).toContain("INVALID_VALUE chain.steps[0].queue");
    expect(enqueue(steps("mail", "q".repeat(256)))).toContain("TOO_LARGE chain.steps[1].queue");
    expect(enqueue(steps("mail", ...Array.from({ length: limits.chainStepsMax }, () => "b")))).toBe(
      'TOO_LARGE chain.steps: The field "chain.steps" has 1001 entries, but the limit is 1000. Send fewer entries.',
    );
    expect(enqueue({ ...q, chain: { steps: [q, { queue: "b", payloadJson: "{" }] } })).toContain(
      "INVALID_JSON chain.steps[1].payload_json",
    );
    expect(enqueue({ ...q, chain: { steps: [q, q], onFailure: {} } })).toBe(
      'REQUIRED chain.on_failure.queue: The field "chain.on_failure.queue" is required and must not be empty.',
    );
    expect(enqueue({ ...q, chain: { steps: [q, q], onExit: {} } })).toBe(
      'REQUIRED chain.on_exit.queue: The field "chain.on_exit.queue" is required and must not be empty.',
    );
    expect(batch({ jobs: [q, { ...q, dependsOn: ["nope"] }] })).toBe(
      'INVALID_VALUE jobs[1].depends_on[0]: Invalid value "nope" for "jobs[1].depends_on[0]": use a job ID, which is "job_" followed by 26 hexadecimal digits.',
    );
  });

  test("the order of refusals: by field, as they stand in this file", () => {
    expect(enqueue({ payloadJson: "x", uniqueKey: "k".repeat(300) })).toContain("REQUIRED queue");
    expect(enqueue({ ...q, payloadJson: "x", uniqueKey: "k".repeat(300) })).toContain("payload_json");
    expect(enqueue({ ...q, uniqueKey: "k".repeat(300), tagsJson: "x" })).toContain("unique_key");
  });

  test("bytes that are not the message", () => {
    const raw = (hex: string) => words(validation.validateEnqueue(Buffer.from(hex, "hex")), new Uint8Array());
    expect(raw("0a05")).toBe(
      "INVALID_MESSAGE -: The request is not a valid EnqueueRequest in protobuf's binary format (truncated field at offset 2). Check how the client encodes it.",
    );
    expect(raw("0a01ff")).toBe(
      "INVALID_MESSAGE -: The request is not a valid EnqueueRequest in protobuf's binary format (queue is not UTF-8 at offset 2). Check how the client encodes it.",
    );
    expect(raw("0a01711a03080a")).toContain("INVALID_MESSAGE"); // agent exceeds the message
    expect(raw("0a0171f2ffffffff")).toContain("INVALID_MESSAGE");
    expect(raw("0a01711202c328")).toContain("INVALID_JSON payload_json");
    expect(raw("0a017112042232ff22")).toContain("expected UTF-8 at byte 2");
  });

  test("unknown fields are rejected at any depth, and repeated ones are merged", () => {
    const known = encode(worker.EnqueueRequestSchema, {
      ...q,
      payloadJson: '{"a": 1.50}',
      agent: { maxIterations: 3 },
    });
    const bytes = Buffer.concat([known, Buffer.from("a03f01", "hex")]);
    expect(validation.validateEnqueue(bytes)).toMatchObject({ message: expect.stringContaining("field 1012") });
    const inside = Buffer.from("0a046d61696c1a050803a03f01", "hex");
    expect(validation.validateEnqueue(inside)).toMatchObject({ reason: "INVALID_VALUE", field: "agent" });
    const mergedAgent = Buffer.from("0a046d61696c1a0208031a09110000000000000040", "hex");
    expect(logged(worker.EnqueueRequestSchema, validation.validateEnqueue(mergedAgent)).agent).toMatchObject({
      maxIterations: 3,
      maxCostUsd: 2,
    });
    expect(
      validation.validateEnqueue(
        Buffer.concat([encode(worker.EnqueueRequestSchema, { payloadJson: "x" }), Buffer.from("120178", "hex")]),
      ),
    ).toMatchObject({
      field: "queue",
    });
    expect(isRefusal(validation.validateEnqueue(Buffer.from("0a046d61696ca43f", "hex")))).toBe(true); // a group without a start
  });

  test("a byte order mark stays, also in what is encoded again", () => {
    const known = encode(worker.EnqueueRequestSchema, { queue: "\ufeffmail", uniqueKey: "\ufeff" });
    expect(bodyOf(validation.validateEnqueue(known))).toBe(known);
    expect(bodyOf(validation.validateEnqueue(Buffer.concat([known, known])))).toEqual(known);
  });

  test("JSON of white space is absent", () => {
    const verdict = validation.validateEnqueue(
      encode(worker.EnqueueRequestSchema, { ...q, payloadJson: " \n", tagsJson: "\t", checkpointJson: " " }),
    );
    expect(bodyOf(verdict)).toEqual(encode(worker.EnqueueRequestSchema, q));
  });
});

describe("enqueue batch", () => {
  test("the texts that clients expect", () => {
    expect(batch({ jobs: [{ queue: "a" }, { queue: "b", payloadJson: "[]" }] })).toBe("as it came");
    expect(batch({})).toBe("REQUIRED jobs: jobs array is required");
    expect(batch({ jobs: [{ queue: "a" }, {}] })).toBe("REQUIRED jobs[1].queue: queue is required for each job");
    expect(
      batch({ jobs: [{ queue: "a" }, { queue: "b", payloadJson: '"xx"' }] }, { ...defaultOptions, payloadBytesMax: 3 }),
    ).toBe("PAYLOAD_TOO_LARGE jobs[1].payload_json: job 1 payload too large: 4 bytes (max 3)");
    expect(batch({ jobs: [{ queue: "a", expireAfter: "x" }] })).toContain(
      "INVALID_VALUE jobs[0].expire_after: Invalid value",
    );
    expect(batch({ jobs: Array.from({ length: 10_001 }, () => ({ queue: "a" })) })).toBe(
      'TOO_LARGE jobs: The field "jobs" has 10001 entries, but the limit is 10000. Send fewer entries.',
    );
    expect(batch({ jobs: [{ queue: "a" }], requestId: "r".repeat(129) })).toContain("TOO_LARGE request_id");
    expect(batch({ jobs: [{ queue: "a", payloadJson: " " }] })).toBe("encoded again");
  });
});

describe("webhook", () => {
  const job = (init: MessageInitShape<typeof worker.EnqueueWebhookRequestSchema>) =>
    logged(
      worker.EnqueueRequestSchema,
      validation.validateEnqueueWebhook(encode(worker.EnqueueWebhookRequestSchema, init)),
    );
  test("becomes an EnqueueRequest", () => {
    expect(
      job({
        queue: "hooks",
        payloadJson: '{"a": 1}',
        tags: "env:prod, team : core,",
        priority: "high",
        uniqueKey: "k",
        maxRetries: 2,
        requestId: "r",
      }),
    ).toMatchObject({
      queue: "hooks",
      payloadJson: '{"a": 1}',
      tagsJson: '{"env":"prod","team":"core"}',
      priority: "high",
      uniqueKey: "k",
      maxRetries: 2,
      requestId: "r",
    });
    expect(job({ queue: "q", payloadJson: "plain <text>" }).payloadJson).toBe('"plain <text>"');
    expect(job({ queue: "q", payloadJson: " \n" }).payloadJson).toBe("");
    expect(job({ queue: "q", tags: "__proto__:x" }).tagsJson).toBe('{"__proto__":"x"}');
  });
  test("refusals", () => {
    const says = saysOf(worker.EnqueueWebhookRequestSchema, validation.validateEnqueueWebhook);
    const unknown = Buffer.alloc(2 * limits.valuesMax + 2, Buffer.from([0x7a, 0]));
    expect(validation.validateEnqueueWebhook(unknown)).toMatchObject({ reason: "TOO_LARGE" });
    expect(says({})).toBe("REQUIRED queue: queue is required");
    expect(says({ queue: "q", tags: "a:b,".repeat(4097) })).toBe(
      'TOO_LARGE tags: The field "tags" has 16388 characters, but the limit is 16384. Use a shorter value.',
    );
    expect(says({ queue: "q", payloadJson: "xxxx" }, { ...defaultOptions, payloadBytesMax: 3 })).toBe(
      "PAYLOAD_TOO_LARGE payload_json: payload too large: 4 bytes (max 3)",
    );
    expect(says({ queue: "q", payloadJson: "[".repeat(300) + "]".repeat(300) })).toContain("INVALID_JSON payload_json");
  });
});
