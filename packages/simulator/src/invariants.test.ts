import { expect, test } from "vitest";
import { requestedSeed } from "../../../tools/scale.js";
import { forEachSeed } from "../../../tools/seeded.js";
import { Invariants } from "./invariants.js";
import type { Outcome } from "./model/command.js";
import { Model } from "./model/model.js";
import { randomProgram } from "./program.js";
import { ProgramRunner } from "./program-runner.js";

/** The model must keep the invariants, otherwise the comparison proves nothing. */
test("the reference model keeps the invariants of jobs, queues, workflows and budgets", async () => {
  const kinds = new Map<string, number>();
  // The last three seeds retry a moved job after its first queue was deleted and created again, enqueue a job with the
  // idempotency key of a schedule, and give a job a worker's defaults after its first attempt.
  const fixedSeeds = [...Array.from({ length: 40 }, (_, i) => i + 1), 587_109, 587_314, 954_777];
  await forEachSeed(fixedSeeds, 0.1, (seed) => {
    const player = new ProgramRunner(new Model());
    const invariants = new Invariants();
    const known = new Set<string>();
    for (const step of randomProgram(seed, 120)) {
      const entry = player.entry(step);
      const outcomes = player.run(entry);
      invariants.begin(entry.clockMs, player.pausedMs, entry.clockStepMs);
      // There are no events about schedules here. Their jobs show what they did, except deleted jobs that were added by
      // hand.
      const jobs = player.model.jobs().filter(({ scheduleId }) => scheduleId !== "");
      const byHand = outcomes.flatMap((one) => (one?.kind === "scheduleRun" && !one.duplicate ? [one.jobId] : []));
      const ids = new Set([...jobs.map(({ id }) => id), ...byHand].filter((id) => !known.has(id)));
      for (const id of ids) known.add(id);
      const added = [...ids].map((id) => ({ id, job: player.model.job(id) }));
      const cancelled = jobs.filter(({ state }) => state === "cancelled").map(({ id }) => id);
      invariants.bySchedules(added, cancelled);
      entry.commands.forEach((command, i) => {
        const outcome = outcomes[i]!;
        const kind = `${command.verb} ${outcome.kind}`;
        kinds.set(kind, (kinds.get(kind) ?? 0) + 1);
        try {
          invariants.observe(command, outcome);
        } catch (cause) {
          throw new Error(`entry ${entry.index}, ${JSON.stringify(command)}`, { cause });
        }
      });
    }
  });
  if (requestedSeed !== undefined) return;
  // Programs in which a verb never succeeds prove nothing about it.
  for (const verb of ["retry", "cancel", "hold", "approve", "reject", "delete", "move"])
    expect(kinds.get(`${verb} done`), verb).toBeGreaterThan(10);
  expect(kinds.get("ack acked")).toBeGreaterThan(50);
  expect(kinds.get("fail failed")).toBeGreaterThan(50);
});

test("a second job with an idempotency key is allowed only after the first one was deleted", () => {
  const invariants = new Invariants();
  const add = (jobId: string, status = "pending") =>
    invariants.observe({ verb: "enqueue", job: { queue: "q", idempotencyKey: "k" } }, {
      kind: "enqueued",
      jobId,
      status,
    } as Outcome);
  add("A");
  add("A", "duplicate");
  expect(() => add("B")).toThrow("unique keys: ");
  invariants.observe({ verb: "delete", jobId: "A" }, { kind: "done", status: "deleted" });
  add("B");
  expect(() => add("A", "duplicate")).toThrow("unique keys: ");
});
