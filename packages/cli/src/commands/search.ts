// `corvo search` and `corvo list` find jobs by filter. They differ only in their default output format.

import type { JobSummary } from "@corvo/gen/corvo/rest-types.js";
import type { ApiRequest } from "../core/client.js";
import type { CommandSpec, FlagSpec, Flags } from "../core/command.js";
import { Session } from "../core/session.js";
import { filterFlags, readFilter } from "../input/filters.js";
import { limitFlag, type PagedListing, printPages, stringField } from "../output/pages.js";
import { noteIfSharded } from "../output/shards.js";
import type { Column } from "../output/table.js";
import { attempts } from "../text/format.js";

const searchFlags: readonly FlagSpec[] = [
  ...filterFlags,
  limitFlag(50),
  {
    flags: "--sort <field>",
    mayBeEmpty: true,
    description: "field to sort by: created_at, priority, started_at, completed_at or attempt (default: created_at)",
  },
  { flags: "--order <order>", mayBeEmpty: true, description: "sort order: asc or desc (default: desc)" },
];

/** Says how to request the pages of a search. `onTerminal` is the number of jobs that a terminal gets by default. */
export function searchPages(session: Session, conditions: ApiRequest<"searchJobs">, onTerminal = 50) {
  return {
    rowsField: "jobs",
    pageMax: 1000,
    call: (limit: number | undefined, cursor?: string, shown = 0) =>
      session.client.call("searchJobs", {
        ...conditions,
        limit: limit ?? onTerminal - shown,
        cursor,
        allow_partial: true,
      }),
    next: (response: Map<string, string>) => stringField(response, "cursor"),
  };
}

async function matchingJobs(session: Session, flags: Flags): Promise<PagedListing<JobSummary>> {
  const filter = await readFilter(session, flags);
  const request = { ...filter, sort: flags.sort || undefined, order: flags.order || undefined };
  return { ...searchPages(session, request), columns: jobColumns(session), empty: "No jobs found" };
}

export const search: CommandSpec = {
  name: "search",
  summary: "search for jobs and print them as JSON",
  list: true,
  watch: true,
  examples: [
    "corvo search --queue emails.send --state dead,held",
    "corvo search --state dead --error-contains timeout | corvo bulk retry",
    "corvo search --tag tenant=acme --payload-jq '.user.id == 42' -o json",
  ],
  flags: searchFlags,
  notes: [
    "A job must match all filters. On a terminal, the first 50 matches are shown. A pipe or file receives all matches, so piping the output into corvo bulk acts on every matching job.",
    "For a table, use corvo list or -o table. For job IDs only, one per line, use -o name. With this command, --output-json also prints only IDs.",
  ],
  async run(session, _args, flags) {
    // Corvo 0.3 prints IDs with a flag that means JSON in all other commands.
    const shown = session.outputJson
      ? new Session(session.io, { ...session.flags, output: "name" }, session.context)
      : session;
    return printPages(shown, flags, { ...(await matchingJobs(session, flags)), indented: true });
  },
};

export const listJobs: CommandSpec = {
  ...search,
  name: "list",
  summary: "list jobs in a table, optionally filtered",
  examples: ["corvo list", "corvo list --state active --queue emails.send", "corvo list --fields id,state,tags.tenant"],
  notes: ["A job must match all filters. Run corvo help filters for the syntax of --where."],
  async run(session, _args, flags) {
    await printPages(session, flags, await matchingJobs(session, flags));
    await noteIfSharded(session);
  },
};

function jobColumns(session: Session): Column<JobSummary>[] {
  const { colors } = session;
  const paints: Record<string, (text: string) => string> = {
    dead: colors.red,
    parked: colors.red,
    held: colors.yellow,
    active: colors.green,
  };
  return [
    { title: "JOB", value: (job) => job.id },
    { title: "QUEUE", value: (job) => job.queue },
    { title: "STATE", value: (job) => job.state, paint: (state, job) => paints[job.state]?.(state) ?? state },
    { title: "ATTEMPT", value: attempts, right: true },
    { title: "CREATED", value: (job) => session.time(job.created_at) },
    { title: "HOLDS", value: (job) => job.holds?.map(({ kind }) => kind).join(), wide: true },
    { title: "KEY", value: (job) => job.unique_key, wide: true },
    { title: "GROUP", value: (job) => job.flow?.group, wide: true },
    { title: "SEQUENCE", value: (job) => job.flow?.sequence?.key, wide: true },
    { title: "TAGS", value: (job) => (job.tags === undefined ? "-" : JSON.stringify(job.tags)), wide: true },
    { title: "OPTIONS", value: (job) => JSON.stringify(job.options), wide: true },
    { title: "DETAILS", value: detailsOf, cut: true },
  ];
}

/** Completes a job's state, as in `waiting` "for signal packed" or `dead` "rolled back". */
function detailsOf({
  state,
  awaited,
  undo_count: undos = 0,
  undone_count: undone = 0,
  last_error,
}: JobSummary): string {
  if (state === "waiting" && awaited) return `for ${awaited.waiting_for} ${awaited.name}`;
  if (state === "rolling_back") return `${undone} of ${undos} undone`;
  const hasRolledBack = undone === undos && (state === "dead" || state === "cancelled");
  const rollback = hasRolledBack ? "rolled back" : `${undone} of ${undos} undone`;
  const hasError = state === "parked" || state === "dead";
  return [undone > 0 && rollback, hasError && last_error].filter(Boolean).join(": ");
}
