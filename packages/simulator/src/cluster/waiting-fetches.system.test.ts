// Workers wait for jobs on a cluster with faults, and retry their fetches at random moments. A worker listens only to
// the last copy of a fetch, so a job is lost to it unless that copy gets the response of the first one.

import { readFileSync } from "node:fs";
import { coreUrl } from "@corvo/raft";
import { expect, test } from "vitest";
import { forEachSeed } from "../../../../tools/seeded.js";
import type { Command, Outcome } from "../model/command.js";
import { Cluster } from "./cluster.js";
import { Nemesis } from "./nemesis.js";

async function run(seed: number, core: WebAssembly.Module): Promise<void> {
  const cluster = new Cluster({ seed, core, founders: 3, syncMsMax: [4, 40][seed % 2] });
  const { world } = cluster;
  await cluster.form(3);
  const enqueued: string[] = [];
  const received: string[] = [];
  let leasedWhenStored = 0;
  let hasFaults = true;
  let newestTerm = 0;

  /** Sends a command until it is accepted. A deposed leader is avoided, because it cannot know about earlier copies. */
  async function call(command: Command, waitMs = 0): Promise<Outcome> {
    for (; ; await world.sleep(20)) {
      const process = cluster.machines.find(
        (one) => one.serves && one.process!.opened.raft.term >= newestTerm,
      )?.process;
      if (process === undefined) continue;
      newestTerm = process.opened.raft.term;
      if (waitMs > 0 && world.rng.oneIn(2)) {
        void process.node.call(command, waitMs);
        await Promise.race([world.sleep(world.rng.pick([1, 5, 30])), process.over]);
      }
      const outcome = await Promise.race([process.node.call(command, waitMs), process.over]);
      if (!outcome || outcome.kind === "refused") continue;
      const { engine } = process.opened.replica;
      if (outcome.kind === "enqueued" && engine.appliedIndex === outcome.logIndex && engine.queues()[0].pending === 0)
        leasedWhenStored++;
      return outcome;
    }
  }

  async function produce(): Promise<void> {
    for (; hasFaults || enqueued.length < 100; await world.sleep(world.rng.pick([5, 50]))) {
      const id = `job ${enqueued.length}`;
      const outcome = await call({ verb: "enqueue", job: { queue: "q", payload: "{}" }, requestId: { id, hash: id } });
      if (outcome.kind === "enqueued") enqueued.push(outcome.jobId);
    }
  }

  async function work(workerId: string): Promise<void> {
    // No lease expires during the run, so a job whose response was lost is never received.
    const from = { queues: ["q"], workerId, hostname: "host", leaseDuration: 3600, count: 2 };
    for (let i = 0; ; i++) {
      const id = `${workerId} ${i}`;
      const outcome = await call(
        { verb: "fetchBatch", ...from, requestId: { id, hash: id } },
        world.rng.pick([10, 30, 100]),
      );
      if (outcome.kind === "fetchedBatch") received.push(...outcome.jobs.map(({ jobId }) => jobId));
    }
  }

  for (const name of ["a", "b", "c"]) void work(name);
  let isProduced = false;
  void produce().then(() => (isProduced = true));
  void new Nemesis(cluster).run(5).then(() => (hasFaults = false));
  expect(await world.run(() => isProduced, 240_000)).toBe(true);
  await world.run(() => received.length >= enqueued.length, 30_000);
  expect(received.toSorted()).toEqual(enqueued.toSorted());
  expect(leasedWhenStored).toBeGreaterThan(enqueued.length / 2);
}

test("most jobs are leased in the entry that stores them, and each reaches exactly one worker", async () => {
  const core = await WebAssembly.compile(readFileSync(coreUrl));
  await forEachSeed([1, 2, 744421], 1, (seed) => run(seed, core));
});
