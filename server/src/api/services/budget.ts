// Lists budgets. The summaries of usage and billing are in `usage.ts`.

import type { MessageInitShape } from "@bufbuild/protobuf";
import type { Reads } from "@corvo/engine";
import { BudgetSchema, type BudgetService, type ListBudgetsResponseSchema } from "@corvo/gen/corvo/v1/budget_pb.js";
import { toMessage } from "@corvo/protocol";
import { rejected } from "@corvo/transport";
import { readsOf } from "../../rpc/context.js";
import type { RpcDeps } from "../../rpc/deps.js";
import type { Handlers } from "../../rpc/service.js";
import { callOf } from "../../util/call-context.js";
import { billingSummary, usageSummary } from "./usage.js";

export function budgetService(deps: RpcDeps): Handlers<typeof BudgetService> {
  return {
    listBudgets: (_request, context) => listBudgets(readsOf(deps, callOf(context)), deps.nowMs()),
    getUsageSummary: (request, context) => usageSummary(deps, callOf(context), request),
    getBillingSummary: (request, context) => billingSummary(deps, callOf(context), request),
  };
}

async function listBudgets(reads: Reads, nowMs: number): Promise<MessageInitShape<typeof ListBudgetsResponseSchema>> {
  const held = await countHeldJobs(reads);
  return { budgets: reads.budgets(nowMs).map((budget) => toMessage(BudgetSchema, budget)), held: BigInt(held) };
}

/**
 * While counting the jobs that are on hold, we check this many hold records at a time and then yield to other requests.
 * That many records take about a millisecond.
 */
const holdsPerTurn = 5_000;
const restartsMax = 20;

/**
 * Counts the caller's jobs that are on hold because a budget was exceeded. The scan pauses regularly to let other
 * requests run. If the list of held jobs changes during a pause and the scan loses its position, it starts over.
 */
async function countHeldJobs(reads: Reads): Promise<number> {
  if (reads.seesAll) return reads.heldForBudgets;
  for (let restarts = 0; restarts <= restartsMax; restarts++) {
    let held = 0;
    let serial = 0;
    for (;;) {
      const some = reads.budgetHoldsFrom(serial, holdsPerTurn);
      if (some === undefined) break;
      held += some.count;
      if (some.next === 0) return held;
      serial = some.next;
      await new Promise((resolve) => setImmediate(resolve));
    }
  }
  throw rejected(
    "UNAVAILABLE",
    "Cannot list the held jobs, because they kept changing during the request. Try again.",
    {
      retryAfterMs: 1000,
    },
  );
}
