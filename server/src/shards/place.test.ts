import { clientVerbs, Verb } from "@corvo/protocol";
import { expect, test } from "vitest";
import { rules } from "./place.js";

test("every verb of clients has a rule that finds its shard", () => {
  expect(clientVerbs.filter((verb) => rules[verb] === undefined).map((verb) => Verb[verb])).toEqual([]);
});

test("verbs on one job or one queue get their rule from their request", () => {
  const queueVerbs = [Verb.PAUSE_QUEUE, Verb.DESTROY_QUEUE, Verb.SET_DEPTH_LIMIT, Verb.REMOVE_THROTTLE];
  for (const verb of queueVerbs) expect(rules[verb]).toBe(rules[Verb.FETCH]);
  for (const verb of [Verb.FAIL, Verb.RETRY, Verb.REPLAY]) expect(rules[verb]).toBe(rules[Verb.ACK]);
  expect(rules[Verb.ACK]).not.toBe(rules[Verb.FETCH]);
});
