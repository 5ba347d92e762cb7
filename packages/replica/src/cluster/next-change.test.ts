// Tests the order in which nodes are added to, promoted in and removed from Raft's configuration.

import { type MemberRecord, Standing } from "@corvo/engine";
import { type ConfChange, ConfChangeType, confOf } from "@corvo/raft";
import { expect, test } from "vitest";
import { nextChange } from "./next-change.js";

const record = (id: number, name = `n${id}`, standing = Standing.member): MemberRecord => ({
  ...{ id, name, standing },
  ...{ peerAddress: `${name}:9400`, clientUrl: `http://${name}:8080`, version: "1", settings: {}, engineLevelMax: 1 },
});
const verbs = {
  [ConfChangeType.AddVoter]: "voter",
  [ConfChangeType.AddLearner]: "learner",
  [ConfChangeType.Remove]: "-",
};
const words = (changes: readonly ConfChange[]) => changes.map(({ type, id }) => `${verbs[type]} ${id}`).join(", ");

/** `ready` lists the learners that have caught up. */
const next = (nodes: MemberRecord[], voters: number[], learners: number[], ready: number[] = []) =>
  words(nextChange(nodes, { ...confOf(...voters), learners }, (id) => ready.includes(id)));
const [one, two, three, four] = [1, 2, 3, 4].map((id) => record(id));

test.each([
  ["a new member starts as a learner", next([one, two], [1], []), "learner 2"],
  ["a founder that is not logged yet stays", next([], [1], []), ""],
  ["the second one stays a learner", next([one, two], [1], [2], [2]), ""],
  ["the third one must catch up first", next([one, two, three], [1], [2, 3], [2]), ""],
  ["then one change makes three voters", next([one, two, three], [1], [2, 3], [2, 3]), "voter 2, voter 3"],
  ["the fourth one stays a learner", next([one, two, three, four], [1, 2, 3], [4], [4]), ""],
  ["two voters take a third one", next([one, two, three], [1, 2], [3], [3]), "voter 3"],
  ["seven voters are enough", next([], [1, 2, 3, 4, 5, 6, 7], [8, 9], [8, 9]), ""],
])("%s", (_, changes, expected) => expect(changes).toBe(expected));

test("a replaced voter stays until its successor has caught up, and both changes are one", () => {
  const nodes = [one, two, record(3, "n3", Standing.replaced), record(4, "n3")];
  expect(next(nodes, [1, 2, 3], [])).toBe("learner 4");
  expect(next(nodes, [1, 2, 3], [4])).toBe("");
  expect(next(nodes, [1, 2, 3], [4], [4])).toBe("voter 4, - 3");
});

test("a removed member leaves at once, and the last voter never", () => {
  const gone = (id: number) => record(id, `n${id}`, Standing.leaving);
  expect(next([one, two, gone(3)], [1, 2, 3], [])).toBe("- 3");
  expect(next([one, two, gone(3)], [1, 2], [3])).toBe("- 3");
  expect(next([one, two, gone(3), four], [1, 2, 3], [4], [4])).toBe("voter 4, - 3");
  expect(next([gone(1), two], [1], [2])).toBe("");
  expect(next([gone(1), two], [1], [2], [2])).toBe("voter 2, - 1");
});

test("a joint change in progress ends first", () => {
  const conf = { ...confOf(1, 2, 3), votersOutgoing: [1] };
  expect(nextChange([one, two, three, four], conf, () => true)).toEqual([]);
});
