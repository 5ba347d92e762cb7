import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeTask, TaskBatchTag, type TaskInit, TaskTag } from "@corvo/gen/workerpb/worker_fast.js";
import type { Claimed, Traits } from "../claimed.js";
import { setTaskId, taskIdFieldBytes } from "../ids.js";
import { attemptsOf, commandOf, tagsOf, turned } from "../task.js";
import { wholeSeconds } from "../times.js";
import { putItem } from "./items.js";

const common = new Writer();

/** Writes a TaskBatch. With one job, that is also a TaskAssignment. */
export function encodeTasks(w: Writer, { jobs, tenant }: { jobs: readonly Claimed[]; tenant: string }): void {
  let written: Traits | undefined;
  const form = { tag: TaskBatchTag.tasks, headBytes: taskIdFieldBytes, valueTag: TaskTag.payload, tail: common.buf };
  for (let i = 0; i < jobs.length; i++) {
    const { answer, idStart, payloadStart, payloadEnd, traits } = jobs[i];
    if (traits !== written) {
      encodeTask(common.reset(), commonFields(traits, tenant));
      form.tail = common.view();
      written = traits;
    }
    const head = putItem(w, form, answer, payloadStart, payloadEnd);
    setTaskId(w.buf, head, TaskTag.id, answer, idStart);
  }
}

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
