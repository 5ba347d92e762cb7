import { EnqueueBatchRequestSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { reasons } from "@corvo/protocol";
import { expect, test } from "vitest";
import { RpcError } from "../calls/handler.js";
import { BodyError, errorText, restError } from "./errors.js";

// Each line has an error's code and reason, the method's refused_with_400 and error_code, and the REST response.
const table: [code: string, reason: string, with400: boolean, errorCode: string, status: number, restCode: string][] = [
  ["invalid_argument", "REQUIRED", false, "VALIDATION_ERROR", 400, "VALIDATION_ERROR"],
  ["invalid_argument", "INVALID_VALUE", false, "QUEUE_ERROR", 400, "VALIDATION_ERROR"],
  ["invalid_argument", "TOO_LARGE", true, "ACK_ERROR", 400, "VALIDATION_ERROR"],
  ["invalid_argument", "INVALID_JSON", true, "ACK_ERROR", 400, "PARSE_ERROR"],
  ["invalid_argument", "INVALID_MESSAGE", false, "", 400, "PARSE_ERROR"],
  ["invalid_argument", "NOT_FOUND", true, "ACK_ERROR", 400, "ACK_ERROR"],
  ["invalid_argument", "WRONG_STATE", true, "FAIL_ERROR", 400, "FAIL_ERROR"],
  ["not_found", "NOT_FOUND", true, "RETRY_ERROR", 400, "RETRY_ERROR"],
  ["failed_precondition", "WRONG_STATE", true, "CANCEL_ERROR", 400, "CANCEL_ERROR"],
  ["failed_precondition", "WRONG_STATE", true, "HOLD_ERROR", 400, "HOLD_ERROR"],
  ["failed_precondition", "WRONG_STATE", false, "", 409, "WRONG_STATE"],
  ["not_found", "NOT_FOUND", false, "", 404, "NOT_FOUND"],
  ["not_found", "NOT_FOUND", false, "RELEASE_ERROR", 404, "NOT_FOUND"],
  ["failed_precondition", "WRONG_STATE", false, "RELEASE_ERROR", 409, "RELEASE_ERROR"],
  ["not_found", "NOT_FOUND", false, "DELETE_ERROR", 404, "NOT_FOUND"],
  ["failed_precondition", "STALE_FENCE", true, "ACK_ERROR", 409, "STALE_FENCE"],
  ["invalid_argument", "REQUEST_ID_REUSED", false, "VALIDATION_ERROR", 409, "REQUEST_ID_REUSED"],
  ["unavailable", "BEHIND", false, "", 409, "BEHIND"],
  ["invalid_argument", "PAYLOAD_TOO_LARGE", false, "VALIDATION_ERROR", 413, "PAYLOAD_TOO_LARGE"],
  ["resource_exhausted", "OVERLOADED", false, "VALIDATION_ERROR", 429, "OVERLOADED"],
  ["resource_exhausted", "MEMORY_FULL", false, "VALIDATION_ERROR", 429, "MEMORY_FULL"],
  ["resource_exhausted", "RATE_LIMITED", false, "", 429, "RATE_LIMITED"],
  ["resource_exhausted", "DISK_FULL", false, "VALIDATION_ERROR", 503, "DISK_FULL"],
  ["unavailable", "NOT_LEADER", false, "VALIDATION_ERROR", 503, "LEADER_UNAVAILABLE"],
  ["unavailable", "SHUTTING_DOWN", false, "VALIDATION_ERROR", 503, "SHUTTING_DOWN"],
  ["unknown", "OUTCOME_UNKNOWN", true, "ACK_ERROR", 504, "OUTCOME_UNKNOWN"],
  ["deadline_exceeded", "", true, "ACK_ERROR", 504, "OUTCOME_UNKNOWN"],
  ["unauthenticated", "", true, "ACK_ERROR", 401, "UNAUTHORIZED"],
  ["permission_denied", "", false, "", 403, "FORBIDDEN"],
  ["unimplemented", "UNSUPPORTED", true, "ACK_ERROR", 501, "UNSUPPORTED"],
  ["internal", "INTERNAL", true, "ACK_ERROR", 500, "INTERNAL_ERROR"],
  ["no such code", "NO_SUCH_REASON", true, "ACK_ERROR", 500, "INTERNAL_ERROR"],
];

const input = { desc: EnqueueBatchRequestSchema };

test.each(table)(
  "%s %s with refused_with_400 %s and %s is %i %s",
  (code, reason, refusedWith400, errorCode, status, restCode) => {
    expect(restError(new RpcError(code, reason, "why"), { input, errorCode, refusedWith400 })).toEqual({
      status,
      code: restCode,
      reason: expect.stringMatching(reason in reasons ? reason : /^[A-Z_]+$/),
      error: "why",
    });
  },
);

test("a refusal may bring its own status and code, a field and a time", () => {
  const error = new RpcError("invalid_argument", "INVALID_VALUE", "x", {
    restStatus: 418,
    restCode: "TEAPOT",
    field: "jobs[3].queue",
    retryAfterMs: 250,
  });
  expect(restError(error, { input, errorCode: "", refusedWith400: false })).toEqual({
    status: 418,
    code: "TEAPOT",
    reason: "INVALID_VALUE",
    error: "x",
    field: "jobs[3].queue",
    retryAfterMs: 250,
  });
});

test("fields are called as in a REST request, also in the sentence", () => {
  const error = new RpcError("invalid_argument", "INVALID_JSON", "invalid payload_json: no", {
    field: "jobs[3].payload_json",
  });
  expect(restError(error, { input, errorCode: "", refusedWith400: false })).toMatchObject({
    error: "invalid payload: no",
    field: "jobs[3].payload",
  });
});

test("what is no refusal stays inside", () => {
  const e = restError(new TypeError("secret is not a function"), {
    input,
    errorCode: "ACK_ERROR",
    refusedWith400: true,
  });
  expect(e).toEqual({ status: 500, code: "INTERNAL_ERROR", reason: "INTERNAL", error: "internal error" });
});

test("the text has error and code first and escapes like all of REST", () => {
  const e = restError(new BodyError("<script>&", "at byte 7", { field: "queue" }), {
    input,
    errorCode: "",
    refusedWith400: false,
  });
  expect(errorText(e)).toBe(
    '{"error":"\\u003cscript\\u003e\\u0026","code":"PARSE_ERROR","reason":"INVALID_MESSAGE","field":"queue","detail":"at byte 7"}\n',
  );
  expect(errorText({ status: 429, code: "OVERLOADED", reason: "QUEUE_FULL", error: "wait", retryAfterMs: 12.5 })).toBe(
    '{"error":"wait","code":"OVERLOADED","reason":"QUEUE_FULL","retry_after_ms":13}\n',
  );
});
