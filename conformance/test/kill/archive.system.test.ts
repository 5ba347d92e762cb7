import { readdirSync } from "node:fs";
import { type IncomingMessage, request } from "node:http";
import { join } from "node:path";
import { expect, test } from "vitest";
import { temporaryDirectory } from "../../../server/test/harness.js";
import type { Rest } from "../../../server/test/rest.js";
import { scaled } from "../../../tools/scale.js";
import { add, killedAt, living, statesOf, verified } from "./aimed.js";

/**
 * The shortest possible retention: finished jobs are deleted after one second, with their segment, even if that is
 * still being written.
 */
const short = {
  "snapshot-threshold": "20",
  "snapshot-log-min": "64KiB",
  "log-segment-size": "64KiB",
  retention: "1s",
  "retention-interval": "1s",
};
const long = { ...short, retention: "168h" };

async function finish(rest: Rest, count: number): Promise<string[]> {
  const done: string[] = [];
  while (done.length < count) {
    const { jobs } = (
      await rest.post("fetch/batch", {
        queues: ["done"],
        worker_id: "w",
        count: Math.min(100, count - done.length),
        timeout: 30,
      })
    ).json;
    await rest.post("ack/batch", {
      acks: jobs.map(({ job_id, fence }: { job_id: string; fence: string }) => ({ job_id, fence })),
    });
    done.push(...jobs.map(({ job_id }: { job_id: string }) => job_id));
  }
  return done;
}

/** The server's retention messages from now on. Rejects when the server dies. */
function purges({ port }: Rest): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    request({ host: "127.0.0.1", port, path: "/api/v1/events?types=purged&from=now" }, resolve)
      .once("error", reject)
      .end();
  });
}

/** Resolves when retention has deleted all of them. Checks again after each deletion. */
async function gone(rest: Rest, ids: readonly string[]): Promise<void> {
  const told = await purges(rest);
  const next = told[Symbol.asyncIterator]();
  while ((await statesOf(rest, ids)).size > 0)
    if ((await next.next()).done) throw new Error("the events ended, and the server had not died");
  told.destroy();
}

test("retention that dies while it drops what is written just now: jobs that wait are there, finished ones are whole or gone", async () => {
  const dir = temporaryDirectory();
  const waiting = await living(dir, long, ({ rest }) => add(rest, "waits", 40));
  const finished: string[] = [];
  for (const place of ["archive-drop-before", "archive-drop-after"]) {
    for (const hit of scaled([1], [1, 2])) {
      // It continues to write to the archive and dies there again. A segment is deleted when its latest job is old
      // enough, so each round waits for that: a continuous writer would keep its segment until it is full.
      await killedAt(place, hit, dir, short, async ({ rest, server }) => {
        while (!server.gone) {
          await add(rest, "done", 120, { payload: "y".repeat(500) });
          const round = await finish(rest, 120);
          finished.push(...round);
          await gone(rest, round);
        }
      });
    }
  }
  await verified(dir);
  await living(dir, long, async ({ rest }) => {
    expect([...(await statesOf(rest, waiting)).values()]).toEqual(Array(waiting.length).fill("pending"));
    for (const state of (await statesOf(rest, finished)).values()) expect(state).toBe("completed");
    await add(rest, "done", 300);
    const third = await finish(rest, 300);
    const found = await statesOf(rest, third);
    expect([...found.values()]).toEqual(Array(300).fill("completed"));
    finished.push(...third);
    // The read view must agree about each job.
    const { json } = await rest.post("jobs/search", {
      queue: "waits",
      limit: 1000,
      min_index: Number((await rest.get("cluster/status")).json.applied_index),
    });
    expect(json.total).toBe(waiting.length);
  });
  // Without load, until everything is deleted, including the last segment.
  await living(dir, short, async ({ rest }) => {
    await gone(rest, finished);
    expect((await statesOf(rest, waiting)).size).toBe(waiting.length);
  });
  await verified(dir);
  expect(readdirSync(join(dir, "snapshots", "archive")).filter((name) => /^\d+/.test(name)).length).toBeLessThanOrEqual(
    1,
  );
});
