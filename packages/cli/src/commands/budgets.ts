// `corvo budget` manages spending limits for queues, tags and the whole server.

import type { CommandGroup } from "../core/command.js";
import { usageFailure } from "../core/failure.js";
import { guardQueueName, rejectWildcard } from "../input/queues.js";
import { type FieldOverride, parseField } from "../input/request-flags.js";
import { rpcCommand } from "./rpc-command.js";

const listBudgets = rpcCommand("listBudgets", {
  command: "list",
  summary: "list budgets; -o wide adds today's spending",
  examples: ["corvo budget list", "corvo budget list -o wide"],
  table: (session) => ({
    columns: [
      { title: "SCOPE", value: (row) => row.scope },
      { title: "TARGET", value: (row) => row.target },
      { title: "DAILY_USD", value: (row) => row.daily_usd },
      { title: "PER_JOB_USD", value: (row) => row.per_job_usd },
      {
        title: "ON_EXCEED",
        value: (row) => row.on_exceed,
        paint: (cell, row) => (row.exceeded ? session.colors.yellow(cell) : cell),
      },
      { title: "SPENT_TODAY", value: (row) => (row.spent_usd ?? 0).toFixed(4), right: true, wide: true },
      { title: "RESERVED", value: (row) => (row.reserved_usd ?? 0).toFixed(4), right: true, wide: true },
      { title: "EXCEEDED", value: (row) => (row.exceeded ? "yes" : "no"), wide: true },
      { title: "RESETS", value: (row) => session.time(row.resets_at), wide: true },
      { title: "NAMESPACE", value: (row) => row.namespace ?? "all", wide: true },
    ],
    name: (row) => `${row.scope}/${row.target}`,
    empty: "No budgets configured",
  }),
});

const limitFlag = (flag: string): FieldOverride => ({
  flag,
  parse: (given, session, label) =>
    given === "none" ? null : parseField(session, { name: flag, kind: "number", help: [] }, label, given),
});

const setBudget = rpcCommand("setBudget", {
  command: "set <scope> [target]",
  summary: "create or change a budget",
  examples: [
    "corvo budget set queue agents.research --daily 10 --per-job 1.25",
    "corvo budget set tag tenant:acme --daily 5 --on-exceed hold",
    "corvo budget set global --daily 25 --on-exceed alert_only",
  ],
  notes: [
    "The scope is queue, tag or global. The target is a queue name, or a tag written as key:value. A global budget has no target. A new budget needs --daily, --per-job or both.",
    "Settings that you do not pass stay as they are. To remove one of the two limits, pass --daily none or --per-job none.",
    "Jobs held by a daily budget resume on the next day (UTC), when you raise the limit, or when you approve them.",
    "A budget covers one namespace. With --all-namespaces, all namespaces share it, so any of them can use it up.",
  ],
  omit: ["namespace", "remove_daily_usd", "remove_per_job_usd"],
  overrides: {
    daily_usd: limitFlag("daily"),
    per_job_usd: limitFlag("per-job"),
    on_exceed: { flag: "on-exceed <action>", mayBeEmpty: true },
  },
  async prepare({ session, request }) {
    const target = completeTarget(request);
    if (request.scope === "queue") {
      rejectWildcard(target);
      await guardQueueName(session, target, `corvo budget set queue ${target}`);
    }
    for (const name of ["daily_usd", "per_job_usd"] as const)
      if (request[name] === null) request[`remove_${name}`] = true;
  },
  name: (_, { request }) => `${request.scope}/${request.target}`,
  success: (_, { request }) => `Budget set for ${request.scope}:${request.target}`,
  after(_, { session, request }) {
    if (request.scope === "global") return;
    const missing =
      request.scope === "tag" ? "what was spent earlier" : "what child jobs spent in other queues earlier";
    if (typeof request.daily_usd === "number") session.note(`note: a new budget does not count ${missing} today`);
    if (typeof request.per_job_usd === "number")
      session.note("note: a new per-job limit does not cover finished jobs, so it limits their children separately");
  },
});

const deleteBudget = rpcCommand("deleteBudget", {
  command: "delete <scope> [target]",
  summary: "delete a budget",
  examples: [
    "corvo budget delete queue agents.research",
    "corvo budget delete tag tenant:acme",
    "corvo budget delete global",
  ],
  notes: ["Jobs held by the budget resume. Deleting a budget that does not exist is not an error."],
  omit: ["namespace"],
  prepare: ({ request }) => completeTarget(request),
  name: (_, { request }) => `${request.scope}/${request.target}`,
  success: (_, { request }) => `Budget deleted for ${request.scope}:${request.target}`,
});

/** Checks and returns the request's target. For a global budget, it sets the target `*` if none was given. */
function completeTarget(request: { scope?: string; target?: string }): string {
  if (request.scope === "global") request.target ||= "*";
  const { scope, target } = request;
  if (!target) throw usageFailure(`a ${scope} budget needs a target`, "corvo budget set queue emails.send --daily 10");
  return target;
}

export const budgetGroup: CommandGroup = {
  name: "budget",
  summary: "limit spending per queue, per tag or for the whole server",
  // Corvo 0.3 requires a target even for a global budget, so scripts may pass an empty one.
  subcommands: [
    listBudgets,
    ...[setBudget, deleteBudget].map((spec) => Object.assign(spec, { argsMayBeEmpty: ["target"] })),
  ],
};
