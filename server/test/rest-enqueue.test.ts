import { beforeAll, describe, expect, it } from "vitest";
import { serve, type TestServer } from "./harness.js";
import type { Rest } from "./rest.js";

let server: TestServer;
let rest: Rest;
beforeAll(async () => {
  server = await serve({ "read-view": "false" });
  ({ rest } = server);
});

/** As the server writes times: without trailing zeros. */
const shown = (at: string): string => at.replace(/\.?0+Z$/, "Z");
const inMs = (ms: number): string => new Date(server.clock.nowMs() + ms).toISOString();

describe("POST /enqueue", () => {
  it("keeps every option", async () => {
    const id = await rest.add("options", {
      payload: [1],
      checkpoint: { at: 3 },
      priority: "high",
      unique_key: "k",
      unique_period: 60,
      max_retries: 7,
      retry_backoff: "linear",
      retry_base_delay: "1m30s",
      retry_max_delay: "0s",
      expire_after: "24h",
      tags: { customer: "acme" },
      parent_id: "some-parent",
      agent: { max_iterations: 4, max_cost_usd: 2.5, iteration_timeout: "2m" },
    });
    const job = await rest.job(id);
    expect(job).toMatchObject({
      payload: [1],
      checkpoint: { at: 3 },
      priority: 1,
      unique_key: "k",
      max_retries: 7,
      retry_backoff: "linear",
      retry_base_delay_ms: 90_000,
      retry_max_delay_ms: 0,
      tags: { customer: "acme" },
      parent_id: "some-parent",
      agent: { max_iterations: 4, max_cost_usd: 2.5, iteration_timeout: "2m", iteration: 1 },
    });
    expect(Date.parse(job.expire_at) - Date.parse(job.created_at)).toBe(86_400_000);
  });

  it.each(["low", "5", 5])("takes %j as the priority 5", async (priority) => {
    expect(await rest.job(await rest.add("lenient", { priority }))).toMatchObject({ priority: 5 });
  });

  it("takes what v0.3 took: names in any case, empty durations, null retries", async () => {
    const id = await rest.add("lenient", {
      Payload: null,
      MAX_RETRIES: null,
      retry_base_delay: "",
      retry_max_delay: "",
    });
    expect(await rest.job(id)).toMatchObject({
      payload: null,
      max_retries: 3,
      priority: 2,
      retry_base_delay_ms: 5000,
      retry_max_delay_ms: 600_000,
    });
  });

  it.each([
    ["an empty queue", { queue: "" }, "VALIDATION_ERROR", "queue is required", "queue"],
    [
      "a duration without unit",
      { queue: "q", retry_base_delay: "90" },
      "VALIDATION_ERROR",
      /^Invalid value "90" for "retry_base_delay"/,
      "retry_base_delay",
    ],
    ["a queue name of 256 bytes", { queue: "q".repeat(256) }, "VALIDATION_ERROR", /"queue" has 256 bytes/, "queue"],
    [
      "a time that is none",
      { queue: "q", scheduled_at: "tomorrow" },
      "PARSE_ERROR",
      /^invalid JSON: scheduled_at must be an RFC 3339 time/,
      "scheduled_at",
    ],
    ["a number as queue", { queue: 5 }, "PARSE_ERROR", "invalid JSON: queue must be a string", "queue"],
  ])("refuses %s and names the field", async (_name, body, code, error, field) => {
    const answer = await rest.post("enqueue", body);
    expect(answer.status).toBe(400);
    expect(answer.json).toMatchObject({ code, field });
    expect(answer.json.error).toEqual(typeof error === "string" ? error : expect.stringMatching(error));
  });

  it.each([["{"], ["[]"], ['"text"'], [""], ["nul"], ['{"queue":"q"']])("answers %j with PARSE_ERROR", async (body) => {
    const answer = await rest.post("enqueue", body);
    expect([answer.status, answer.json.code, answer.json.error]).toEqual([
      400,
      "PARSE_ERROR",
      expect.stringMatching(/^invalid JSON/),
    ]);
  });

  it("the job in the answer is called as its caller calls it, and not there when it was only looked at", async () => {
    const acme = { "x-corvo-namespace": "acme" };
    const long = "q".repeat(200);
    expect((await rest.post("enqueue", { queue: long, scheduled_at: inMs(3_600_000) }, acme)).json.job).toMatchObject({
      queue: long,
      state: "scheduled",
    });
    expect((await rest.post("enqueue?validate_only=true", { queue: "one" })).json.job).toBeUndefined();
  });

  it("the same Idempotency-Key adds one job; with another body it is refused", async () => {
    const key = { "Idempotency-Key": "order-17" };
    const first = await rest.post("enqueue", { queue: "safe", payload: 1 }, key);
    const second = await rest.post("enqueue", { queue: "safe", payload: 1 }, key);
    expect([second.status, second.json]).toEqual([201, first.json]);
    const other = await rest.post("enqueue", { queue: "safe", payload: 2 }, key);
    expect([other.status, other.json.code]).toEqual([409, "REQUEST_ID_REUSED"]);
    expect((await rest.get("queues")).json.find((q: { name: string }) => q.name === "safe").enqueued).toBe(1);
  });
});

describe("POST /enqueue/batch", () => {
  it("a batch with an Idempotency-Key is added once", async () => {
    const key = { "idempotency-key": "batch-1" };
    const body = { jobs: [{ queue: "b5" }, { queue: "b5" }] };
    const first = await rest.post("enqueue/batch", body, key);
    expect((await rest.post("enqueue/batch", body, key)).json).toEqual(first.json);
    expect((await rest.get("queues")).json.find((q: { name: string }) => q.name === "b5").enqueued).toBe(2);
  });
});

describe("POST /webhooks/{queue}", () => {
  it.each([
    ['{"zen": "Keep it logically awesome."}', { zen: "Keep it logically awesome." }],
    ["", {}],
    ["plain text", "plain text"],
    ["é\n", "é\n"],
  ])("takes the body %j as payload", async (body, payload) => {
    const answer = await rest.post("webhooks/hooks", body);
    expect([answer.status, answer.json.status]).toEqual([201, "pending"]);
    expect((await rest.job(answer.json.job_id)).payload).toEqual(payload);
  });

  it("takes a long body, and refuses one above the limit of payloads before it escapes the text", async () => {
    const text = "x".repeat(200_000);
    expect((await rest.job((await rest.post("webhooks/hooks", text)).json.job_id)).payload).toBe(text);
    expect((await rest.post("webhooks/hooks", "\x01".repeat(4_000_001))).json).toMatchObject({
      reason: "PAYLOAD_TOO_LARGE",
      error: "payload too large: 4000001 bytes (max 4000000)",
    });
  });

  it("reads its options from the query", async () => {
    const at = inMs(3_600_000);
    const path = `webhooks/hooks?priority=critical&unique_key=u1&max_retries=9&tags=a:b,c:d&scheduled_at=${encodeURIComponent(at)}`;
    const answer = await rest.post(path, "1");
    expect([answer.status, answer.json.status]).toEqual([201, "scheduled"]);
    expect(await rest.job(answer.json.job_id)).toMatchObject({
      priority: 0,
      unique_key: "u1",
      max_retries: 9,
      tags: { a: "b", c: "d" },
      scheduled_at: shown(at),
    });
    const again = await rest.post(path, "1");
    expect([again.status, again.json]).toEqual([
      200,
      { job_id: answer.json.job_id, status: "duplicate", unique_existing: true },
    ]);
  });

  it("refuses a query that is wrong, and a delivery with the same Idempotency-Key is one job", async () => {
    expect((await rest.post("webhooks/hooks?max_retries=many", "1")).status).toBe(400);
    const first = await rest.post("webhooks/hooks", "1", { "Idempotency-Key": "delivery-1" });
    expect((await rest.post("webhooks/hooks", "1", { "Idempotency-Key": "delivery-1" })).json).toEqual(first.json);
  });
});
