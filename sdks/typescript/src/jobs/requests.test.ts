import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import { connect } from "../client/node.js";
import { newRequestId } from "../core/calls.js";
import { jsonText } from "../core/json.js";
import { defineJob, followUp } from "./job.js";
import { callbackOf, enqueueRequest } from "./requests.js";

afterEach(() => void vi.unstubAllGlobals());

test("options of the definition, then those of the call; what is not given is not sent", () => {
  const mail = defineJob<{ to: string }>("mail", {
    priority: "high",
    maxAttempts: 5,
    backoffBaseMs: 0,
    tags: { team: "x" },
  });
  expect(
    enqueueRequest(mail, { to: "a" }, { maxAttempts: 1, backoffMaxMs: Number.POSITIVE_INFINITY, expireAfterMs: 1.2 }),
  ).toMatchObject({
    queue: "mail",
    payloadJson: '{"to":"a"}',
    priority: "high",
    maxRetries: 1,
    retryBaseDelay: "0ms",
    retryMaxDelay: "0s",
    expireAfterMs: 2n,
    tagsJson: '{"team":"x"}',
    uniquePeriod: 0n,
    requestId: "",
  });
  expect(enqueueRequest("q", undefined, {})).toMatchObject({ payloadJson: "", retryBaseDelay: "", retryMaxDelay: "" });
  expect(enqueueRequest("q", null, { scheduledAt: new Date(1500) })).toMatchObject({
    payloadJson: "null",
    scheduledAt: { seconds: 1n, nanos: 500_000_000 },
  });
});

test("what no server could take is refused here, by name", () => {
  expect(() => enqueueRequest("q", () => 1, {})).toThrow("Invalid payload: a function cannot be serialized");
  expect(() => enqueueRequest("q", 1, { backoffBaseMs: Number.NaN })).toThrow(
    "Invalid backoffBaseMs NaN: use 0 to 31622400000 ms.",
  );
  for (const maxAttempts of [Number.NaN, -1, 1.5, 1e9])
    expect(() => enqueueRequest("q", 1, { maxAttempts })).toThrow(
      `Invalid maxAttempts ${maxAttempts}: use a whole number from 0 to 1000000.`,
    );
  for (const url of ["", "nope", "ftp://corvo", "localhost:8080"])
    expect(() => connect({ url })).toThrow(`Invalid server URL "${url}"`);
  for (const url of ["ftp://ada:hunter2@corvo", "ftp://ada:hunter2/x@corvo", "ada:hunter2@x@corvo"])
    expect(() => connect({ url })).toThrow('Invalid server URL "corvo"');
  expect(() => enqueueRequest("q", 1, { delayMs: 1, scheduledAt: new Date() })).toThrow("cannot have both");
  expect(() => enqueueRequest("q", 1, { delayMs: Number.NaN })).toThrow("Invalid delayMs NaN: use 0 to 31622400000 ms");
  expect(() => enqueueRequest("q", 1, { expireAfterMs: -1 })).toThrow("Invalid expireAfterMs -1");
  expect(() => enqueueRequest("q", 1, { scheduledAt: new Date("x") })).toThrow("Invalid scheduledAt");
  expect(() => enqueueRequest("", 1, {})).toThrow("it has 0 bytes, and must have 1 to 255");
  expect(() => defineJob("ü".repeat(128))).toThrow("has 256");
  expect(() => jsonText(1n, "result")).toThrow("The result is a bigint");
  expect(jsonText(undefined, "result")).toBe("");
});

test("request ids are random, also where randomUUID is missing", () => {
  expect(newRequestId()).toMatch(/^corvo-sdk-[0-9a-f-]{36}$/);
  onTestFinished(() => void vi.unstubAllGlobals());
  vi.stubGlobal("crypto", { getRandomValues: crypto.getRandomValues.bind(crypto) });
  expect(newRequestId()).toMatch(/^corvo-sdk-[0-9a-f]{32}$/);
  expect(newRequestId()).not.toBe(newRequestId());
});

test("a definition computes its tags from the payload, and a call adds to them", async () => {
  const scan = defineJob<{ org: string }>("scan", { tags: (doc) => ({ customer: doc.org, source: "api" }) });
  const tagsOf = (tags?: Record<string, unknown>) =>
    JSON.parse(enqueueRequest(scan, { org: "acme" }, { tags }).tagsJson);
  expect(tagsOf()).toEqual({ customer: "acme", source: "api" });
  expect(tagsOf({ source: "mail", customer: undefined })).toEqual({ customer: "acme", source: "mail" });
  const callback = await callbackOf(followUp(scan, { org: "acme" }));
  expect(callback.callbackOptions?.tagsJson).toBe('{"customer":"acme","source":"api"}');

  const fixed = defineJob("fixed", { tags: { team: "x" } });
  expect(enqueueRequest(fixed, {}, { tags: { n: 1 } }).tagsJson).toBe('{"team":"x","n":1}');
  const late = defineJob("late", { tags: (async () => ({ customer: "acme" })) as never });
  expect(() => enqueueRequest(late, {}, {})).toThrow("no async function");
});
