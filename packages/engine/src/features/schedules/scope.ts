// What the job of a schedule may contain if an API key with a queue scope is to manage the schedule.

import type { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { type Refusal, refuse } from "@corvo/protocol";
import type { State } from "../../core/state.js";
import { textOf } from "../../core/tables/bytes.js";
import { type Tenant, writtenNameFor } from "../../core/tenant.js";
import { stepQueueField } from "../chains/admission.js";
import { stepQueues } from "../chains/tables.js";

/** Scheduled runs have no queue scope, so the job of a scoped key must not name anything that others may own. */
export function scopeRefusal(s: State, tenant: Tenant, r: EnqueueRequestReader): Refusal | undefined {
  if (tenant.inScope === undefined) return undefined;
  const uses = {
    batch_id: r.hasBatchId,
    chain_id: r.hasChain && r.hasChainId,
    idempotency_key: r.hasIdempotencyKey,
  };
  for (const [field, isUsed] of Object.entries(uses))
    if (isUsed)
      return refuse(
        "FORBIDDEN",
        `An API key with a queue scope cannot schedule a job with the field "${field}". Remove the field, or use a key without a queue scope.`,
        { field },
      );
  const steps = stepQueues(r.chainBytes).map(({ number, queue }) => ({
    field: stepQueueField(number),
    queue,
  }));
  for (const { field, queue } of [{ field: "queue", queue: r.queueBytes }, ...steps]) {
    const own = writtenNameFor(s, tenant, tenant.namespace, textOf(queue));
    if (!tenant.inScope(own)) return refuse("FORBIDDEN", `queue "${own}" is outside the key's queue scope`, { field });
  }
  return undefined;
}
