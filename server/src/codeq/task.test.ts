import { JobState } from "@corvo/engine";
import { expect, test } from "vitest";
import { artifactsOf } from "./task.js";

test("only well-formed artifacts of an ended job are read from its checkpoint", () => {
  const read = (value: unknown, state: number = JobState.completed) =>
    artifactsOf({ state, checkpoint: Buffer.from(JSON.stringify(value)) });
  const one = { name: "a", url: "https://example.com/a" };
  expect(read({ codeq: { artifacts: [null, 1, { name: 1, url: "u" }, { name: "b" }, one] } })).toEqual([one]);
  expect(read({ codeq: { artifacts: [one] } }, JobState.pending)).toEqual([]);
  expect(read({ codeq: { artifacts: Array(101).fill(one) } })).toHaveLength(100);
  for (const other of ["artifacts", { artifacts: [one] }, { codeq: "artifacts" }, { codeq: { artifacts: "a" } }])
    expect(read(other)).toEqual([]);
});
