// Reports the progress of a bulk task, which is a bulk action that runs in the background.

import type { MessageInitShape } from "@bufbuild/protobuf";
import type { Reads } from "@corvo/engine";
import { BulkState, type BulkTaskRecord, bulkStateNames } from "@corvo/engine";
import type { BulkTaskSchema } from "@corvo/gen/corvo/v1/bulk_pb.js";
import { type Clock, sleep } from "@corvo/protocol";
import { timestamp } from "../../util/messages.js";

const stepMs = 100;

export interface Progress {
  type: string;
  task: BulkTaskRecord;
}

/** Yields the progress of a background bulk action at most ten times a second, until the action has ended. */
export async function* progressOf(
  clock: Clock,
  reads: Reads,
  id: string,
  call: { readonly aborted: boolean },
): AsyncGenerator<Progress> {
  let reported = -1;
  for (;;) {
    const task = reads.bulkTask(id);
    if (task === undefined || call.aborted) return;
    if (task.state !== BulkState.running) {
      yield { type: `bulk.async.${bulkStateNames[task.state]}`, task };
      return;
    }
    if (reported === -1) yield { type: "bulk.async.started", task };
    else if (task.processed !== reported) yield { type: "bulk.async.progress", task };
    reported = task.processed;
    await sleep(clock, stepMs);
  }
}

export function taskMessage(task: BulkTaskRecord): MessageInitShape<typeof BulkTaskSchema> {
  const skipped: Record<string, bigint> = {};
  for (const [name, count] of [
    ["not_found", task.notFound],
    ["wrong_state", task.wrongState],
    ["refused", task.refused],
  ] as const)
    if (count > 0) skipped[name] = BigInt(count);
  return {
    id: task.id,
    status: bulkStateNames[task.state],
    action: task.action,
    total: BigInt(task.total),
    processed: BigInt(task.processed),
    affected: BigInt(task.affected),
    createdAt: timestamp(task.createdMs),
    updatedAt: timestamp(task.stepMs),
    finishedAt: task.endedMs === 0 ? undefined : timestamp(task.endedMs),
    skipped,
    moveToQueue: task.queue,
    priority: task.priority,
    force: task.force,
    principal: task.principal,
    note: task.note,
    spreadMs: BigInt(task.spreadMs),
  };
}
