import { expect, it } from "vitest";
import { serve } from "./harness.js";

it.each([
  ["grouped", false],
  ["indexed", false],
  ["individual", true],
])("--apply-multi-mode %s: commands that come together have entries of their own: %s", async (mode, own) => {
  const { rest } = await serve({ "apply-multi-mode": mode, "read-view": "false" });
  const appliedIndex = async () => Number((await rest.get("cluster/status")).json.applied_index);
  // Requests on connections that are already open arrive together.
  await Promise.all(Array.from({ length: 60 }, () => rest.get("/healthz")));
  const before = await appliedIndex();
  const answers = await Promise.all(Array.from({ length: 60 }, () => rest.post("enqueue", { queue: "q" })));
  expect(new Set(answers.map(({ status }) => status))).toEqual(new Set([201]));
  expect((await appliedIndex()) - before >= 60).toBe(own);
});
