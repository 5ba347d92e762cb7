// What the system test and the proof have in common.
import { expect } from "vitest";
import { sdkNames } from "../suite.js";
import { generateScenario } from "./generate.js";
import { describeOutcome, isFailure, printFailures, summarize } from "./report.js";
import { runInHelper, runOnServer } from "./runner.js";

export const targets = sdkNames().flatMap((sdk) => ["a server", "its test helper"].map((place) => ({ sdk, place })));

/** Runs the programs of these seeds, prints the counts, and fails if any program is silently wrong or stuck. */
export async function checkPrograms({ sdk, place }: (typeof targets)[number], seeds: readonly number[]): Promise<void> {
  const inHelper = place !== "a server";
  const outcomes = await (inHelper ? runInHelper : runOnServer)(sdk, seeds.map(generateScenario), {
    onOutcome: printFailures(sdk, inHelper),
  });
  console.log(summarize(`${sdk} on ${place}`, outcomes));
  const failures = outcomes.filter(isFailure);
  const details = failures.slice(0, 3).map((outcome) => describeOutcome(sdk, inHelper, outcome));
  expect(
    failures.map(({ scenario }) => scenario.seed),
    details.join("\n\n"),
  ).toEqual([]);
  // An SDK that failed every job by name would keep the promise too.
  expect(outcomes.filter(({ verdict }) => verdict.kind === "right").length).toBeGreaterThan(0.85 * seeds.length);
}

export const seedsFrom = (first: number, count: number): number[] => Array.from({ length: count }, (_, i) => first + i);
