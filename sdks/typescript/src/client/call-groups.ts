// The administrative calls that need more than the generated code in calls.gen.ts provides. Each class extends the
// generated class of its group. Searches and schedules have files of their own.

import { create } from "@bufbuild/protobuf";
import { BatchService } from "@corvo/gen/corvo/v1/batch_pb.js";
import { BudgetSchema, BudgetService } from "@corvo/gen/corvo/v1/budget_pb.js";
import { type CallOptions, type ChangeOptions, changeOptionNames } from "../core/calls.js";
import { checkOptions } from "../core/option-names.js";
import { AccessBase, BatchesBase, BudgetsBase } from "../gen/calls.gen.js";
import { checkedNumber, checkedQueue } from "../gen/conversions.js";
import { decodeBudgetInfo } from "../gen/converters.gen.js";
import type { BudgetInfo, Identity, OnExceed } from "../gen/types.gen.js";
import type { FollowUp } from "../jobs/job.js";
import { callbackOf } from "../jobs/requests.js";

/** Your identity, with a shortcut for checking your permissions. */
export interface CallerIdentity extends Identity {
  /** Returns whether you may call this method of the API, for example `JobService/CancelJob`. */
  may(method: string): boolean;
}

/** Manages API keys, roles and namespaces, and reads the audit log. Use it as `client.access`. */
export class Access extends AccessBase {
  /** Returns your identity and tells you which methods you may call. */
  override async whoAmI(options?: CallOptions): Promise<CallerIdentity> {
    const identity = await super.whoAmI(options);
    const may = (name: string) =>
      identity.capabilities.some((one) => one.allowed && one.method === `/corvo.v1.${name}`);
    return { ...identity, may };
  }
}

/** Creates batches, and reads batches, chains, dependencies and child jobs. Use it as `client.batches`. */
export class Batches extends BatchesBase {
  /**
   * Creates an open batch and returns its ID. Enqueue jobs with that ID as `batchId`, and then call `seal`. When the
   * batch is sealed and all its jobs have finished, the server enqueues `callback`. If you already know all the jobs,
   * `client.enqueueBatch` does this in one call.
   */
  async create(callback?: FollowUp, options: ChangeOptions = {}): Promise<string> {
    checkOptions("batches.create", options, changeOptionNames);
    const request = await callbackOf(callback);
    await this.caller.coder?.encodeCallback(request, options.requestId);
    const { batchId } = await this.caller.change(options, (call, requestId) =>
      this.caller.stub(BatchService).createBatch({ ...request, requestId }, call),
    );
    return batchId;
  }
}

/**
 * Which jobs a budget covers: those in a queue, those with a tag (`key:value`), or all of them. You can also pass a
 * budget that `budgets.list` returned, which also says whose budget it is.
 */
export type BudgetScope =
  { queue: string } | { tag: string } | "global" | Pick<BudgetInfo, "scope" | "target" | "namespace">;

/** The options for setting or deleting a budget. */
export interface BudgetOptions extends ChangeOptions {
  /** Selects the global or tag budget that all namespaces share. Only the server's admin can do this. */
  allNamespaces?: boolean;
}

const budgetOptionNames = { ...changeOptionNames, allNamespaces: true } as const;

/** The limits of a budget. Set `dailyUsd`, `perJobUsd` or both. */
export interface BudgetLimits extends BudgetOptions {
  /** The limit in US dollars per UTC day. */
  dailyUsd?: number;
  /** The limit in US dollars per job. */
  perJobUsd?: number;
  /** Removes the limit per day. */
  removeDailyUsd?: boolean;
  /** Removes the limit per job. */
  removePerJobUsd?: boolean;
  /** Whether exceeding the budget holds jobs (the default), rejects requests, or only emits an event. */
  onExceed?: OnExceed;
}

/** Manages spending limits, and reports token usage and cost. Use it as `client.budgets`. */
export class Budgets extends BudgetsBase {
  /**
   * Creates or updates the budget of a scope. An update keeps the settings that you omit. If you raise a limit, the jobs
   * that it was holding can run again.
   */
  async set(scope: BudgetScope, limits: BudgetLimits): Promise<BudgetInfo> {
    checkOptions("budgets.set", limits, {
      ...budgetOptionNames,
      dailyUsd: true,
      perJobUsd: true,
      removeDailyUsd: true,
      removePerJobUsd: true,
      onExceed: true,
    });
    const { dailyUsd, perJobUsd, removeDailyUsd, removePerJobUsd, onExceed } = limits;
    for (const [name, usd] of Object.entries({ dailyUsd, perJobUsd })) if (usd !== undefined) checkedNumber(name, usd);
    const request = {
      allNamespaces: limits.allNamespaces,
      ...scopeFields(scope),
      dailyUsd,
      perJobUsd,
      removeDailyUsd,
      removePerJobUsd,
      onExceed,
    };
    const { budget } = await this.caller.change(limits, (call, requestId) =>
      this.caller.stub(BudgetService).setBudget({ ...request, requestId }, call),
    );
    return decodeBudgetInfo(budget ?? create(BudgetSchema));
  }

  /** Deletes a budget and releases the jobs that it was holding. It succeeds even if the budget does not exist. */
  async delete(scope: BudgetScope, options: BudgetOptions = {}): Promise<void> {
    checkOptions("budgets.delete", options, budgetOptionNames);
    const request = { allNamespaces: options.allNamespaces, ...scopeFields(scope) };
    await this.caller.change(options, (call, requestId) =>
      this.caller.stub(BudgetService).deleteBudget({ ...request, requestId }, call),
    );
  }
}

function scopeFields(scope: BudgetScope): {
  scope: string;
  target: string;
  namespace?: string;
  allNamespaces?: boolean;
} {
  if (scope === "global") return { scope, target: "*" };
  if ("target" in scope) {
    // Only a budget that the server has returned can be recognized as shared by its missing namespace.
    const owner = "id" in scope && !scope.namespace ? { allNamespaces: true } : { namespace: scope.namespace };
    return { scope: scope.scope, target: scope.target, ...owner };
  }
  checkOptions("a budget's scope", scope, { queue: true, tag: true });
  return "queue" in scope ? { scope: "queue", target: checkedQueue(scope.queue) } : { scope: "tag", target: scope.tag };
}
