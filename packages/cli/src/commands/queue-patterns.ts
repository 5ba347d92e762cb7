// Adds --pattern to the commands that pause, resume, clear and delete a queue.

import { type CommandSpec, type Flags, flagValue } from "../core/command.js";
import { exitCodes, usageFailure } from "../core/failure.js";
import type { Session } from "../core/session.js";
import { plural } from "../text/format.js";

type PatternAction = (session: Session, pattern: string, flags: Flags) => ReturnType<CommandSpec["run"]>;

/** Returns a function that lets a command take a pattern instead of its queue. */
function byPattern(description: string, exampleFlags: string, act: PatternAction) {
  return (spec: CommandSpec): CommandSpec => ({
    ...spec,
    extends: spec,
    args: "[queue]",
    usage: "[options] (<queue> | --pattern <pattern>)",
    examples: [...spec.examples, `corvo queue ${spec.name} --pattern 'thumbnails.*'${exampleFlags}`],
    flags: [{ flags: "--pattern <pattern>", description }, ...(spec.flags ?? [])],
    async run(session, args, flags) {
      const pattern = flagValue(flags, "pattern");
      if (pattern === undefined && args[0] === undefined)
        throw usageFailure('missing required argument "queue"', `corvo queue ${spec.name} --help`);
      if (pattern === undefined) return await spec.run(session, args, flags);
      if (args[0] !== undefined)
        throw usageFailure(
          "pass either a queue or --pattern",
          "put the pattern in quotes, so that the shell does not expand it",
        );
      return await act(session, pattern, flags);
    },
  });
}

/** The response to a dry run has no count. */
const matching = (pattern: string, matched = 0): string => `${plural(matched, "queue")} matching ${pattern}`;

export const pausingPatterns = byPattern(
  "pause all matching queues, including those that are created later",
  "",
  async (session, pattern, flags) => {
    const response = await session.client.call("pauseQueues", {
      pattern,
      note: flags.note,
      request_id: flags.requestId,
    });
    session.printChange(
      response,
      pattern,
      `Paused ${matching(pattern, response.body.matched)}. New queues that match will be paused too.`,
    );
  },
);

export const resumingPatterns = byPattern(
  "undo an earlier corvo queue pause that used this pattern",
  "",
  async (session, pattern, flags) => {
    const request = { pattern, pause_id: flagValue(flags, "pauseId"), request_id: flags.requestId };
    const response = await session.client.call("resumeQueues", request);
    const { matched = 0, still_paused = 0 } = response.body;
    const rest = still_paused
      ? `. ${plural(still_paused, "queue stays", "queues stay")} paused by name or by another pattern.`
      : "";
    session.printChange(response, pattern, `Resumed ${matching(pattern, matched - still_paused)}${rest}`);
  },
);

export const clearingPatterns = byPattern(
  "clear all matching queues; scripts must also pass --yes",
  " --yes",
  async (session, pattern, flags) => {
    const include_workflows = flags.includeWorkflows === true;
    const keep_delayed = flags.keepDelayed === true;
    const choices = { pattern, confirm: pattern, include_workflows, keep_delayed };
    const dryRun = { ...choices, validate_only: true };
    const counted = asksFirst(session) ? (await session.client.call("clearQueues", dryRun)).body : undefined;
    const queues = counted ? matching(pattern, counted.matched) : `all queues matching ${pattern}`;
    if (!(await session.confirm(clearQuestion(counted, queues, choices)))) return exitCodes.failed;
    const request = { ...choices, token: counted?.token, request_id: flags.requestId };
    const response = await session.client.call("clearQueues", request);
    session.printChange(
      response,
      pattern,
      `Cleared ${matching(pattern, response.body.matched)}${keptText(response.body.kept, request)}`,
      clearForecast(response.body),
    );
    noteDeleted(session, response.body.deleted);
    return session.dryRun ? exitCodes.ok : clearExitCode(response.body.kept, keep_delayed);
  },
);

export const asksFirst = (session: Session): boolean => session.canAsk && !session.dryRun;

export function clearQuestion(
  counted: { would_delete?: number } | undefined,
  queues: string,
  { include_workflows, keep_delayed }: Record<string, unknown>,
): string {
  const jobs = counted ? plural(counted.would_delete ?? 0, "waiting job") : "the pending and scheduled jobs";
  const workflows = `${include_workflows ? "including" : "except for"} started workflows`;
  return `Delete ${jobs} of ${queues}, ${workflows}?${keep_delayed ? " Delayed jobs are kept." : ""}`;
}

/** The count is a note, because scripts for Corvo 0.3 expect the line on standard output as it is. */
export function noteDeleted(session: Session, deleted: number | undefined): void {
  if (deleted !== undefined) session.note(`Deleted ${plural(deleted, "job")}`);
}

export function clearForecast({ would_delete = 0, kept = 0 }: { would_delete?: number; kept?: number }): string {
  return `would delete ${plural(would_delete, "job")} and keep ${kept}`;
}

/** The jobs of started workflows are skipped, unlike the delayed jobs that the user has asked to keep. */
export function clearExitCode(kept: number | undefined, keepsDelayed: boolean): number {
  return kept && !keepsDelayed ? exitCodes.partly : exitCodes.ok;
}

export function keptText(kept: number | undefined, { keep_delayed, token }: Record<string, unknown>): string {
  if (keep_delayed) return `. Kept ${plural(kept ?? 0, "job")}.`;
  if (kept && token) return `. Kept ${plural(kept, "job")} of started workflows, or from after the question.`;
  return kept ? `. Kept ${plural(kept, "job")} of started workflows, which --include-workflows would delete.` : "";
}

export const destroyingPatterns = byPattern(
  "delete all matching queues",
  " --confirm",
  async (session, pattern, flags) => {
    if (flags.confirm !== true && !session.yes && !session.dryRun)
      throw usageFailure(
        `use --confirm to delete all queues matching ${pattern} and all their jobs`,
        "list them first with corvo queue list --pattern",
      );
    const response = await session.client.call("destroyQueues", {
      pattern,
      confirm: pattern,
      request_id: flags.requestId,
    });
    const queues = matching(pattern, response.body.matched);
    session.printChange(response, pattern, `Destroyed ${queues}`, `would destroy ${queues}`);
  },
);
