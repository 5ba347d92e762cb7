import { expect, test } from "vitest";
import { Model } from "../../packages/simulator/src/model/model.js";
import { cleanUpFromHere } from "../../server/test/clean-up.js";
import { serve } from "../../server/test/harness.js";
import { proving, requestedSeed } from "../../tools/scale.js";
import { forEachSeed } from "../../tools/seeded.js";
import { readLog, replayLog } from "./log.js";
import { nothingSeen, runOverTheWire } from "./over-the-wire.js";

const steps = 60;
const fixedSeeds = [
  1, 2,
  // It found that a forged job ID displaced the real one in a bulk action. The generator has changed since, so the
  // regression test is in server/test/bulk.system.test.ts.
  772_011,
  // A fetch gets a job just as its deadline passes, so the server releases the job by itself.
  653_688,
];
// Without the last flag, a frame that finds no job would pause on a clock that stands still.
const startServer = () => serve({ durable: "false", "snapshot-threshold": "1000000", "idle-fetch-sleep": "0s" });

/** Runs the random programs of the model check over RPC. */
test("a live server answers random programs as the model does", async () => {
  const seen = nothingSeen();
  await forEachSeed(fixedSeeds, 1, async (seed) => {
    const cleanUp = cleanUpFromHere();
    await runOverTheWire(await startServer(), seed, steps, seen);
    await cleanUp();
  });
  if (requestedSeed !== undefined) return;
  const { outcomes, ...totals } = seen;
  if (proving)
    console.log("programs over RPC:", JSON.stringify({ ...totals, ...Object.fromEntries([...outcomes].sort()) }));
  expect([...seen.skipped].filter((verb) => !["leadership", "tick"].includes(verb))).toEqual([]);
  expect(seen.compared).toBeGreaterThan(seen.calls / 3);
  for (const kind of ["enqueue enqueued", "fetch fetched", "lifecycle frame", "ack refused", "heartbeat extended"])
    expect(outcomes.get(kind), kind).toBeGreaterThan(0);
});

test("a server that counted attempts otherwise would be found out", async () => {
  const model = new Model();
  const run = model.run.bind(model);
  model.run = (command) => {
    const outcome = run(command);
    for (const job of model.state.jobs.values()) if (job.attempt === 1) job.attempt = 2;
    return outcome;
  };
  await expect(runOverTheWire(await startServer(), 1, steps, nothingSeen(), model)).rejects.toThrow(/attempt/);
});

// Random programs reach this case only in some runs, because it depends on their jobs' random retry delays.
test("the model follows the leader when it fails the dependents of a deleted job", async () => {
  const server = await startServer();
  const deleted = await server.rest.add("a");
  const dependent = await server.rest.add("b", { depends_on: [deleted] });
  await server.rest.delete(`jobs/${deleted}`);
  await server.advance(10_000);
  await expect.poll(async () => (await server.rest.get(`jobs/${dependent}`)).json.state).toBe("dead");
  await server.stop();
  expect(replayLog(await readLog(server.dir)).job(dependent)?.state).toBe("dead");
});
