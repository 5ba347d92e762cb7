// Plays a worker by hand, so that a test can leave a workflow in any state.
import { expect } from "vitest";
import type { TestServer } from "../../../server/test/harness.js";

/** Fetches the next job of a queue, and returns functions that act as its worker. */
export async function takeJob(server: TestServer, queue: string) {
  const [{ job_id, fence }] = (
    await server.rest.post("fetch/batch", { queues: [queue], count: 1, worker_id: "w", timeout: 600 })
  ).json.jobs;
  let cursor: string | undefined;
  let offset = 0;
  const send = async (path: string, list: string, item: object) => {
    const { json } = await server.rest.post(path, { [list]: [{ job_id, fence, ...item }] });
    expect(json.error ?? json.results[0].error).toBeUndefined();
    return json.results[0];
  };
  const update = async (parts: object): Promise<void> => {
    ({ cursor } = await send("steps", "updates", { cursor, ...parts }));
  };
  return {
    id: job_id as string,
    update,
    /** Starts a function with these options, and completes it. */
    async run(name: string, options: object = {}) {
      await update({ start: [{ name, kind: "run", ...options }] });
      await update({ finish: [{ name, run: 1 }] });
    },
    /** Starts these steps, and suspends the job with the cursor that results. */
    async suspend(...start: object[]) {
      await update({ start });
      await update({ suspend: {} });
    },
    async write(...entries: object[]) {
      await send("output", "chunks", { offset, entries });
      offset += entries.length;
    },
    ack: () => server.rpc.worker.ack({ jobId: job_id, fence: BigInt(fence) }),
    /** Fails without a decision, which parks a workflow and leaves a plain job dead. */
    fail: (error: string) => server.rpc.worker.fail({ jobId: job_id, error, final: true }),
  };
}
