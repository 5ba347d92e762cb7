import { create } from "@bufbuild/protobuf";
import { StepKind, StepRecordSchema } from "@corvo/gen/corvo/v1/step_pb.js";
import { expect, it } from "vitest";
import { nestSteps, predecessorsOf, type StepNode } from "./steps.js";

const { CALL, GROUP, RUN } = StepKind;
const step = (branch: string, name: string, kind = RUN) =>
  create(StepRecordSchema, { branch, name: branch + name, kind });

const tree = nestSteps([
  step("", "prepare", GROUP),
  step("prepare/stock/", "reserve"),
  step("prepare/money/", "mails", GROUP),
  step("prepare/money/", "mails/0", CALL),
  step("prepare/money/", "mails/1", CALL),
  step("prepare/stock/", "label"),
  step("", "ship"),
]);

it("nests steps in their groups, and keeps each branch together", () => {
  const lines = ({ step, members }: StepNode): string[] => [
    step.name,
    ...members.flatMap(lines).map((line) => `  ${line}`),
  ];
  expect(tree.flatMap(lines)).toEqual([
    "prepare",
    "  prepare/stock/reserve",
    "  prepare/stock/label",
    "  prepare/money/mails",
    "    prepare/money/mails/0",
    "    prepare/money/mails/1",
    "ship",
  ]);
});

it("connects each step to the previous one of its branch, and joins the branches after their group", () => {
  expect(Object.fromEntries(predecessorsOf(tree))).toEqual({
    prepare: [],
    "prepare/stock/reserve": ["prepare"],
    "prepare/stock/label": ["prepare/stock/reserve"],
    "prepare/money/mails": ["prepare"],
    "prepare/money/mails/0": ["prepare/money/mails"],
    "prepare/money/mails/1": ["prepare/money/mails"],
    ship: ["prepare/stock/label", "prepare/money/mails/0", "prepare/money/mails/1"],
  });
});
