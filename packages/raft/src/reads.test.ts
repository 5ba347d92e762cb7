import { ManualClock } from "@corvo/protocol";
import { expect, test } from "vitest";
import { Reads } from "./reads.js";

/** Starts the first read of a process whose random bytes all have this value. */
function firstRead(randomByte: number) {
  const reads = new Reads(1, { fill: (bytes) => void bytes.fill(randomByte) }, new ManualClock());
  const contexts: Uint8Array[] = [];
  const index = reads.start(1000, (context) => contexts.push(context));
  return { reads, context: contexts[0], index };
}

test("a delayed confirmation from before a restart does not confirm a read", async () => {
  const [before, after] = [firstRead(1), firstRead(2)];
  after.reads.confirmed(before.context, 5);
  after.reads.advance(5);
  after.reads.confirmed(after.context, 9);
  after.reads.advance(9);
  expect(await after.index).toBe(9);
});
