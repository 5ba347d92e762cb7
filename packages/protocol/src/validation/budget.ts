import { DeleteBudgetRequestReader, SetBudgetRequestReader } from "@corvo/gen/corvo/v1/budget_fast.js";
import { DeleteBudgetRequestSchema, SetBudgetRequestSchema } from "@corvo/gen/corvo/v1/budget_pb.js";
import { limits } from "../limits.js";
import { namespacePattern } from "../namespace-name.js";
import type { Refusal } from "../refusal.js";
import { quoted } from "../refusal.js";
import { textOf } from "../utf8.js";
import { mustBeUtf8, textViolation } from "./fields.js";
import { admit, defaultOptions, type ValidRequest, type Violation, violation } from "./validate-request.js";

const set = new SetBudgetRequestReader();
const remove = new DeleteBudgetRequestReader();
const targetBytesMax = 512;
const usdMax = 1_000_000;

/** `corvo.v1.SetBudgetRequest`. */
export function validateSetBudget(bytes: Uint8Array): ValidRequest | Refusal {
  return admit(set, SetBudgetRequestSchema, bytes, defaultOptions, inspectBudget);
}

/** `corvo.v1.DeleteBudgetRequest`. Deleting an unknown budget is valid. */
export function validateDeleteBudget(bytes: Uint8Array): ValidRequest | Refusal {
  return admit(remove, DeleteBudgetRequestSchema, bytes, defaultOptions, (r) => {
    mustBeUtf8(r.buf, r.scopeStart, r.scopeEnd, "scope");
    mustBeUtf8(r.buf, r.targetStart, r.targetEnd, "target");
    return (
      namespaceViolation(r) ??
      textViolation(r.buf, r.requestIdStart, r.requestIdEnd, limits.requestIdBytesMax, "request_id")
    );
  });
}

function inspectBudget(r: SetBudgetRequestReader): Violation | undefined {
  const { buf } = r;
  mustBeUtf8(buf, r.scopeStart, r.scopeEnd, "scope");
  mustBeUtf8(buf, r.onExceedStart, r.onExceedEnd, "on_exceed");
  const scope = textOf(buf, r.scopeStart, r.scopeEnd);
  if (scope !== "queue" && scope !== "tag" && scope !== "global")
    return violation("INVALID_BUDGET", "scope", `invalid budget scope: ${quoted(scope)}`);
  if (r.targetEnd === r.targetStart && scope !== "global")
    return violation("INVALID_BUDGET", "target", `target is required for scope ${quoted(scope)}`);
  const onExceed = textOf(buf, r.onExceedStart, r.onExceedEnd);
  if (!["", "hold", "reject", "alert_only"].includes(onExceed))
    return violation("INVALID_BUDGET", "on_exceed", `invalid on_exceed: ${quoted(onExceed)}`);
  if (!r.hasDailyUsd && !r.hasPerJobUsd)
    return violation("INVALID_BUDGET", "daily_usd", "at least one limit is required (daily_usd or per_job_usd)");
  return (
    namespaceViolation(r) ??
    amountViolation(r.hasDailyUsd, r.dailyUsd, "daily_usd") ??
    amountViolation(r.hasPerJobUsd, r.perJobUsd, "per_job_usd") ??
    textViolation(buf, r.targetStart, r.targetEnd, targetBytesMax, "target") ??
    textViolation(buf, r.requestIdStart, r.requestIdEnd, limits.requestIdBytesMax, "request_id")
  );
}

function namespaceViolation({ buf, namespaceStart, namespaceEnd }: DeleteBudgetRequestReader | SetBudgetRequestReader) {
  mustBeUtf8(buf, namespaceStart, namespaceEnd, "namespace");
  const name = textOf(buf, namespaceStart, namespaceEnd);
  if (name === "" || namespacePattern.test(name)) return undefined;
  return violation("INVALID_VALUE", "namespace", `${quoted(name)} is not the name of a namespace`);
}

function amountViolation(given: boolean, usd: number, field: string): Violation | undefined {
  if (!given) return undefined;
  if (!(usd >= 0)) return violation("INVALID_BUDGET", field, `${field} must be >= 0`);
  return usd > usdMax ? violation("INVALID_BUDGET", field, `${field} too large: ${usd} (max ${usdMax})`) : undefined;
}
