// The ends of workflows whose steps were recorded at engine level 1.
import { expect, test } from "vitest";
import { Transcript } from "./transcript.js";

/** Plays some lines at level 1 and the others at level 2, and returns the outcome of the last one. */
function playAcrossLevels(atLevel1: string, atLevel2: string): string {
  const transcript = new Transcript();
  const play = (lines: string): string => transcript.run(lines.replaceAll("; ", "\n"));
  transcript.bench.level = 1;
  play(`enqueue queue=q max_retries=1; fetch queue=q; ${atLevel1}`);
  transcript.bench.level = 2;
  return play(atLevel2).split(" -> ").at(-1)!;
}

test.each([
  [
    "a child from level 1 is still cancelled when its parent completes, unlike a later one",
    "write A start:old:c",
    "write A start:new:c; ack A; state A B C",
    "A completed, B cancelled, C pending",
  ],
  ["level 1 accepts an attached child", "write A attach:reminder:c; ack A", "state A B", "A completed, B cancelled"],
  ["level 1 ignores an undecided undo", "write A undo:pay:u; write A throw:pay; ack A", "state A", "A completed"],
  ["level 2 finds that undo", "write A undo:pay:u; write A throw:pay", "ack A; state A", "A parked"],
  ["level 1 ignores a late signal", "write A wait:w:paid:0; signal A name=paid; ack A", "state A", "A completed"],
  ["level 2 finds that signal", "write A wait:w:paid:0; signal A name=paid", "ack A; state A", "A parked"],
  [
    "a wait from level 1 can skip a signal that arrives later",
    "write A wait:w:paid:1000 suspend=1",
    "signal A name=paid; fetch queue=q; write A skip:w#2:w suspend=1; tick now=1000; state A",
    "A parked",
  ],
])("%s", (_name, atLevel1, atLevel2, expected) => {
  expect(playAcrossLevels(atLevel1, atLevel2)).toBe(expected);
});
