import { setImmediate } from "node:timers/promises";
import { ManualClock, Verb } from "@corvo/protocol";
import type { Replica } from "@corvo/replica";
import { expect, test } from "vitest";
import { AfterNotes } from "./after-notes.js";
import { Courier } from "./duties.js";
import { IdempotencyKeys } from "./idempotency-keys.js";

const clock = new ManualClock();

async function advance(ms: number): Promise<void> {
  await setImmediate();
  clock.advance(ms);
  await setImmediate();
}

/** A command has left a note, and this node has just stopped answering calls. */
function executed(verb: number) {
  const noteSerials = { oldest: 1, newest: 1 };
  const parts = [{ engine: { noteSerials } }] as unknown as Replica[];
  const courier = new Courier(parts, 0, () => false, new IdempotencyKeys(parts, [], clock), clock);
  const answers: string[] = [];
  new AfterNotes(parts, [courier], clock)
    .reply(verb, [0], { answer: () => answers.push("done"), refused: ({ reason }) => answers.push(reason) })
    .answer(new Uint8Array(0), 0);
  return { noteSerials, courier, answers };
}

test("a former leader answers a move when the next one has delivered the job", async () => {
  const { noteSerials, courier, answers } = executed(Verb.MOVE);
  await advance(1000);
  expect(answers).toEqual([]);
  Object.assign(noteSerials, { oldest: 0, newest: 0 });
  courier.wake();
  await advance(0);
  expect(answers).toEqual(["done"]);
});

test("a move whose job has not arrived after 10 s has an unknown outcome; other commands are answered", async () => {
  const all = [Verb.MOVE, Verb.DELETE_BUDGET].map(executed);
  await advance(10_000);
  expect(all.flatMap(({ answers }) => answers)).toEqual(["OUTCOME_UNKNOWN", "done"]);
});
