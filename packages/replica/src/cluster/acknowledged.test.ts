// Tests that a node learns what it has acknowledged from its peers, and notices when its log is shorter than that.

import type { RaftNode } from "@corvo/raft";
import { expect, test } from "vitest";
import { Acknowledgements, LogTooShort } from "./acknowledged.js";

const node = (role: string, term: number, lastIndex: number, progress: { id: number; match: number }[] = []) =>
  new Acknowledgements({ role, term, lastIndex, status: () => ({ progress }) } as unknown as RaftNode);

test("what a member has acknowledged reaches it through others that heard it from the leader", () => {
  const leader = node("leader", 3, 20, [
    { id: 1, match: 20 },
    { id: 2, match: 18 },
    { id: 3, match: 0 },
  ]);
  const follower = node("follower", 3, 18);
  follower.observe(leader.report());
  expect([follower.by(1), follower.by(2), follower.by(3)]).toEqual([
    { term: 3, index: 20 },
    { term: 3, index: 18 },
    undefined,
  ]);
  expect(follower.report()).toEqual([]);
  follower.observe([{ member: 1n, term: 2n, index: 99n }]); // An older position is ignored.
  expect(follower.by(1)).toEqual({ term: 3, index: 20 });
});

test.each([
  ["the log contains it", 3, 20, false],
  ["the log ends before it", 3, 19, true],
  ["the member does not know the term", 2, 30, true],
  ["a later leader may have replaced the entry", 4, 10, false],
])("%s", (_, term, lastIndex, isTooShort) => {
  const check = () => node("follower", term, lastIndex).assertHeld({ term: 3n, index: 20n });
  if (isTooShort) expect(check).toThrow(LogTooShort);
  else check();
});
