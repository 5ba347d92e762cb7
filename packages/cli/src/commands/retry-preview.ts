// Shows which steps `corvo retry` will run again and which it keeps, and asks before it repeats completed ones.

import type { PreviewedStep } from "@corvo/gen/corvo/rest-types.js";
import { exitCodes, ServerError } from "../core/failure.js";
import { oneLine } from "../output/table.js";
import type { Invocation } from "./rpc-command.js";

const listedMax = 20;

/** The kinds of steps that act on other systems. Waiting or asking a second time repeats no side effect. */
const actingKinds: readonly PreviewedStep["kind"][] = ["run", "call", "start"];

/** Returns false if the user declines. A plain retry never repeats a completed step, so only its dry run has a preview. */
export async function confirmRetry({ session, request, jobs }: Invocation): Promise<boolean> {
  const { as_new, from_step } = request as { as_new?: true; from_step?: string };
  if (!session.dryRun && !as_new) return true;
  let repeats = 0;
  for (const job_id of jobs) {
    const preview = await session.client.call("previewRetry", { job_id, as_new, from_step }).catch((error) => {
      // The retry itself reports why it is rejected, together with the outcomes of the other jobs.
      if (error instanceof ServerError && error.exitCode !== exitCodes.unreachable) return undefined;
      throw error;
    });
    const { repeated_steps: repeated = [], kept_steps: kept = [] } = preview?.body ?? {};
    if (repeated.length + kept.length === 0) continue;
    repeats += repeated.filter(({ kind, undone }) => actingKinds.includes(kind) && !undone).length;
    const lines = [`Steps of ${job_id}:`, ...listOf("Run again", repeated), ...listOf("Kept", kept)];
    if (session.dryRun && session.output === "table") session.lines(lines);
    else for (const line of lines) session.note(line);
  }
  if (!as_new || repeats === 0) return true;
  const what = repeats === 1 ? "1 step that was" : `${repeats} steps that were`;
  return session.confirm(`Repeat ${what} not undone, including any side effects?`, { inScripts: true });
}

function listOf(title: string, steps: readonly PreviewedStep[]): string[] {
  const shown = steps.filter(({ kind }) => kind !== "group" && kind !== "patch");
  const names = shown
    .slice(0, listedMax)
    .map(({ name, state, undone }) => `${oneLine(name)} (${undone ? "undone" : state})`);
  if (shown.length > listedMax) names.push(`and ${shown.length - listedMax} more`);
  return shown.length === 0 ? [] : [`  ${title}: ${names.join(", ")}`];
}
