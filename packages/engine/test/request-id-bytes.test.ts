import { Verb } from "@corvo/protocol";
import { expect, test } from "vitest";
import { Bench } from "./kit.js";

/** An enqueue to the queue `q` whose `request_id` has a length of so many bytes. */
function enqueue(id: string, lengthBytes: number) {
  const length = lengthBytes === 1 ? [id.length] : [id.length | 128, ...Array(lengthBytes - 2).fill(128), 0];
  const body = Uint8Array.from([0x0a, 1, 0x71, 0xf2, 0x06, ...length, ...Buffer.from(id)]);
  return { verb: Verb.ENQUEUE, body, hash: new Uint8Array(16) };
}

test.each([2, 5, 6, 10])("a request ID is the same with a length of %d bytes", (lengthBytes) => {
  const bench = new Bench();
  for (const command of [enqueue("a1", 1), enqueue("a1", lengthBytes)]) bench.apply(command);
  expect(bench.engine.jobsAdded).toBe(1);
  bench.apply(enqueue("a2", lengthBytes));
  expect(bench.engine.jobsAdded).toBe(2);
});
