// A workflow that an old worker has handed back goes to any other worker at once. The clock stands still in these tests.
import { expect, it } from "vitest";
import { serve } from "./harness.js";
import { Stream } from "./lifecycle-stream.js";
import { completeStep, startJob } from "./step-updates.js";

async function deploy(from: object) {
  const server = await serve();
  const { worker } = server.rpc;
  const fetch = async (workerId: string, waitMs = 60_000) => {
    const { jobs } = await new Stream(worker).ask({ ...from, fetchCount: 1, workerId, waitMs });
    return jobs[0];
  };
  const lease = await startJob(server.rest, "orders");
  await completeStep(server.rest, lease, "scan");
  await worker.release({ jobId: lease.job_id });
  const { jobId, fence } = await fetch("old");
  const handBack = () => worker.release({ jobId, fence, unknownHistory: true, reason: "HISTORY_CHANGED" });
  /** Starts a long poll that stays behind those before it. */
  const waiting: Promise<unknown>[] = [];
  const poll = async (workerId: string) => {
    const fetched = fetch(workerId);
    await server.whenFetchesWait(waiting.push(fetched.catch(() => undefined)));
    return { fetched };
  };
  return { server, jobId, fetch, handBack, poll };
}

const ways = [
  ["a list of queues", { queues: ["orders"] }],
  ["a pattern", { queueSet: { selectors: [{ pattern: "ord*" }] } }],
] as const;

it.each(ways)("a worker that waits behind the old one gets the job, with %s", async (_, from) => {
  const { jobId, handBack, poll } = await deploy(from);
  await poll("old");
  const { fetched } = await poll("new");
  await handBack();
  expect(await fetched).toMatchObject({ jobId, attempt: 1 });
});

it.each(ways)("a worker that comes after the old one has passed the job over gets it, with %s", async (_, from) => {
  const { server, jobId, fetch, handBack, poll } = await deploy(from);
  await handBack();
  await poll("old");
  expect((await server.rest.job(jobId)).state).toBe("scheduled");
  expect(await fetch("new")).toMatchObject({ jobId, attempt: 1 });
});
