import { expect, test } from "vitest";
import type { State } from "../src/core/state.js";
import { totalsTable } from "../src/lifecycle/ancestors.js";
import { Transcript } from "./transcript.js";

/** Each workflow is a list of transcript commands, in which P is the parent and C is its child. */
const workflows = {
  "a call": "write P call:one:child; fetch queue=child; ack C cost=$; ack P",
  "a detached child that outlives its parent": "write P detach:one:child; ack P; fetch queue=child; ack C cost=$",
  "a child added with commit": "commit P child keep=1; ack P; fetch queue=child; ack C cost=$",
  "a child that is cancelled with its parent": "write P call:one:child; cancel P; release P",
};

function totalsLeftBy(workflow: string, { cost = 0, options = "", setup = "" }): number {
  const transcript = new Transcript();
  transcript.run(setup);
  for (const [parent, child] of ["AB", "CD", "EF", "GH", "IJ"]) {
    const commands = `enqueue queue=parent ${options}; fetch queue=parent; ${workflow}`.replaceAll("$", `${cost}`);
    const lines = commands.replace(/\b[PC]\b/g, (name) => (name === "P" ? parent : child)).replaceAll("; ", "\n");
    expect(transcript.run(lines)).not.toMatch(/refused|nothing|held/);
  }
  return totalsTable.count((transcript.bench.engine as unknown as { state: State }).state);
}

test.each(Object.entries(workflows))("finished workflows with %s leave no totals in memory", (_, workflow) => {
  expect(totalsLeftBy(workflow, {})).toBe(0);
  expect(totalsLeftBy(workflow, { cost: 1 })).toBe(0);
  expect(totalsLeftBy(workflow, { setup: "budget global * per_job=5" })).toBe(0);
});

test("under a cost limit, only workflows whose children can run alone leave totals in memory", () => {
  for (const limit of [{ options: "agent=9 max_cost=5" }, { setup: "budget global * per_job=5" }])
    expect(Object.values(workflows).map((one) => totalsLeftBy(one, { ...limit, cost: 1 }))).toEqual([0, 5, 5, 0]);
});
