// Shows which steps `corvo retry` will run again and which it keeps, and asks before it repeats completed ones.

import type { PreviewedStep } from "@corvo/gen/corvo/rest-types.js";
import { exitCodes, ServerError } from "../core/failure.js";
import { oneLine } from "../output/table.js";
import type { Invocation } from "./rpc-command.js";

const listedMax = 20;

/** Returns false if the user declines. A plain retry never repeats a completed step, so only its dry run has a preview. */
export async function confirmRetry({ session, request, jobs }: Invocation): Promise<boolean> {
  const { from_step, from_start, keep_steps, force } = request as {
    from_step?: string;
    from_start?: true;
    keep_steps?: true;
    force?: true;
  };
  if (!session.dryRun && !from_step && !from_start) return true;
  let completed = 0;
  let children = 0;
  let undone = 0;
  for (const job_id of jobs) {
    const preview = await session.client
      .call("previewRetry", { job_id, from_step, from_start, keep_steps, force })
      .catch((error) => {
        // The retry itself reports why it is rejected, together with the outcomes of the other jobs.
        if (error instanceof ServerError && error.exitCode !== exitCodes.unreachable) return undefined;
        throw error;
      });
    const { repeated_steps: repeated = [], kept_steps: kept = [] } = preview?.body ?? {};
    if (repeated.length + kept.length === 0) continue;
    const having = (isCall: boolean, newKey: boolean) =>
      repeated.filter(({ kind, new_key }) => (kind === "call") === isCall && Boolean(new_key) === newKey);
    completed += repeated.filter(({ kind, state }) => kind !== "call" && state === "completed").length;
    undone += having(false, true).filter(({ state }) => state !== "completed").length;
    children += having(true, true).length;
    const lines = [
      `Steps of ${job_id}:`,
      ...listOf("Run again with a new key", having(false, true)),
      ...listOf("Starts a new child", having(true, true)),
      ...listOf("Run again", having(false, false)),
      ...listOf("Continues its child", having(true, false)),
      ...listOf("Kept", kept),
    ];
    if (kept.some(({ kind }) => kind === "rollback"))
      lines.push(
        "  This retry continues the job's rollback. It runs the undos that are left, and does not resume the job.",
      );
    if (from_step && kept.length > 0 && repeated.some(({ name, state }) => name === from_step && state === "failed"))
      lines.push("  If a later step has undone a kept step, as a refund does, retry from that kept step instead.");
    if (session.dryRun && session.output === "table") session.lines(lines);
    else for (const line of lines) session.note(line);
  }
  if (completed + undone + children === 0) return true;
  const what = [
    counted(completed, "completed step"),
    counted(undone, "failed or cancelled step"),
    counted(children, "child job"),
  ]
    .flat()
    .join(" and ");
  return session.confirm(`Run ${what} again, including any side effects?`, { inScripts: true });
}

function counted(count: number, noun: string): string[] {
  return count === 0 ? [] : [`${count} ${noun}${count === 1 ? "" : "s"}`];
}

function listOf(title: string, steps: readonly PreviewedStep[]): string[] {
  const names = steps.slice(0, listedMax).map(({ name, state }) => `${oneLine(name)} (${state})`);
  if (steps.length > listedMax) names.push(`and ${steps.length - listedMax} more`);
  return steps.length === 0 ? [] : [`  ${title}: ${names.join(", ")}`];
}
