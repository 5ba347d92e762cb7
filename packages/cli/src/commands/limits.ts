// `corvo limit list` and `corvo limit` manage the concurrency and rate limits that apply to each key, such as a customer,
// separately.

import type { Limit, LimitKey, LimitOverride } from "@corvo/gen/corvo/rest-types.js";
import {
  type CommandGroup,
  type CommandSpec,
  durationFlagMs,
  type Flags,
  flagValue,
  requestIdFlag,
} from "../core/command.js";
import { ServerError, usageFailure } from "../core/failure.js";
import type { Session } from "../core/session.js";
import { guardQueueName, rejectWildcard } from "../input/queues.js";
import { integerFlag, rejectTogether } from "../input/values.js";
import { noteIfSharded } from "../output/shards.js";
import { plural, shortDuration } from "../text/format.js";
import { declared, rpcCommand } from "./rpc-command.js";

/** The values that a limit and a key have in common. */
type Capacity = LimitOverride;

const unitsMax = 1_000_000_000;

const rateText = ({ rate, period_ms }: Capacity): string | undefined =>
  rate ? `${rate}/${shortDuration(period_ms || 1000)}` : undefined;

/** Describes a capacity, for example as `5 at a time, 10/1s with a burst of 3`. */
function capacityText(capacity: Capacity): string {
  const { concurrency, rate, burst } = capacity;
  const parts = [concurrency && `${concurrency} at a time`, rate && `${rateText(capacity)} with a burst of ${burst}`];
  return parts.filter(Boolean).join(", ") || "unlimited";
}

type BreakerOptions = Pick<Limit, "breaker" | "breaker_failures" | "breaker_give_up_ms">;

const breakerText = ({ breaker_failures = 0, breaker_give_up_ms = 0 }: BreakerOptions): string =>
  `trips after ${plural(breaker_failures, "failure")}, and gives up after ${shortDuration(breaker_give_up_ms)}`;

/** Names a limit's key in a message. */
const keyText = (name: unknown, key: unknown): string => `Limit ${name}, ${key ? `key ${key}` : "jobs without a key"}`;

const listLimits = rpcCommand("listLimits", {
  command: "list",
  summary: "list the limits that apply per key, and how many jobs are waiting for them",
  examples: ["corvo limit list"],
  notes: [
    "CONCURRENCY and RATE apply to each key separately. IN USE is the sum of the units that running jobs use over all keys. FULL, PAUSED and TRIPPED count the keys whose jobs cannot start; list them with corvo limit keys.",
  ],
  table: (session) => ({
    empty: "No limits. Create one: corvo limit set tenant --queues emails.send --concurrency 5",
    columns: [
      { title: "LIMIT", value: (row) => row.name },
      { title: "CONCURRENCY", value: (row) => row.concurrency || "-", right: true },
      { title: "RATE", value: rateText },
      { title: "BURST", value: (row) => row.burst || "-", right: true, wide: true },
      { title: "IN USE", value: (row) => row.units_used },
      { title: "PENDING", value: (row) => row.pending },
      { title: "OPEN", value: (row) => row.open_keys, wide: true },
      { title: "FULL", value: (row) => row.full_keys },
      {
        title: "PAUSED",
        value: (row) => row.paused_keys,
        paint: (text, row) => (row.paused_keys > 0 ? session.colors.yellow(text) : text),
      },
      {
        title: "TRIPPED",
        value: (row) => (row.breaker ? (row.tripped_keys ?? 0) : "-"),
        right: true,
        paint: (text, row) => (row.tripped_keys ? session.colors.yellow(text) : text),
      },
      { title: "QUEUES", value: (row) => queuesOf(row).join(","), cut: true },
    ],
  }),
  after: (_, { session }) => noteIfSharded(session),
});

const set: CommandSpec = {
  name: "set",
  args: "<name>",
  summary: "create or change a limit, or give one of its keys its own capacity",
  mutates: true,
  examples: [
    "corvo limit set tenant --queues summarize --concurrency 5",
    "corvo limit set tokens --queues summarize,translate --rate 90000 --period 1m",
    "corvo limit set crm --queues crm.sync --breaker",
    "corvo limit set tenant --key acme --concurrency 20",
    "corvo limit set tenant --key acme --reset",
  ],
  flags: [
    {
      flags: "--queues <names>",
      description: "all queues whose jobs can use the limit, separated by commas (a new limit needs this or --pattern)",
    },
    {
      flags: "--pattern <patterns>",
      description:
        "apply the limit to every job in the queues that match these comma-separated patterns, such as 'thumbnails.*'. Pass 'none' to remove the limit's patterns",
    },
    {
      flags: "--concurrency <n>",
      description:
        "maximum number of units that running jobs with the same key, such as a customer's ID, can use at once. A job uses one unit unless it sets a cost. Pass 'none' for no concurrency limit",
    },
    {
      flags: "--rate <n>",
      description: "number of units that jobs with the same key can use per --period. Pass 'none' for no rate limit",
    },
    { flags: "--period <duration>", description: "period of --rate, up to 24h (default: 1s)" },
    {
      flags: "--burst <n>",
      description:
        "maximum number of units of --rate that a key can save up while no jobs use it, and then use at once. Pass 0 for the default, which is what --rate allows in 100ms",
    },
    {
      flags: "--breaker",
      description: "give each key a circuit breaker, so that its jobs wait out an outage without using up attempts",
    },
    { flags: "--no-breaker", description: "remove the circuit breaker" },
    {
      flags: "--breaker-failures <n>",
      description: "number of jobs that must fail in a row to trip the circuit breaker (default: 5)",
    },
    {
      flags: "--breaker-give-up <duration>",
      description: "how long a key can stay tripped before its failures use attempts again (default: 24h)",
    },
    {
      flags: "--key <key>",
      mayBeEmpty: true,
      description: "change only this key, for example for a customer on a larger plan",
    },
    {
      flags: "--reset",
      description: "with --key, remove the key's own values, so that the limit's values apply again",
    },
    requestIdFlag,
  ],
  notes: [
    "A limit applies separately to each key, such as a customer's ID. With --concurrency 5, every customer can therefore use 5 units at once. A job names its limit and key with corvo enqueue --use tenant:acme, and uses one unit unless it sets a cost. A job in --queues that names none of its queue's limits uses it too, and so does every job in a queue that matches --pattern. Those that do not name the limit share the empty key, so they are counted together.",
    "When you change a limit, the settings that you omit stay as they are. Lowering a limit affects only jobs that start afterwards, and does not stop running jobs.",
  ],
  async run(session, [name], flags) {
    rejectTogether(flags, "key", "queues");
    rejectTogether(flags, "key", "pattern");
    const key = flagValue(flags, "key");
    if (flags.reset && key === undefined) throw usageFailure("--reset needs --key");
    const changes = readCapacity(flags);
    const changesBreaker = Object.keys(readBreaker(flags)).length > 0;
    if (changesBreaker && key !== undefined)
      throw usageFailure("a circuit breaker belongs to the whole limit", "leave out --key");
    const changesQueues = flags.queues !== undefined || flags.pattern !== undefined;
    if (Object.keys(changes).length === 0 && !changesBreaker && !changesQueues && !flags.reset)
      throw usageFailure("there is nothing to set", `for example corvo limit set ${name} --concurrency 5`);
    await (key === undefined ? setLimit(session, name, changes, flags) : setKey(session, name, key, changes, flags));
  },
};

/** Returns only the values that the user passed. */
function readCapacity(flags: Flags): Capacity {
  const capacity: Capacity = {};
  for (const name of ["concurrency", "rate", "burst"] as const) {
    const given = flagValue(flags, name);
    if (given !== undefined) capacity[name] = given === "none" ? 0 : integerFlag(`--${name}`, given, 0, unitsMax);
  }
  const period = flagValue(flags, "period");
  if (period === undefined) return capacity;
  capacity.period_ms = Math.ceil(durationFlagMs("--period", period));
  if (capacity.period_ms >= 1 && capacity.period_ms <= 86_400_000) return capacity;
  throw usageFailure(`--period "${period}" must be between 1ms and 24h`);
}

/** Returns only the values that the user passed. An option of the circuit breaker also switches it on. */
function readBreaker(flags: Flags): BreakerOptions {
  const options: BreakerOptions = {};
  const [failures, giveUp] = [flagValue(flags, "breakerFailures"), flagValue(flags, "breakerGiveUp")];
  if (failures !== undefined) options.breaker_failures = integerFlag("--breaker-failures", failures, 1, 1_000_000);
  if (giveUp !== undefined) options.breaker_give_up_ms = Math.ceil(durationFlagMs("--breaker-give-up", giveUp));
  if (options.breaker_give_up_ms === 0) throw usageFailure("--breaker-give-up must be longer than 0");
  const hasOptions = Object.keys(options).length > 0;
  if (flags.breaker !== false) return flags.breaker || hasOptions ? { ...options, breaker: true } : {};
  if (hasOptions) throw usageFailure("--no-breaker cannot be used together with the circuit breaker's options");
  return { breaker: false, breaker_failures: undefined, breaker_give_up_ms: undefined };
}

/** The API replaces all values at once, so this adds the current values. The period and the burst go with the rate. */
function withChanges(current: Capacity, changes: Capacity): Capacity {
  return { ...(changes.rate === 0 ? { concurrency: current.concurrency } : current), ...changes };
}

async function setLimit(session: Session, name: string, changes: Capacity, flags: Flags): Promise<void> {
  const before = await findLimit(session, name);
  const named = flagValue(flags, "queues")?.split(/\s*,\s*/);
  const queues = named ?? before?.queues ?? [];
  const patterns = flags.pattern === "none" ? [] : (flagValue(flags, "pattern")?.split(/\s*,\s*/) ?? before?.patterns);
  if (!before && !named && !patterns)
    throw usageFailure(
      `the limit ${name} does not exist yet, so it needs --queues or --pattern`,
      "name the queues whose jobs use it, for example --queues emails.send   ·   list the limits: corvo limit list",
    );
  for (const queue of queues.filter((one) => !before?.queues.includes(one))) {
    rejectWildcard(queue);
    await guardQueueName(session, queue, `corvo limit set ${name} --queues ${queues.join(",")}`);
  }
  const { concurrency, rate, period_ms, burst, burst_is_set } = before ?? {};
  const { breaker, breaker_failures, breaker_give_up_ms } = before ?? {};
  const current = {
    concurrency,
    rate,
    period_ms: rate ? period_ms : undefined,
    burst: burst_is_set ? burst : undefined,
  };
  const capacity = withChanges(current, changes);
  const request = {
    name,
    queues,
    patterns,
    ...capacity,
    ...{ breaker, breaker_failures, breaker_give_up_ms },
    ...readBreaker(flags),
    expected_version: before?.version,
    request_id: flags.requestId,
  };
  const response = await session.client.call("putLimit", request);
  const done = `Limit ${name} ${before ? "updated" : "created"}`;
  const withBreaker = response.body.breaker ? " with a circuit breaker" : "";
  session.printChange(
    response,
    name,
    `${done}: ${capacityText(response.body)}${withBreaker} for each key, in ${queuesOf(request).join(", ")}`,
  );
  if (patterns?.some((one) => !before?.patterns?.includes(one)))
    session.hint("the limit applies to every job in the matching queues, including those that are already waiting");
}

function queuesOf({ queues, patterns = [] }: { queues: readonly string[]; patterns?: readonly string[] }): string[] {
  return [...queues, ...patterns];
}

async function findLimit(session: Session, name: string): Promise<Limit | undefined> {
  try {
    return (await session.client.call("getLimit", { name })).body;
  } catch (error) {
    if (error instanceof ServerError && error.reason === "NOT_FOUND") return undefined;
    throw error;
  }
}

async function setKey(session: Session, name: string, key: string, changes: Capacity, flags: Flags): Promise<void> {
  const before = flags.reset ? undefined : (await session.client.call("listLimitKeys", { name, key })).body.keys[0];
  const capacity = withChanges(before?.own ?? {}, changes);
  const request = { name, key, ...capacity, expected_version: before?.version, request_id: flags.requestId };
  const response = await session.client.call("setLimitKey", request);
  const origin = response.body.overridden ? "" : ", like the limit's other keys";
  session.printChange(response, name, `${keyText(name, key)}: ${capacityText(response.body)}${origin}`);
}

const show = rpcCommand("getLimit", {
  command: "show <name>",
  summary: "show a limit and its current usage",
  examples: ["corvo limit show tenant"],
  print(limit, session) {
    const tripped = limit.breaker ? `, ${limit.tripped_keys ?? 0} tripped` : "";
    session.lines([
      `Limit:     ${limit.name}`,
      `Capacity:  ${capacityText(limit)} for each key`,
      ...(limit.breaker ? [`Breaker:   ${breakerText(limit)}`] : []),
      `Queues:    ${queuesOf(limit).join(", ")}`,
      `In use:    ${plural(limit.units_used, "unit")}`,
      `Pending:   ${plural(limit.pending, "job")}`,
      `Keys:      ${limit.open_keys} open, ${limit.full_keys} full, ${limit.paused_keys} paused${tripped}`,
      `Started:   ${plural(limit.starts, "attempt")}`,
    ]);
    if (limit.pending > 0) session.hint(`see who is waiting: corvo limit keys ${limit.name}`);
  },
});

const holdersText = ({ holders = [] }: LimitKey): string | undefined =>
  holders.map((one) => (one.worker_id ? `${one.job_id}@${one.worker_id}` : one.job_id)).join(",") || undefined;

const keys = rpcCommand("listLimitKeys", {
  command: "keys <name>",
  summary: "list a limit's keys that have the most pending jobs, and each key's running jobs",
  examples: ["corvo limit keys tenant", "corvo limit keys tenant --key acme"],
  notes: [
    "The STATE column shows 'open' if a key's jobs can start. Otherwise it shows 'full', 'rate_limited', 'paused' or 'tripped', and OPENS says when the next job can start, if the time is known. HOLDERS lists up to 10 running jobs with their workers.",
    "A key is listed only while it has unfinished jobs, its own capacity, a pause, recent failures, or a rate limit that has not recovered yet.",
  ],
  table: (session) => ({
    empty: "No keys are in use",
    name: (row) => row.key,
    columns: [
      { title: "KEY", value: (row) => row.key || "(none)" },
      {
        title: "STATE",
        value: (row) => row.state,
        paint: (text, row) => (row.state === "open" ? text : session.colors.yellow(text)),
      },
      { title: "PENDING", value: (row) => row.pending },
      {
        title: "IN USE",
        value: (row) => `${row.units_used}${row.concurrency ? `/${row.concurrency}` : ""}`,
        right: true,
      },
      { title: "RATE", value: rateText },
      { title: "OWN CAPACITY", value: (row) => (row.overridden ? "yes" : "no"), wide: true },
      { title: "OPENS", value: (row) => session.time(row.opens_at) },
      { title: "HOLDERS", value: holdersText, cut: true },
    ],
  }),
  after({ keys: listed, sampled }, { session }) {
    for (const { key, breaker } of listed)
      if (breaker?.tripped_at) {
        const since = session.time(breaker.tripped_at);
        session.note(`${key || "(none)"} tripped ${since}; its latest error is ${JSON.stringify(breaker.error ?? "")}`);
      }
    if (sampled) session.note("note: the limit has so many keys that only some were ranked; use --key to see one");
  },
});

const keyFlag = (verb: string) => ({
  mayBeEmpty: true,
  optional: true,
  description: `key to ${verb}; leave it out for a limit that jobs use without a key`,
});

/** Someone who leaves out the key probably means all jobs, and the empty key stands only for those without a key. */
async function requireNoKeys(session: Session, name: string, verb: string, ...hints: string[]): Promise<void> {
  const found = await session.client.call("listLimitKeys", { name, limit: 2 });
  if (found.body.keys.some((one) => one.key !== ""))
    throw usageFailure(
      `jobs use the limit ${name} with keys, so pass the key to ${verb} with --key`,
      [`list the keys: corvo limit keys ${name}`, ...hints].join("   ·   "),
    );
}

const pause = rpcCommand("pauseLimitKey", {
  command: "pause <name>",
  summary: "stop the jobs of one key from starting",
  examples: ["corvo limit pause tenant --key acme --for 10m", "corvo limit pause tokens"],
  notes: ["Running jobs continue. If the key is already paused, the pause that expires later applies."],
  overrides: {
    key: keyFlag("pause"),
    duration_ms: { flag: "for", description: "how long the pause lasts (default: until you run corvo limit resume)" },
  },
  async prepare({ session, request: { name, key, duration_ms } }) {
    if (duration_ms === 0) throw usageFailure("--for must be longer than 0", "leave it out to pause until you resume");
    if (key === undefined)
      await requireNoKeys(session, String(name), "pause", "stop all jobs of a queue: corvo queue pause QUEUE");
  },
  success: ({ opens_at: until }, { request: { name, key } }) =>
    `${keyText(name, key)}: paused until ${until ?? "you run corvo limit resume"}`,
});

const resume = rpcCommand("resumeLimitKey", {
  command: "resume <name>",
  summary: "resume a key that is paused or has used more than its rate limit allows",
  examples: ["corvo limit resume tenant --key acme", "corvo limit resume tokens"],
  overrides: { key: keyFlag("resume") },
  success: (_, { request: { name, key } }) => `${keyText(name, key)}: resumed`,
  async after(_, { session, request: { name, key } }) {
    const paused = key === undefined ? (await findLimit(session, String(name)))?.paused_keys : 0;
    if (paused) session.hint(`${plural(paused, "key is", "keys are")} still paused: corvo limit keys ${name}`);
  },
});

const probe = rpcCommand("probeLimitKey", {
  command: "probe <name>",
  summary: "let one job of a tripped key start now, to find out whether the outage is over",
  examples: ["corvo limit probe crm --key acme", "corvo limit probe mail"],
  overrides: { key: keyFlag("probe") },
  async prepare({ session, request: { name, key } }) {
    if (key === undefined) await requireNoKeys(session, String(name), "probe");
  },
  success: ({ breaker }, { request: { name, key } }) =>
    `${keyText(name, key)}: ${breaker?.tripped_at ? "the next job can start as a probe" : "not tripped"}`,
});

const reset = rpcCommand("resetLimitKey", {
  command: "reset <name>",
  summary: "reset the circuit breaker of a key, so that all its jobs can start at once",
  examples: ["corvo limit reset crm --key acme", "corvo limit reset mail"],
  notes: ["To spare a service that has only just recovered, use corvo limit probe, which starts the jobs gradually."],
  overrides: { key: keyFlag("reset") },
  async prepare({ session, request: { name, key } }) {
    if (key === undefined) await requireNoKeys(session, String(name), "reset");
  },
  success: (_, { request: { name, key } }) => `${keyText(name, key)}: circuit breaker reset`,
});

export const limitGroup: CommandGroup = {
  name: "limit",
  summary: "manage concurrency limits, rate limits and circuit breakers that apply to each key, such as a customer",
  subcommands: [listLimits, show, set, keys, pause, resume, probe, reset, declared("limit delete")],
};
