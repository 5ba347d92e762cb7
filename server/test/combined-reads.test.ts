// What the SDKs of 0.5.0 need from `BulkGetJobs` to combine reads.
import { expect, it, onTestFinished, vi } from "vitest";
import { ReadTurns } from "../src/rpc/read-turns.js";
import { serve } from "./harness.js";
import { withoutSearch } from "./small-files.js";

it("a partial read returns the jobs that fit, and does not queue behind long reads", async () => {
  const { rest } = await serve(withoutSearch);
  const ids: string[] = [];
  for (let i = 0; i < 12; i++) ids.push(await rest.add("q", { payload: "x".repeat(200_000) }));
  const longReads = vi.spyOn(ReadTurns.prototype, "long");
  onTestFinished(() => longReads.mockRestore());
  const { jobs } = (await rest.post("jobs/bulk-get", { job_ids: ["nonsense", ...ids], partial: true })).json;
  expect(jobs.map(({ id }: { id: string }) => id)).toEqual(ids.slice(0, 10));
  expect(longReads).not.toHaveBeenCalled();
});
