// The sample workflows of `corvo dev --seed`, which wait for signals, answers, sleeps and child jobs.

import type { Seeder } from "./seeder.js";

interface Write {
  name: string;
  run?: object;
  wait?: object;
  call?: object;
}

const dayMs = 86_400_000;
const done = (name: string, result: object): Write => ({ name, run: { result, duration_ms: 3 } });
const signal = (name: string, signal: string): Write => ({ name, wait: { signals: [signal], timeout_ms: 7 * dayMs } });

/** Returns the steps of each queue's job with the number `n`. The job then waits for all of them that are open. */
const stepsByQueue: Readonly<Record<string, (n: number) => Write[]>> = {
  "orders.return": (n) => [
    done("send-label", { label: `RET-${n}` }),
    n % 110 === 0
      ? { name: "approve-refund", wait: { question: `Refund $${420 + n} for return ${n}?`, timeout_ms: 2 * dayMs } }
      : signal("parcel-received", "received"),
  ],
  "trials.onboard": (n) => [
    done("send-welcome", { to: `user${n}@example.com` }),
    n % 4 === 1
      ? signal("confirm-email", "confirmed")
      : { name: `reminder-${1 + (n % 3)}`, wait: { timeout_ms: dayMs } },
  ],
  "videos.publish": (n) => [
    done("transcribe", { words: 1800 + n }),
    ...["de", "fr", "es"].map((language, i) => ({
      name: `translate/${i}`,
      call: { job: { queue: "videos.translate", payload: { video: n, language } } },
    })),
  ],
  "videos.translate": (n) => [done("draft", { lines: 240 }), signal(`proofread-user${40 + (n % 9)}`, "proofread")],
};

export const workflowQueues = Object.keys(stepsByQueue);

/** Starts the workflows of one minute of the sample history, and returns the number of jobs. */
export async function startWorkflows(seeder: Seeder, minute: number): Promise<number> {
  const counts = {
    "orders.return": minute % 11 === 0 ? 2 : 1 + Math.floor(minute / 25),
    "trials.onboard": minute < 12 ? 0 : 2 + (minute % 4),
    "videos.publish": minute > 30 && minute % 4 === 0 ? 1 : 0,
  };
  const jobs = Object.entries(counts).flatMap(([queue, count]) =>
    Array.from({ length: count }, (_, i) => ({ queue, payload: { n: minute * 10 + i } })),
  );
  await seeder.call("enqueueBatch", { jobs });
  const children = await runUntilWaiting(seeder, minute, jobs.length);
  if (children > 0) await runUntilWaiting(seeder, minute, children);
  return jobs.length + children;
}

/** Runs pending workflows until they suspend, and returns how many children they have started. */
async function runUntilWaiting(seeder: Seeder, minute: number, count: number): Promise<number> {
  const worker = { worker_id: "general-1", hostname: "general-1.example" };
  const { jobs = [] } = await seeder.call("fetchBatch", { queues: workflowQueues, ...worker, timeout: 60, count });
  const updates = jobs.map(({ job_id, fence, queue, payload }, i) => {
    const steps = stepsByQueue[queue]((payload as { n?: number }).n ?? minute + i);
    const open = steps.filter(({ run }) => run === undefined).map(({ name }) => name);
    return { job_id, fence, steps, suspend: { steps: open, count: open.length } };
  });
  if (updates.length > 0) await seeder.call("writeSteps", { updates });
  return updates.flatMap(({ steps }) => steps).filter(({ call }) => call).length;
}
