// Tests which reply the callers of a proposed entry get when the leader changes.

import { isRefusal, type Refusal } from "@corvo/protocol";
import { expect, test } from "vitest";
import { FakeClock } from "../test/fake-clock.js";
import { Batch } from "./commands.js";
import { InFlight } from "./in-flight.js";

/** Creates entries in flight with one command each, and records the errors that their callers get. */
function inFlight(...places: [index: number, term: number][]) {
  const clock = new FakeClock();
  const flights = new InFlight(clock);
  const reasons = new Map<number, string>();
  for (const [index, term] of places) {
    const batch = new Batch();
    const rejected = (refusal: Refusal) => void reasons.set(index, isRefusal(refusal) ? refusal.reason : "");
    batch.replies.push({ respond: () => {}, reject: rejected });
    flights.push({ index, term, batch, sinceMs: 0 });
  }
  return { clock, flights, reasons };
}

test("an entry that the next leader commits is answered as usual", () => {
  const { clock, flights, reasons } = inFlight([5, 1], [6, 1]);
  flights.leadershipEnded();
  expect(clock.pending).toBe(1);
  expect(flights.decide(5, 1)?.index).toBe(5);
  expect(flights.decide(6, 1)?.index).toBe(6);
  expect([flights.length, flights.commands, reasons.size, clock.pending]).toEqual([0, 0, 0, 0]);
});

test("an entry of a later term proves that earlier ones did not happen", () => {
  const { clock, flights, reasons } = inFlight([5, 1], [6, 1], [7, 1]);
  flights.leadershipEnded();
  flights.decide(5, 1);
  expect(flights.decide(6, 2)).toBeUndefined();
  clock.advance(20_000);
  expect([...reasons]).toEqual([
    [6, "NOT_LEADER"],
    [7, "NOT_LEADER"],
  ]);
});

test("without a decision, callers learn after 10 s that the outcome is unknown", () => {
  const { clock, flights, reasons } = inFlight([5, 1]);
  flights.leadershipEnded();
  clock.advance(9_999);
  expect(reasons.size).toBe(0);
  clock.advance(1);
  expect([...reasons]).toEqual([[5, "OUTCOME_UNKNOWN"]]);
});

test("a later leadership of the same node is not given up with the earlier one", () => {
  const { clock, flights, reasons } = inFlight([5, 1]);
  flights.leadershipEnded();
  flights.decide(5, 3);
  flights.push({ index: 6, term: 3, batch: new Batch(), sinceMs: 0 });
  clock.advance(20_000);
  expect([flights.length, [...reasons]]).toEqual([1, [[5, "NOT_LEADER"]]]);
});
