// Rejects a pattern or a list where a setting takes the name of one queue. A queue can be configured before its first job,
// so such a request would otherwise succeed, and apply to nothing. A queue whose name really contains `*` or a comma can be
// configured once it exists. The tag of a budget is checked for the same reason.

import type { DescMethod, DescService, Message } from "@bufbuild/protobuf";
import type { Reads } from "@corvo/engine";
import { BudgetService, type SetBudgetRequest } from "@corvo/gen/corvo/v1/budget_pb.js";
import { LimitService, type PutLimitRequest } from "@corvo/gen/corvo/v1/limit_pb.js";
import { QueueService } from "@corvo/gen/corvo/v1/queue_pb.js";
import { SchedulingService } from "@corvo/gen/corvo/v1/scheduling_pb.js";
import { StorageService } from "@corvo/gen/corvo/v1/storage_pb.js";
import { quoted } from "@corvo/protocol";
import { rejected } from "@corvo/transport";

/** The settings of these services belong to the queue in the request's `name`. */
const queueServices = new Set<DescService>([QueueService, SchedulingService, StorageService]);

export function assertNamesNoPattern(reads: Reads, method: DescMethod, request: Message): void {
  const checkIsNoList = (field: string, name: string): void => {
    if (!name.includes(",") || reads.hasQueue(name)) return;
    const message = `There is no queue named ${quoted(name)}, and a comma does not separate names here. List each queue separately.`;
    throw rejected("NOT_FOUND", message, { field });
  };
  const check = (field: string, name: string, remedy: string): void => {
    checkIsNoList(field, name);
    if (!name.includes("*") || reads.hasQueue(name)) return;
    const message = `There is no queue named ${quoted(name)}, and * is not a wildcard here. ${remedy}`;
    throw rejected("NOT_FOUND", message, { field });
  };
  if (method === BudgetService.method.setBudget) {
    const { scope, target } = request as SetBudgetRequest;
    if (scope === "queue") check("target", target, "Set a budget for each queue, or for a tag that their jobs share.");
    if (scope === "tag") assertIsTag(target);
  } else if (method === LimitService.method.putLimit) {
    for (const [i, name] of (request as PutLimitRequest).queues.entries()) checkIsNoList(`queues[${i}]`, name);
  } else if (queueServices.has(method.parent)) {
    const remedy = "Name one queue. Only limits, and pausing, clearing or deleting queues, have a pattern option.";
    check("name", (request as Message & { name: string }).name, remedy);
  }
}

function assertIsTag(target: string): void {
  const invalid = (fault: string) =>
    rejected("INVALID_BUDGET", `Invalid tag ${quoted(target)}: ${fault}`, { field: "target" });
  if (target.includes("*")) throw invalid("* is not a wildcard here. Set a budget for each value of the tag.");
  if (!/[:=]/.test(target)) throw invalid("write it as key:value, such as tenant:acme.");
}
