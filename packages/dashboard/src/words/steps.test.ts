import { create } from "@bufbuild/protobuf";
import { StepKind, StepRecordSchema, StepState } from "@corvo/gen/corvo/v1/step_pb.js";
import { expect, it } from "vitest";
import { groupSteps, outcomeText, predecessorsOf, statusOf } from "./steps.js";

const step = (name: string, afterVersion: number, finishedVersion: number, kind = StepKind.RUN) =>
  create(StepRecordSchema, {
    name,
    afterVersion,
    finishedVersion,
    kind,
    state: finishedVersion ? StepState.COMPLETED : StepState.OPEN,
  });

it("joins parallel steps, and leaves out the edges that other edges imply", () => {
  const steps = [step("a", 0, 1), step("b", 1, 2), step("c", 1, 3), step("open", 1, 0), step("d", 4, 5)];
  expect(predecessorsOf(groupSteps(steps))).toEqual([[], [0], [0], [0], [1, 2]]);
});

it("groups numbered children only if they were started together", () => {
  const { CALL } = StepKind;
  const groups = groupSteps([
    step("all/0", 0, 4, CALL),
    step("all/1", 0, 3, CALL),
    step("loop/0", 4, 6, CALL),
    step("loop/1", 6, 8, CALL),
  ]);
  expect(groups.map(({ name }) => name)).toEqual(["all", "loop/0", "loop/1"]);
  expect(predecessorsOf(groups)).toEqual([[], [0], [1]]);
});

it("puts a rollback and its undos after the job's other steps", () => {
  const rollback = { ...step("~rollback", 0, 2, StepKind.ROLLBACK), createdVersion: 2 };
  const undo = { ...step("charge~undo", 0, 4), createdVersion: 3 };
  expect(predecessorsOf(groupSteps([step("charge", 0, 1), rollback, undo]))).toEqual([[], [0], [1]]);
});

it("says why the undo of a call did not run", () => {
  const undo = { ...step("payment~undo", 0, 4), childUndone: true };
  expect([statusOf(undo).word, outcomeText(undo, 0)]).toEqual(["skipped", expect.stringContaining("already undone")]);
});
