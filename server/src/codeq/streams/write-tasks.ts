import { beginMessage, endMessage, putRange, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeTask, TaskBatchTag, type TaskInit, TaskTag } from "@corvo/gen/workerpb/worker_fast.js";
import type { Claimed, Traits } from "../claimed.js";
import { putTaskId } from "../ids.js";
import { attemptsOf, commandOf, tagsOf, turned } from "../task.js";
import { wholeSeconds } from "../times.js";
import { putAll } from "../written.js";

const common = new Writer();

/** Writes a TaskBatch. With one job, that is also a TaskAssignment. */
export function encodeTasks(w: Writer, { jobs, tenant }: { jobs: readonly Claimed[]; tenant: string }): void {
  let written: Traits | undefined;
  let commonBytes = common.view();
  for (const { answer, idStart, payloadStart, payloadEnd, traits } of jobs) {
    if (traits !== written) {
      encodeTask(common.reset(), commonFields(traits, tenant));
      commonBytes = common.view();
      written = traits;
    }
    const at = beginMessage(w, TaskBatchTag.tasks, idBytes + payloadEnd - payloadStart + commonBytes.length);
    putTaskId(w, TaskTag.id, answer, idStart);
    putRange(w, TaskTag.payload, answer, payloadStart, payloadEnd);
    putAll(w, commonBytes);
    endMessage(w, at);
  }
}

/** The field with the ID, and the start of that with the payload. */
const idBytes = 40;

function commonFields(job: Traits, tenantId: string): TaskInit {
  const tags = tagsOf(job);
  const { attempts, maxAttempts } = attemptsOf(job, tags);
  return {
    command: commandOf(job, tags),
    priority: turned(job.priority),
    webhook: job.callbackUrl,
    maxAttempts,
    status: "IN_PROGRESS",
    workerId: job.workerId,
    leaseUntil: wholeSeconds(job.leaseExpiresMs),
    attempts,
    tenantId,
    createdAt: timestamp(job.createdMs),
    updatedAt: timestamp(job.startedMs),
  };
}

/** Without the BigInt of protobuf-es. */
function timestamp(ms: number): { seconds: number; nanos: number } {
  const seconds = Math.floor(ms / 1000);
  return { seconds, nanos: (ms - seconds * 1000) * 1_000_000 };
}
