// Validates a bulk request and selects its jobs, which are given as IDs, as the token of a preview, or as a search
// filter.

import { anyState, jobStateNames } from "@corvo/engine";
import type { BulkRequest } from "@corvo/gen/corvo/v1/bulk_pb.js";
import type { SearchFilter } from "@corvo/gen/corvo/v1/search_pb.js";
import { bulkActions, quoted } from "@corvo/protocol";
import { type Call, type RpcError, rejected } from "@corvo/transport";
import { jqCondition } from "@corvo/view";
import { principalOf } from "../../auth/principal.js";
import { readsOf } from "../../rpc/context.js";
import { warnOfEncoded } from "../../rpc/find-job.js";
import {
  checkQueueIsNoPattern,
  filterOf,
  fresh,
  queryView,
  refusal,
  type SearchDeps,
  within,
} from "../search/queries.js";
import { type Chosen, chosenByIds } from "./by-ids.js";
import { describeFilter } from "./describe.js";
import { expectedStates, skipsChangedJobs } from "./expected-states.js";
import type { Previews } from "./previews.js";
import type { BulkRunner } from "./runner.js";

/** The maximum number of jobs in one bulk action. */
const bulkJobsMax = 2_000_000;
/**
 * The time limit, in milliseconds, for finding the jobs that match a filter. If the search index has to scan the jobs
 * in several parts, each part gets this much time.
 */
const selectMsMax = 30_000;

export interface BulkContext extends SearchDeps {
  previews: Previews;
  runner: Pick<BulkRunner, "wake">;
}

/** Returns a key that describes which jobs the caller may see. Callers with the same access get the same key. */
export function whoSeesThis(call: Call): string {
  const who = principalOf(call);
  return who === undefined || who.seesAll ? "" : JSON.stringify([who.namespace, who.identity.queueScope]);
}

/** Selects the jobs of a bulk action. If it must skip jobs that change, the result has their `states` and `since`. */
export async function choose(deps: BulkContext, call: Call, request: BulkRequest): Promise<Chosen> {
  const { lastFence: fence, appliedIndex } = deps.replica.engine;
  checkConditionsOfIds(request);
  if (request.jobIds.length > bulkJobsMax)
    throw rejected("TOO_LARGE", `job_ids has more than ${bulkJobsMax} jobs. Split the IDs into several requests.`, {
      field: "job_ids",
    });
  if (request.jobIds.length > 0) {
    // A forced deletion counts a job that is gone as its own work, so it must not select one that was gone before.
    const mustExist = request.action === "delete" && request.force;
    const [reads, { archive }] = [readsOf(deps, call), deps.replica];
    const chosen = await chosenByIds(call, reads, archive, request.jobIds, mustExist);
    const states = await expectedStates(call, reads, archive, request, chosen);
    return { ...chosen, ...(states && { states, since: { fence, index: appliedIndex } }) };
  }
  if (request.token !== "") {
    const selection = deps.previews.find(request.token, whoSeesThis(call), deps.clock.nowMs());
    if (selection === undefined) throw scopeChanged("The preview has expired. Create a new preview.");
    if (selection.action !== request.action) {
      const message = `This token is from a preview of "${selection.action}". Preview "${request.action}" instead.`;
      throw rejected("INVALID_VALUE", message, { field: "token" });
    }
    const { seqs, created: times, states, lastFence, index, filter, eligible, skipsChanged } = selection;
    return {
      seqs,
      times,
      unknown: 0,
      filter,
      eligible,
      queues: selection.groups.map(([queue]) => queue),
      ...asSelected(deps, states, { fence: lastFence, index }, request.unchanged || skipsChanged),
    };
  }
  if (request.filter === undefined) return { seqs: [], times: [], unknown: 0 };
  // Protobuf drops an empty condition, which widens the filter. Only REST, whose JSON is checked, can do without a count.
  if (request.expectedCount === undefined && call.protocol !== "rest")
    throw required(
      'A bulk action with a filter needs "expected_count", so that a missing condition cannot select too many jobs. Set it, or preview the action and pass the preview instead of the filter.',
      "expected_count",
    );
  const selection = await select(deps, call, request.action, request.filter);
  return {
    seqs: selection.seqs,
    times: selection.created,
    unknown: 0,
    filter: selection.filter,
    queues: selection.groups.map(([queue]) => queue),
    damagedJobIds: selection.damagedJobIds,
    ...asSelected(deps, selection.states, { fence, index: selection.index }, selection.skipsChanged),
  };
}

/** Returns the conditions for the jobs that a filter has found. A moved job is skipped even if other changes are not. */
function asSelected(deps: BulkContext, states: Uint8Array, since: Chosen["since"], skipsChanged = false) {
  if (skipsChanged) return { states, since };
  return deps.replica.engine.level >= 2 ? { states: new Uint8Array(states.length).fill(anyState), since } : {};
}

/** Rejects a condition that would silently apply to no job. */
function checkConditionsOfIds({ jobIds, ifState, seen, filter, token }: BulkRequest): void {
  if (ifState.length > 0 && jobIds.length === 0 && (filter !== undefined || token !== ""))
    throw required('The field "if_state" needs "job_ids". Name the states in the filter instead.', "job_ids");
  checkStateNames(ifState, "if_state");
  const ids = new Set(seen.length > 0 ? jobIds : []);
  const stray = seen.find(({ id }) => !ids.has(id));
  if (stray !== undefined)
    throw required(`The job ${quoted(stray.id)} in "seen" must also be listed in "job_ids".`, "job_ids");
}

export async function select(deps: BulkContext, call: Call, action: string, given: SearchFilter, minIndex = 0) {
  checkStates(action, given.state);
  // A search treats an unknown priority as `normal`. A bulk action rejects it, because a typo would change the wrong
  // jobs.
  if (!/^(critical|high|normal|low|[2-9])?$/.test(given.priority))
    throw rejected(
      "INVALID_VALUE",
      `Invalid priority "${given.priority.slice(0, 64)}" in the filter: use critical, high, normal, low, or a number from 2 to 9.`,
      {
        field: "filter.priority",
        restCode: "VALIDATION_ERROR",
      },
    );
  const filter = filterOf(call, given);
  const conditions = Object.values(filter).filter(
    (value) => value !== undefined && value !== "" && value !== false && !(Array.isArray(value) && value.length === 0),
  );
  // Reject a filter without conditions. Empty and false values were left out of `conditions` above, but an empty
  // `limitKey` is a real condition.
  if (conditions.length === 0 && filter.limitKey === undefined)
    throw required("A bulk filter needs at least one condition, such as a queue or a state.", "filter");
  const view = await fresh(deps, call, minIndex);
  checkQueueIsNoPattern(deps, call, filter, "filter.queue");
  const selection = await queryView(deps, call, (by) =>
    view.select({ ...filter, ...within(deps, call) }, bulkJobsMax, selectMsMax, by),
  );
  if (selection.cut)
    throw rejected("TOO_LARGE", `The filter matches more than ${bulkJobsMax} jobs. Add conditions to narrow it down.`, {
      field: "filter",
    });
  warnOfEncoded(call, selection);
  return { ...selection, filter: describeFilter(given), skipsChanged: skipsChangedJobs(action, given.state) };
}

function checkStates(action: string, states: readonly string[]): void {
  if (action === "retry" && states.length === 0)
    throw required(
      'A retry by filter must name the states, such as "dead", because it would otherwise run completed jobs again.',
      "filter.state",
    );
  checkStateNames(states, "filter.state");
}

function checkStateNames(states: readonly string[], field: string): void {
  const known: string[] = jobStateNames.slice(1);
  const unknown = states.find((state) => !known.includes(state));
  if (unknown === undefined) return;
  const message = `Invalid state ${quoted(unknown)} in ${field === "if_state" ? field : "the filter"}: use one of ${known.join(", ")}.`;
  throw rejected("INVALID_VALUE", message, { field, restCode: "VALIDATION_ERROR" });
}

export function checkAction(action: string, queue: string, priority: string): void {
  if (!Object.hasOwn(bulkActions, action)) throw unknownAction(action);
  if (action === "move" && queue === "")
    throw required("move_to_queue is required for move action", "move_to_queue", "BULK_ERROR");
  if (action === "change_priority" && priority === "")
    throw required("priority is required for change_priority action", "priority", "BULK_ERROR");
}

/**
 * Throws if a filter's `payload_jq` expression is invalid. The expression is checked even if the request lists job IDs,
 * in which case the filter is not used.
 */
export function checkCondition(payloadJq: string): void {
  try {
    if (payloadJq !== "") jqCondition(payloadJq);
  } catch (cause) {
    throw refusal(cause);
  }
}

function required(message: string, field: string, restCode = "VALIDATION_ERROR"): RpcError {
  return rejected("REQUIRED", message, { field, restCode });
}

export function unknownAction(action: string): RpcError {
  return rejected("INVALID_VALUE", `unknown bulk action: "${action}"`, {
    field: "action",
    restCode: "BULK_ERROR",
  });
}

export function scopeChanged(message: string): RpcError {
  return rejected("SCOPE_CHANGED", message);
}
