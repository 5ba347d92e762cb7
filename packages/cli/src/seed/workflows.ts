// The sample workflows of `corvo dev --seed`, which wait for signals, answers, sleeps and child jobs.

import type { Seeder } from "./seeder.js";

/** A workflow that has completed one function, and then waits for all the steps in `open`. */
interface Sample {
  done: { name: string; result: object };
  open: { name: string; kind: "wait" | "sleep" | "question" | "call"; wait?: object; child?: object }[];
}

const dayMs = 86_400_000;
const signal = (name: string, signal: string) =>
  ({ name, kind: "wait", wait: { signals: [signal], timeout_ms: 7 * dayMs } }) as const;

/** Returns each queue's workflow with the number `n`. */
const samples: Readonly<Record<string, (n: number) => Sample>> = {
  "orders.return": (n) => {
    const question = { question: `Refund $${420 + n} for return ${n}?`, timeout_ms: 2 * dayMs };
    return {
      done: { name: "send-label", result: { label: `RET-${n}` } },
      open: [
        n % 110 === 0
          ? { name: "approve-refund", kind: "question", wait: question }
          : signal("parcel-received", "received"),
      ],
    };
  },
  "trials.onboard": (n) => ({
    done: { name: "send-welcome", result: { to: `user${n}@example.com` } },
    open: [
      n % 4 === 1
        ? signal("confirm-email", "confirmed")
        : { name: `reminder-${1 + (n % 3)}`, kind: "sleep", wait: { timeout_ms: dayMs } },
    ],
  }),
  "videos.publish": (n) => ({
    done: { name: "transcribe", result: { words: 1800 + n } },
    open: ["de", "fr", "es"].map((language, i) => ({
      name: `translate/${i}`,
      kind: "call",
      child: { queue: "videos.translate", payload: { video: n, language } },
    })),
  }),
  "videos.translate": (n) => ({
    done: { name: "draft", result: { lines: 240 } },
    open: [signal(`proofread-user${40 + (n % 9)}`, "proofread")],
  }),
};

export const workflowQueues = Object.keys(samples);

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
  if (jobs.length === 0) return 0;
  const runs = jobs.map(({ job_id, fence, queue, payload }, i) => ({
    lease: { job_id, fence },
    ...samples[queue]((payload as { n?: number }).n ?? minute + i),
  }));
  const { results = [] } = await seeder.call("writeSteps", {
    updates: runs.map(({ lease, done }) => ({ ...lease, start: [{ name: done.name, kind: "run" as const }] })),
  });
  await seeder.call("writeSteps", {
    updates: runs.map(({ lease, done, open }, i) => ({
      ...lease,
      cursor: results[i].cursor,
      finish: [{ ...done, run: 1 }],
      start: open,
      suspend: { count: open.length },
    })),
  });
  return runs.flatMap(({ open }) => open).filter(({ child }) => child).length;
}
