// Describes the outcomes of a run.
import { format } from "./programs.js";
import type { Outcome } from "./runner.js";

export const isFailure = ({ verdict }: Outcome): boolean => verdict.kind === "wrong" || verdict.kind === "stuck";

/** Counts the verdicts, the interruptions, and the reasons of the programs that failed by name or met a known limit. */
export function summarize(title: string, outcomes: readonly Outcome[]): string {
  const count = (kind: string) => `${outcomes.filter(({ verdict }) => verdict.kind === kind).length} ${kind}`;
  const events = outcomes.flatMap(({ history }) => history.events);
  const happened = Object.entries({
    executions: / starts$/,
    "runs of functions": / runs with /,
    "runs of undos": / is being undone /,
    errors: /: error$/,
    "lost leases": /loses its lease/,
    "jobs with a killed worker": /worker is killed/,
    retries: /is retried/,
    cancellations: /job is cancelled/,
    "changes of code": /code changes/,
  }).map(([name, pattern]) => `${events.filter((event) => pattern.test(event)).length} ${name}`);
  const named = Map.groupBy(outcomes, (one) => !isFailure(one) && "reason" in one.verdict && one.verdict.reason);
  named.delete(false);
  return [
    `${title}: ${outcomes.length} programs, ${["right", "failed by name", "known limit", "wrong", "stuck"].map(count).join(", ")}`,
    `  ${happened.join(", ")}`,
    ...[...named].map(([reason, all]) => `  ${all.length} × ${reason} (such as seed ${all[0].scenario.seed})`),
  ].join("\n");
}

const detailedFailuresMax = 10;

/** Returns a listener that prints each failure at once, so that a run that is stopped later has still told what it found. */
export function printFailures(sdk: string, inHelper: boolean, detailedMax = detailedFailuresMax) {
  let count = 0;
  return (outcome: Outcome): void => {
    if (!isFailure(outcome)) return;
    const lines = describeOutcome(sdk, inHelper, outcome).split("\n");
    // Vitest can hold back what a test writes to the console.
    process.stderr.write(`${(count++ < detailedMax ? lines : [lines[0], lines.at(-1)]).join("\n")}\n\n`);
  };
}

/** Shows a program with everything that happened to it, and the command that runs it again. */
export function describeOutcome(sdk: string, inHelper: boolean, { scenario, history, verdict }: Outcome): string {
  const { seed, program, change, maxAttempts } = scenario;
  const jobs = [["root", history.job] as const, ...history.children];
  return [
    `Seed ${seed} is ${verdict.kind}. ${"reason" in verdict ? verdict.reason : ""}`,
    `The program, with ${maxAttempts} attempts:\n${format(program).trimEnd()}`,
    ...(change && history.changedAt ? [`The new code (${change.kind}):\n${format(change.program).trimEnd()}`] : []),
    `Events: ${history.events.slice(0, 150).join("; ")}`,
    ...(verdict.kind === "stuck" ? [] : jobs.map(([name, job]) => `${name}: ${JSON.stringify(job)}`)),
    `Output: ${JSON.stringify(Object.fromEntries(history.texts))}`,
    `npx node conformance/sdks/differential/run.mjs --driver ${sdk}${inHelper ? " --helper" : ""} --seed ${seed} --programs 1 --repeat 20`,
  ].join("\n");
}
