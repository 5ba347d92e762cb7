// `corvo schedule list` and `corvo schedule` manage recurring jobs.

import { type CommandGroup, type CommandSpec, requestIdFlag } from "../core/command.js";
import { usageFailure } from "../core/failure.js";
import { jobFlags, putSchedule, readJob, scheduleFlags } from "../input/job-options.js";
import { readJsonObject } from "../input/json-input.js";
import { noteIfSharded } from "../output/shards.js";
import { rawFields } from "../text/json.js";
import { declared, rpcCommand } from "./rpc-command.js";

const listSchedules = rpcCommand("listSchedules", {
  command: "list",
  summary: "list schedules and their next run times",
  examples: ["corvo schedule list"],
  table: (session) => ({
    empty: "No schedules. Create one: corvo schedule set nightly '30 2 * * *' reports.build",
    columns: [
      { title: "NAME", value: (row) => row.name },
      { title: "WHEN", value: (row) => row.cron },
      { title: "ZONE", value: (row) => (row.cron.startsWith("@every") ? "-" : row.timezone) },
      { title: "QUEUE", value: (row) => row.job?.queue },
      { title: "NEXT", value: (row) => (row.paused ? "paused" : session.time(row.next_run_at)) },
      { title: "LAST", value: (row) => session.time(row.last_run_at) },
      { title: "RUNS", value: (row) => row.runs },
      { title: "OUTCOME", value: (row) => row.recent_outcomes?.[0] },
      { title: "SET", value: (row) => row.set, wide: true },
      { title: "SKIPPED", value: (row) => row.skipped, wide: true },
      { title: "MISSED", value: (row) => row.missed, wide: true },
      { title: "OVERLAP", value: (row) => row.overlap, wide: true },
    ],
  }),
  after: (_, { session }) => noteIfSharded(session),
});

const set: CommandSpec = {
  name: "set",
  args: "<name> <when> <queue> [payload]",
  usage: "[options] <name> <when> <queue> [payload | @file | -]",
  summary: "create or change a schedule",
  mutates: true,
  examples: [
    `corvo schedule set nightly '30 2 * * *' reports.build '{"kind": "daily"}' --timezone Europe/Madrid`,
    "corvo schedule set beat '@every 5m' health.check --overlap skip --jitter 10s",
    "corvo schedule set weekly @weekly reports.build --priority high --max-attempts 5 -o json",
  ],
  flags: [
    ...scheduleFlags.specs,
    {
      flags: "--paused",
      description: "pause the schedule; if you omit this flag, an already paused schedule stays paused",
    },
    { flags: "--description <text>", mayBeEmpty: true, description: "text that explains what the schedule is for" },
    { flags: "--reset", description: "reset the settings that you leave out, instead of keeping their values" },
    ...jobFlags,
    requestIdFlag,
  ],
  notes: [
    "<when> is a cron expression with five fields, or six if the first field is seconds. You can also use @hourly, @daily, @weekly, @monthly, @yearly, or an interval such as '@every 5m'.",
    "When you change a schedule, the payload and the settings that you leave out keep their values. If you change <when> or --timezone, the new timing applies only to future runs.",
  ],
  async run(session, [name, cron, queue, payload], flags) {
    const job = await readJob(session, queue, payload, flags);
    await putSchedule(session, flags, { name, cron, job, paused: flags.paused, description: flags.description });
  },
};

const next = rpcCommand("nextRuns", {
  command: "next <name-or-expression=name>",
  summary: "show the upcoming run times of a schedule or cron expression",
  examples: ["corvo schedule next nightly", "corvo schedule next '30 2 * * *' --timezone Europe/Madrid --count 3"],
  omit: ["cron"],
  overrides: {
    timezone: {
      flag: "timezone <name>",
      description: "time zone for a cron expression, for example Europe/Madrid (default: UTC)",
    },
  },
  prepare({ request }) {
    if (/[\s@]/.test(String(request.name))) Object.assign(request, { cron: request.name, name: undefined });
    else if (request.timezone)
      throw usageFailure("--timezone needs a cron expression, because a schedule has its own zone");
  },
  print({ runs }, session) {
    session.lines(runs);
    if (runs.length === 0) session.note("no further runs");
  },
});

const exampleSet = '{"schedules": [{"name": "nightly", "cron": "@daily", "job": {"queue": "reports.build"}}]}';

const declare: CommandSpec = {
  name: "declare",
  args: "<set> <schedules>",
  usage: "[options] <set> <schedules | @file | ->",
  summary: "create, update and delete a named set of schedules in one step",
  mutates: true,
  examples: [`corvo schedule declare reports '${exampleSet}'`, `corvo schedule declare reports '{"schedules": []}'`],
  flags: [
    { flags: "--take-over", description: "move existing schedules with the same names into the set" },
    requestIdFlag,
  ],
  notes: [
    "This atomically creates or updates the schedules that you pass, and deletes all other schedules in the set. Each schedule has the same fields as the body of POST /api/v1/schedules.",
    "Do not use this command for a set that your workers declare in code. The workers would overwrite your changes after about a minute.",
  ],
  async run(session, [set, given], flags) {
    const { text: json } = await readJsonObject(session.io, "schedules", given, exampleSet);
    if (!Array.isArray(JSON.parse(json).schedules))
      throw usageFailure('the JSON must contain an array named "schedules"', `for example ${exampleSet}`);
    const request = {
      take_over: flags.takeOver,
      ...rawFields(json),
      name: set,
      force: true,
      allow_empty: true,
      request_id: flags.requestId,
    };
    const response = await session.client.call("declareSchedules", request);
    const { created, updated, deleted } = response.body;
    session.printChange(
      response,
      set,
      `Set ${set} declared: ${created} created, ${updated} updated, ${deleted} deleted`,
    );
  },
};

export const scheduleGroup: CommandGroup = {
  name: "schedule",
  summary: "manage recurring jobs",
  subcommands: [
    ...[listSchedules, declared("schedule show"), set, next],
    ...["pause", "resume", "run", "delete"].map((name) => declared(`schedule ${name}`)),
    declare,
  ],
};
