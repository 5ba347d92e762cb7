// Lets a test act as the worker of a workflow over REST, without an SDK. The builders return the steps for `start`.
import type { Rest } from "./rest.js";

export interface Lease {
  job_id: string;
  fence: number;
}

export const run = (name: string, options = {}) => ({ name, kind: "run", ...options });
export const signal = (name: string) => ({ name, kind: "wait", wait: { signals: [name] } });
export const sleep = (name: string, timeout_ms = 3_600_000) => ({ name, kind: "sleep", wait: { timeout_ms } });
export const question = (name: string, text = "Go on?") => ({ name, kind: "question", wait: { question: text } });
export const call = (name: string, child: object, options = {}) => ({ name, kind: "call", child, ...options });

/** Adds a job and fetches it. */
export async function startJob(rest: Rest, queue: string, options = {}): Promise<Lease> {
  await rest.add(queue, options);
  const { job_id, fence } = await rest.take(queue, 600);
  return { job_id, fence };
}

/** Sends one update and returns its result. Throws if the server rejects it. */
export async function writeSteps(rest: Rest, { job_id, fence }: Lease, update: object) {
  const { json, text } = await rest.post("steps", { updates: [{ job_id, fence, ...update }] });
  if (json.results === undefined || json.results[0].error) throw new Error(`steps: ${text}`);
  return json.results[0];
}

/** Starts a function and reports its result. `options` can have an `undo`, or make it `irreversible`. */
export async function completeStep(rest: Rest, lease: Lease, name: string, result: unknown = 1, options = {}) {
  await writeSteps(rest, lease, { start: [run(name, options)] });
  return await writeSteps(rest, lease, { finish: [{ name, run: 1, result }] });
}

/** Starts these steps, and suspends the job until all of them have outcomes. */
export async function suspendAt(rest: Rest, lease: Lease, ...start: object[]) {
  const { cursor } = await writeSteps(rest, lease, {});
  return await writeSteps(rest, lease, { cursor, start, suspend: { count: start.length } });
}

/** Ends the handler with a decision, which rolls the workflow back. */
export const discard = (rest: Rest, { job_id, fence }: Lease, error: string) =>
  rest.post(`fail/${job_id}`, { fence, error, reason: "discarded" });

/** Lets a function run out of attempts, and ends the handler with that failure. */
export async function exhaustStep(rest: Rest, lease: Lease, name: string, error: string) {
  await writeSteps(rest, lease, { start: [run(name, { max_attempts: 1 })] });
  await writeSteps(rest, lease, { finish: [{ name, run: 1, error }] });
  return await rest.post(`fail/${lease.job_id}`, {
    fence: lease.fence,
    error,
    reason: "exhausted",
    failed_steps: [name],
  });
}
