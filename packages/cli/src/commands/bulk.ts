// `corvo bulk` applies one action to many jobs. With a filter, it first requests a preview, and then sends the
// preview's token so that exactly the previewed jobs change. After a deletion, it counts the jobs that still match.

import type { PreviewBulkResponse } from "@corvo/gen/corvo/rest-types.js";
import type { ApiRequest, ApiResponse } from "../core/client.js";
import { type CommandSpec, durationFlagMs, type Flags, flagValue, requestIdFlag } from "../core/command.js";
import { exitCodes, Failure, ServerError, usageFailure } from "../core/failure.js";
import { withSeen } from "../core/seen-job.js";
import type { Session } from "../core/session.js";
import { checkFilter, filterFlags, readFilter } from "../input/filters.js";
import { jobIdsOnStdin } from "../input/jobs.js";
import { readJsonObject } from "../input/json-input.js";
import { integerFlag, jobStates, parseChoice, priorities } from "../input/values.js";
import { encodeObject, RawJson } from "../text/json.js";
import { type BulkEnd, reportSkipped, watchOperation } from "./bulk-operations.js";

/** The maximum number of job IDs per request. About 500,000 would fit. */
const idsPerCall = 400_000;
/** The same for jobs that are sent with what a search has shown of them. */
const seenJobsPerCall = 10_000;
/** The maximum number of queue and state groups that a preview prints. */
const groupsShown = 8;
/** Each try gives the search index five seconds to catch up with a deletion. */
const recountTriesMax = 12;

const actions = ["retry", "delete", "cancel", "move", "requeue", "change_priority", "hold", "approve", "reject"];

export const bulk: CommandSpec = {
  name: "bulk",
  args: "<action>",
  summary: "retry, cancel, move or delete many jobs at once",
  mutates: true,
  examples: [
    "corvo search --state dead | corvo bulk retry",
    "corvo bulk retry --state parked --yes",
    "corvo bulk cancel --queue emails.send --state pending --yes",
    "corvo bulk move --where 'queue:emails.* age>1d' --to emails.slow --yes",
    `corvo bulk retry --filter '{"queue": "emails.send", "state": ["dead"]}' --dry-run`,
  ],
  flags: [
    ...filterFlags.map((flag) =>
      flag.flags.startsWith("--priority") ? { ...flag, flags: "--with-priority <name>" } : flag,
    ),
    {
      flags: "--filter <json>",
      mayBeEmpty: true,
      description: "select jobs with a search filter, given as JSON or @file",
    },
    { flags: "--to <queue>", description: "queue to move the jobs to (required for move)" },
    { flags: "--priority <name>", description: "new priority for the jobs (required for change_priority)" },
    {
      flags: "--force",
      description: "cancel or delete workflows at once, and leave their work in place instead of undoing it",
    },
    {
      flags: "--if-state <state>",
      repeated: true,
      description: "skip the jobs on standard input that are in another state (can be repeated)",
    },
    { flags: "--expect <n>", description: "change nothing unless exactly this many jobs are selected" },
    { flags: "--max <n>", description: "change nothing if more than this many jobs are selected" },
    {
      flags: "--spread <duration>",
      description: "spread the changes evenly over this period, up to 24h (default: as fast as possible)",
    },
    {
      flags: "--note <text>",
      mayBeEmpty: true,
      description: "reason for the change, recorded in the audit log and in each job's events",
    },
    { flags: "--async", description: "run as a background operation on the server, and show its progress" },
    { flags: "--detach", description: "start a background operation and return immediately" },
    requestIdFlag,
  ],
  notes: [
    "The action is retry, delete, cancel, move, requeue, change_priority, hold, approve or reject. Jobs whose state does not allow the action are skipped. The filter of a retry must name the states, and a retry of listed jobs skips completed ones unless --if-state names that state.",
    "If you select jobs with a filter, Corvo first shows how many match. It then changes exactly those jobs, even if more start to match in the meantime. Use --dry-run to see the matches without changing them.",
    "On a terminal, you are asked to confirm before the matching jobs are changed, unless you pass --yes. A script must pass --yes to delete jobs by filter, or to cancel or reject jobs by a filter that names no queue. If you saved this server with corvo context set --production, a script needs --yes for every filter.",
    "Without a filter, the jobs are read from standard input: either one ID per line, or the output of corvo search. A job that has changed since that search is skipped.",
    "The exit code is 7 if any job was skipped, or if jobs still match the filter after a deletion.",
  ],
  async run(session, [named], flags) {
    const action = parseChoice("action", named, actions);
    const to = flagValue(flags, "to");
    if (action === "move" && !to)
      throw usageFailure("move needs --to, the target queue", "for example --to emails.slow");
    if (action !== "move" && to !== undefined) throw usageFailure("--to can only be used with the move action");
    if (flags.force && action !== "cancel" && action !== "delete")
      throw usageFailure("--force can only be used with the cancel or delete action");
    const filter = await selectedFilter(session, flags);
    const spread = flagValue(flags, "spread");
    const change = {
      action,
      move_to_queue: to,
      priority: newPriority(action, flags),
      force: flags.force,
      spread_ms: spread === undefined ? undefined : durationFlagMs("--spread", spread),
      note: flagValue(flags, "note"),
      async: flags.async || flags.detach,
      if_state: (flags.ifState as string[] | undefined)?.map((state) => parseChoice("--if-state", state, jobStates)),
    };
    if (filter !== undefined && change.if_state !== undefined)
      throw usageFailure("--if-state is for jobs on standard input", "in a filter, use --state");
    if (filter === undefined) {
      const ids = await jobIdsOnStdin(session);
      if (ids === undefined) throw usageFailure("no job IDs provided (pipe from search or use --filter)");
      checkCount(ids.length, [], flags);
      if (ids.length === 0) session.note("the search found no jobs: nothing to do");
      return await executeByIds(session, change, ids, flags);
    }
    const selection = { action, filter, force: flags.force };
    const preview = await session.client.call("previewBulk", selection, waitFor(filter));
    const plan = preview.body;
    checkCount(plan.count, groupLines(plan), flags);
    if (session.dryRun) return printDryRun(session, action, preview);
    if (plan.count > 0) {
      session.note([planLine(action, plan), ...groupLines(plan), ...messageLines(plan)].join("\n"));
      const inScripts = !destructiveActions.has(action) || (action !== "delete" && namesQueue(filter));
      if (!(await session.confirm(`${action} ${jobs(plan.count)}?`, { inScripts }))) return exitCodes.failed;
    }
    const end = await execute(session, { ...change, token: plan.token, expected_count: plan.count }, flags);
    if (end.exitCode === exitCodes.interrupted) return end.exitCode;
    const isDeletionOver = action === "delete" && end.logIndex !== undefined;
    const hasRemains = isDeletionOver && (await reportRemains(session, { ...selection, min_index: end.logIndex }));
    // The server has warned of the damaged jobs, which may match as well.
    return hasRemains || plan.damaged_job_ids?.length ? exitCodes.partly : end.exitCode;
  },
};

async function executeByIds(session: Session, change: ApiRequest<"bulk">, ids: string[], flags: Flags) {
  let worst: number = exitCodes.ok;
  const perCall = session.seenJobs.size > 0 ? seenJobsPerCall : idsPerCall;
  for (let at = 0; at < ids.length; at += perCall) {
    const job_ids = ids.slice(at, at + perCall);
    const shown = job_ids.flatMap((id) => session.seenJobs.get(id) ?? []);
    const { exitCode } = await withSeen(shown.length > 0 ? shown : undefined, (seen) =>
      execute(session, { ...change, job_ids, seen }, flags, at / perCall),
    );
    if (exitCode === exitCodes.interrupted) return exitCode;
    worst ||= exitCode;
  }
  return worst;
}

/** Says how many jobs match the filter of a deletion that has ended, and reports whether any do. */
async function reportRemains(session: Session, request: ApiRequest<"previewBulk">): Promise<boolean> {
  const left = await recount(session, request);
  if (left.count === 0) return false;
  const verb = left.count === 1 ? "matches" : "match";
  session.note([`${jobs(left.count)} still ${verb} the filter`, ...groupLines(left)].join("\n"));
  if (left.eligible > 0) session.hint("run the command again to delete the jobs that have arrived in the meantime");
  return true;
}

async function recount(session: Session, request: ApiRequest<"previewBulk">): Promise<PreviewBulkResponse> {
  for (let tries = 1; ; tries++) {
    try {
      return (await session.client.call("previewBulk", request, waitFor(request.filter))).body;
    } catch (cause) {
      const isBehind = cause instanceof ServerError && cause.reason === "BEHIND";
      if (!isBehind || tries === recountTriesMax) throw cause;
    }
  }
}

/** The actions that scripts may have to confirm with --yes, because they discard work. */
const destructiveActions: ReadonlySet<string> = new Set(["delete", "cancel", "reject"]);
const namesQueue = (filter: RawJson): boolean => Boolean((JSON.parse(filter.text) as { queue?: string }).queue);

const jobs = (n: number): string => `${n.toLocaleString("en-US")} ${n === 1 ? "job" : "jobs"}`;

/** Returns the filter from `--filter`, or from `--where` and the search flags. Returns undefined if there is none. */
async function selectedFilter(session: Session, flags: Flags): Promise<RawJson | undefined> {
  const conditions = await readFilter(session, { ...flags, priority: flags.withPriority });
  const some = Object.values(conditions).some((value) => value !== undefined);
  const given = flagValue(flags, "filter");
  if (given === undefined) return some ? new RawJson(encodeObject(conditions)) : undefined;
  if (some) throw usageFailure("--filter cannot be combined with --where or other filter flags");
  // As in Corvo 0.3, an empty --filter selects only the jobs on standard input.
  if (given === "") return undefined;
  const filter = await readJsonObject(session.io, "--filter", given, '{"queue": "emails.send"}');
  if (/^\{\s*\}$/.test(filter.text))
    throw usageFailure("an empty filter would match all jobs", 'add a condition: --filter \'{"queue": "…"}\'');
  checkFilter(filter);
  return filter;
}

function newPriority(action: string, flags: Flags): string | undefined {
  const given = flagValue(flags, "priority");
  if (given === undefined && action === "change_priority")
    throw usageFailure("change_priority needs --priority", `use one of: ${priorities.join(", ")}`);
  if (given === undefined) return undefined;
  if (action !== "change_priority")
    throw usageFailure(
      "--priority can only be used with the change_priority action",
      `to select jobs by priority: --with-priority ${given}`,
    );
  return parseChoice("--priority", given, priorities);
}

/** Throws if the number of matching jobs violates `--expect` or `--max`. */
function checkCount(count: number, detail: string[], flags: Flags): void {
  const expect = flagValue(flags, "expect");
  const max = flagValue(flags, "max");
  if (expect !== undefined && count !== integerFlag("--expect", expect))
    throw new Failure(exitCodes.wrongState, `the selection has ${jobs(count)}, not ${expect}; nothing was changed`, {
      detail,
    });
  if (max !== undefined && count > integerFlag("--max", max))
    throw new Failure(exitCodes.limit, `the selection has ${jobs(count)}, more than ${max}; nothing was changed`, {
      detail,
    });
}

function groupLines(plan: PreviewBulkResponse): string[] {
  const lines = plan.groups.slice(0, groupsShown).map(({ queue, state, count, hold_kind }) => {
    return `  ${count.toLocaleString("en-US")} ${state}${hold_kind ? ` (${hold_kind})` : ""} in ${queue}`;
  });
  const rest = plan.groups.slice(groupsShown).reduce((sum, group) => sum + group.count, 0);
  return rest > 0 ? [...lines, `  ${rest.toLocaleString("en-US")} in other queues and states`] : lines;
}

/** Shows what an error group's jobs have failed with, because one group can have more than one cause. */
function messageLines({ count: total, error_messages: messages = [] }: PreviewBulkResponse): string[] {
  if (messages.length === 0) return [];
  const lines = messages.map(
    ({ message, count }) => `  ${count.toLocaleString("en-US")} with ${JSON.stringify(message)}`,
  );
  const rest = messages.reduce((left, { count }) => left - count, total);
  if (rest > 0) lines.push(`  and ${rest.toLocaleString("en-US")} more`);
  return [messages.length > 1 ? "errors (select one with --error-message):" : "error:", ...lines];
}

function planLine(action: string, { count, eligible }: PreviewBulkResponse): string {
  const skipped = count - eligible;
  const fits = skipped > 0 ? `; ${jobs(skipped)} will be skipped because of their state` : "";
  return `${action}: ${jobs(count)}${fits}`;
}

function printDryRun(session: Session, action: string, response: ApiResponse<PreviewBulkResponse>): void {
  const plan = response.body;
  if (session.output === "name") return session.lines(plan.sample ?? []);
  if (session.output !== "table" || session.outputJson) return session.printChange(response, plan.token, "");
  session.lines([planLine(action, plan), ...groupLines(plan), ...messageLines(plan), "nothing was changed (dry run)"]);
}

/** A filter on payloads or errors makes the server read all of them, which can take minutes. */
function waitFor(filter: unknown, otherwiseMs = 0): { serverWaitMs: number } {
  const text = filter instanceof RawJson ? filter.text : JSON.stringify(filter ?? {});
  return { serverWaitMs: /"(payload_contains|payload_jq|error_contains)"/.test(text) ? 3_600_000 : otherwiseMs };
}

/** Sends the action and reports its outcome. `part` numbers the requests of a list that is too long for one. */
async function execute(session: Session, request: ApiRequest<"bulk">, flags: Flags, part = 0): Promise<BulkEnd> {
  const given = flagValue(flags, "requestId");
  const requestId = given && part > 0 ? `${given}/${part + 1}` : given;
  const response = await session.client.call(
    "bulk",
    { ...request, request_id: requestId },
    waitFor(request.filter, 60_000),
  );
  const { affected = 0, duration_ms: ms = 0, bulk_operation_id: id, skipped } = response.body;
  const watches = id !== undefined && flags.detach !== true;
  if (session.outputJson) session.indented(response.text);
  else if (!watches)
    session.printChange(
      response,
      id ?? String(affected),
      id ? `Bulk operation ${id} started` : `Affected: ${affected} jobs (${Math.round(ms)}ms)`,
    );
  // For a background operation, these are the IDs that it has left out from the start.
  const exitCode = reportSkipped(session, request.action, skipped);
  if (!watches) return { exitCode, logIndex: id === undefined ? (response.logIndex ?? 0) : undefined };
  const end = await watchOperation(session, id, !session.outputJson);
  return { ...end, exitCode: end.exitCode || exitCode };
}
