import { readFileSync } from "node:fs";
import { FailureKind } from "@corvo/gen/corvo/v1/job_pb.js";
import { expect, test } from "vitest";
import { type ErrorFacts, errorCause } from "./error-cause.js";
import { errorWords } from "./error-words.js";

/** See testdata/errors/README.md. */
interface Cause {
  cause: string;
  passing: boolean;
  type?: string;
  messages: string[];
}

function causesIn(name: string): Cause[] {
  const text = readFileSync(new URL(`../testdata/errors/${name}.jsonl`, import.meta.url), "utf8");
  return text
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line));
}

const groupOf = (error: string, facts: Partial<ErrorFacts> = {}): string =>
  errorCause("q", { kind: FailureKind.HANDLER, error, step: "", errorType: "", ...facts });

const groupsOf = ({ messages, type = "" }: Cause): Set<string> =>
  new Set(messages.map((error) => groupOf(error, { errorType: type })));

const sets = ["observed", "written", "held-out"];
const causes = sets.flatMap(causesIn);

test("no group mixes a passing failure with a permanent one", () => {
  const ofPassing = new Set(causes.filter(({ passing }) => passing).flatMap((cause) => [...groupsOf(cause)]));
  const mixed = causes.filter((cause) => !cause.passing && !groupsOf(cause).isDisjointFrom(ofPassing));
  expect(causes.flatMap(({ messages }) => messages).length).toBeGreaterThan(150);
  expect(mixed).toEqual([]);
});

test.each(sets)("at most one cause in ten is split: %s", (set) => {
  // A cause with one message cannot be split, so it does not count.
  const varying = causesIn(set).filter(({ messages }) => messages.length > 1);
  const split = varying.filter((cause) => groupsOf(cause).size > 1).map(({ cause }) => cause);
  expect(split.length, split.join("\n")).toBeLessThanOrEqual(varying.length / 10);
});

test.each([
  ["template missing for invoice 503", "template missing for invoice *"],
  ["No such customer: cus_NffrFeUfNV2Hib", "No such customer: *"],
  ["Invalid address éva@example.com", "Invalid address *"],
  ['Mail API error 503: {"message":"Service unavailable"}', 'Mail API error 503: {"message":"Service unavailable"}'],
])("values are replaced, and words and statuses stay: %s", (error, words) => {
  expect(errorWords(error)).toBe(words);
});

test("the same message forms one group for each step and each type", () => {
  const facts = [{}, { step: "tax" }, { step: "ship" }, { step: "items/1/tax" }, { errorType: "tax" }];
  expect(new Set(facts.map((one) => groupOf("fetch failed", one))).size).toBe(facts.length);
  expect(groupOf("fetch failed", { step: "items/503/tax" })).toBe(groupOf("fetch failed", { step: "items/1/tax" }));
});

test("a failure that names its step only in its message belongs with those that also report it", () => {
  const error = 'Step "tax" failed: fetch failed';
  expect(groupOf(error)).toBe(groupOf(error, { step: "tax" }));
});

test("a long message is judged by its start and its last lines", () => {
  const traceback = (frames: number, error: string): string =>
    `Traceback:\n${'  File "/app/a.py", line 7, in run\n'.repeat(frames)}${error}`;
  expect(errorWords(traceback(900, "KeyError: 'to'"))).toBe("Traceback: KeyError: 'to'");
  expect(errorWords(`bad body ${"x ".repeat(5000)}`)).toBe(errorWords(`bad body ${"x ".repeat(6000)}`));
});
