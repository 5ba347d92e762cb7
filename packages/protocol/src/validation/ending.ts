import { type EnqueueRequestReader, JobEndingReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { limits } from "../limits.js";
import { textOf } from "../utf8.js";
import { jsonViolation, mustBeUtf8, tooLarge } from "./fields.js";
import { type ValidationOptions, type Violation, violation } from "./validate-request.js";

const ending = new JobEndingReader();
const states = ["completed", "dead", "cancelled"];

/** What is wrong with the outcome of a job that ended in another system. */
export function endingViolation(r: EnqueueRequestReader, { checkedJson }: ValidationOptions): Violation | undefined {
  if (!r.hasEnding) return undefined;
  const other = otherField(r);
  if (other !== undefined)
    return violation("INVALID_VALUE", "ending", `a job that has ended cannot have ${other}; leave out one of them`);
  const e = ending.read(r.buf, r.endingStart, r.endingEnd);
  mustBeUtf8(e.buf, e.errorStart, e.errorEnd, "ending.error");
  // The request is stored as it is logged.
  if (e.hasUnknown || e.errorEnd - e.errorStart > limits.errorBytesMax) r.hasUnknown = true;
  mustBeUtf8(e.buf, e.stateStart, e.stateEnd, "ending.state");
  const state = textOf(e.buf, e.stateStart, e.stateEnd).slice(0, 64);
  if (!states.includes(state))
    return violation("INVALID_VALUE", "ending.state", `ending.state must be ${states.join(", ")}, not "${state}"`);
  if (e.resultJsonEnd > e.resultJsonStart && state !== "completed")
    return violation("INVALID_VALUE", "ending.result_json", "only a completed job has a result");
  return (
    jsonViolation(
      e.buf,
      e.resultJsonStart,
      e.resultJsonEnd,
      limits.resultBytesMax,
      "ending.result_json",
      checkedJson,
    ) ?? tooLarge(e.attempts, limits.attemptsMax, "ending.attempts")
  );
}

/** What makes sense only for a job that will run. */
function otherField(r: EnqueueRequestReader): string | undefined {
  if (r.hasAgent) return "agent";
  if (r.hasChain) return "chain";
  if (r.dependsOnCount > 0) return "depends_on";
  if (r.batchIdEnd > r.batchIdStart) return "batch_id";
  if (r.uniqueKeyEnd > r.uniqueKeyStart) return "unique_key";
  if (r.hasScheduledAt) return "scheduled_at";
  return r.delayMs > 0 ? "delay_ms" : undefined;
}
