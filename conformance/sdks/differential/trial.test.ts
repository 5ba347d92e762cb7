import { expect, test } from "vitest";
import type { Driver, DriverEvent } from "../driver.js";
import type { Program } from "./programs.js";
import { findAbandonedStep, findHiddenError, type ListedJob, rootPayload, Trial } from "./trial.js";

test("a trial ends although the server has deleted a finished child in the meantime", async () => {
  const program: Program = [{ kind: "call", label: "call1", child: { label: "child2", program: [] } }];
  const trial = new Trial({ seed: 0, program, maxAttempts: 1, retries: false }, async () => ({}));
  const driver = { request: async () => ({}) } as unknown as Driver;
  for (const id of [rootPayload, "child2"]) {
    await trial.hear({ event: "started", run: id, job: { id, fence: "1", payload: id } } as DriverEvent, driver);
    await trial.hear({ event: "ended", worker: id } as DriverEvent, driver);
  }
  const look = (...jobs: ListedJob[]) => trial.look(new Map(jobs.map((job) => [job.id, job])));

  expect(await look({ id: rootPayload, state: "active" }, { id: "child2", state: "completed", result: 7 })).toBe(false);
  expect(await look({ id: rootPayload, state: "dead" })).toBe(true);
  expect(trial.history.children.get("child2")).toMatchObject({ state: "completed", result: 7 });
});

test("the error of an abandoned branch is found behind a failed undo or a cancellation", () => {
  const abandoned = "BRANCH_ABANDONED";
  expect(findHiddenError([abandoned, 'Step "a~undo" failed.'])).toBe(abandoned);
  expect(findHiddenError([abandoned, "Something else has failed."])).toBeUndefined();

  const error = 'Some work may not have been undone, because step "a" and step "b" did not complete. Then "c" failed.';
  const find = (name: string, error_reason: string, state: "dead" | "cancelled" = "dead") =>
    findAbandonedStep({ state, error }, [{ name, state: "failed", error_reason }]);
  expect(find("a", abandoned)).toBe(abandoned);
  expect([find("c", abandoned), find("a", "TIMED_OUT"), find("a", abandoned, "cancelled")]).not.toContain(abandoned);
});
