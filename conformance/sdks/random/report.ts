// Describes the trials of a run for a person: how they ended, and for a fault what happened and how to see it again.
import { Code } from "./code.js";
import type { Trial } from "./trial.js";

export function summarize(sdk: string, trials: readonly Trial[]): string {
  const endings = [...Map.groupBy(trials, ({ fault, ending }) => (fault ? "WRONG" : ending))];
  return `${sdk}: ${trials.length} programs: ${endings.map(([ending, all]) => `${all.length} ${ending}`).join(", ")}`;
}

/** Returns the trials that broke a promise, with the shortest first. */
export function faultyTrials(trials: readonly Trial[]): Trial[] {
  return trials.filter(({ fault }) => fault).sort((a, b) => a.history.length - b.history.length);
}

/** `flags` are the options of `run.mjs` that the run had besides its seeds. */
export function describeFault({ scenario, fault, history, number }: Trial, flags: string): string {
  const code = new Code(number, undefined);
  return [
    `Seed ${scenario.seed}: ${fault}`,
    ...[...scenario.jobs.values()].map(
      ({ id, body }) => `  code of ${id}: ${JSON.stringify(code.ofJob(id, body), brief)}`,
    ),
    ...history.slice(-100).map((event) => `  ${event}`),
    `Reproduce it with: npx node conformance/sdks/random/run.mjs ${flags} --seed ${scenario.seed} --programs 1 --repeat 300`,
  ].join("\n");
}

/** Leaves out what is the same for every call. */
function brief(this: Record<string, unknown>, key: string, value: unknown): unknown {
  const isNoise = ["queue", "options", "trial", "label"].includes(key) || (key === "program" && "step" in this);
  return isNoise ? undefined : value;
}
