// The commands for queues that need code: `queues`, `drain`, `clear`, `destroy` and `throttle`. The protos declare the
// others, such as `pause` and `concurrency`.

import type { Queue } from "@corvo/gen/corvo/rest-types.js";
import { type CommandSpec, durationFlagMs, flagValue, requestIdFlag } from "../core/command.js";
import { exitCodes, Failure, usageFailure } from "../core/failure.js";
import type { Session } from "../core/session.js";
import { guardQueueName, listQueues, rejectWildcard } from "../input/queues.js";
import { deadlineMs } from "../input/values.js";
import { noteIfSharded } from "../output/shards.js";
import type { Column } from "../output/table.js";
import { byteText, plural, shortDuration } from "../text/format.js";
import { asksFirst, clearExitCode, clearForecast, clearQuestion, keptText, noteDeleted } from "./queue-patterns.js";
import { rpcCommand } from "./rpc-command.js";
import { retentionText } from "./storage.js";

/** How often `corvo queue drain` checks the number of running jobs. */
const pollMs = 500;

/** The columns that existing scripts parse. Their order must not change. */
export function queueColumns(session: Session): Column<Queue>[] {
  const c = session.colors;
  const count = (title: string, of: (queue: Queue) => number, paint?: (text: string) => string): Column<Queue> => ({
    title,
    value: of,
    paint: (text, queue) => (of(queue) === 0 ? c.dim(text) : (paint?.(text) ?? text)),
  });
  return [
    { title: "QUEUE", value: (queue) => queue.name },
    count("PENDING", (queue) => queue.pending),
    count("ACTIVE", (queue) => queue.active, c.green),
    count("HELD", (queue) => queue.held, c.yellow),
    count("COMPLETED", (queue) => queue.completed),
    count("DEAD", (queue) => queue.dead, c.red),
  ];
}

export const queues = rpcCommand("listQueues", {
  command: "list",
  summary: "list queues and their job counts",
  examples: ["corvo queue list", "corvo queue list --pattern 'emails.*'"],
  notes: [
    "SCHEDULED counts the jobs that are waiting for their time, WAITING the workflows that are waiting at a step (see corvo job waiting-steps), and PARKED those that need a person (see corvo error list --parked).",
    "The PAUSED column shows the pattern that has paused a queue, or yes if the queue was paused by its name. With --pattern, the command also prints the total job counts of the matching queues, and any paused patterns, below the table.",
    "The LIMITS column shows each queue's concurrency limit, rate limit, maximum size, maximum size per group and priority ageing. The OLDEST column shows how long the next pending job has been waiting.",
    "The DISK column shows the space that the queue's finished jobs and large payloads use on each node. With -o wide, you also see the queue's own retention settings.",
    "Admins see the queues of all namespaces. On a sharded server, they see one namespace at a time, selected with --namespace.",
  ],
  omit: ["trend"],
  table: (session) => ({
    empty: "",
    columns: [
      ...queueColumns(session),
      {
        title: "PAUSED",
        value: (queue) => queue.paused_by_pattern ?? (queue.paused ? "yes" : ""),
        paint: session.colors.yellow,
      },
      { title: "SCHEDULED", value: (queue) => queue.scheduled, spare: true },
      { title: "WAITING", value: (queue) => queue.waiting ?? 0, spare: true },
      { title: "PARKED", value: (queue) => queue.parked ?? 0, spare: true },
      { title: "ROLLING BACK", value: (queue) => queue.rolling_back ?? 0, wide: true },
      { title: "RETRYING", value: (queue) => queue.retrying, spare: true },
      { title: "CANCELLED", value: (queue) => queue.cancelled ?? 0, wide: true },
      { title: "CREATED", value: (queue) => session.time(queue.created_at), wide: true },
      { title: "LIMITS", value: limitsOf, spare: true },
      { title: "OLDEST", value: (queue) => session.time(queue.oldest_pending_at), spare: true },
      { title: "DISK", value: diskOf, right: true, spare: true },
      { title: "RETENTION", value: (queue) => retentionText(queue.retention) || "-", wide: true },
    ],
  }),
  async after(found, { session, request: { pattern } }) {
    const isTable = session.output === "table" && !session.outputJson;
    if (isTable && pattern) {
      const { matched, pending, active, held, completed, dead, paused_patterns } = (
        await session.client.call("countQueues", { pattern })
      ).body;
      session.line(
        `Total of ${plural(matched, "queue")}: ${pending} pending, ${active} active, ${held} held, ${completed} completed, ${dead} dead`,
      );
      if (paused_patterns.length > 0) session.line(`Paused patterns: ${paused_patterns.join(", ")}`);
    } else if (isTable && found.length === 0)
      session.hint("there are no queues yet; the first job creates one: corvo enqueue hello '{}'");
    await noteIfSharded(session);
  },
});

function diskOf({ unfinished_bytes = 0, finished_bytes = 0 }: Queue): string {
  return unfinished_bytes + finished_bytes === 0 ? "-" : byteText(unfinished_bytes + finished_bytes);
}

function limitsOf(queue: Queue): string {
  const limits: string[] = [];
  if (queue.max_concurrency) limits.push(`${queue.max_concurrency} active`);
  if (queue.rate_limit) limits.push(`${queue.rate_limit}/${shortDuration(queue.rate_window_ms ?? 0)}`);
  if (queue.max_depth) limits.push(`${queue.max_depth} waiting`);
  if (queue.max_group_depth) limits.push(`${queue.max_group_depth} per group`);
  if (queue.ageing_ms) limits.push(`ageing ${shortDuration(queue.ageing_ms)}`);
  return limits.join(", ") || "-";
}

const startDraining = rpcCommand("drainQueue", {
  command: "drain <queue=name>",
  summary: "pause a queue and wait for its running jobs to finish",
  examples: [
    "corvo queue drain emails.send",
    "corvo queue drain emails.send --timeout 10m",
    "corvo queue drain emails.send --no-wait",
  ],
  notes: [
    "The queue stays paused until you run corvo queue resume. The exit code is 0 when no jobs are running, 6 on timeout, and 130 if you press Ctrl-C.",
  ],
  extraFlags: [
    { flags: "--no-wait", description: "pause the queue without waiting for running jobs" },
    {
      flags: "--timeout <duration>",
      description: "how long to wait, for example 5m; CORVO_TIMEOUT does not apply (default: no limit)",
    },
  ],
  success: (_, { request }) => `Queue ${request.name} draining`,
});

export const drain: CommandSpec = {
  ...startDraining,
  async run(session, args, flags) {
    if (flags.wait === false && flags.timeout) throw usageFailure("--no-wait and --timeout cannot be used together");
    const endMs = deadlineMs(session, flagValue(flags, "timeout"));
    await startDraining.run(session, args, flags);
    return flags.wait === false || session.dryRun ? exitCodes.ok : await untilIdle(session, args[0], endMs);
  },
};

/** Waits until no job of the queue is active, and reports how many are left whenever that changes. */
async function untilIdle(session: Session, name: string, endMs: number): Promise<number> {
  const interrupted = session.io.interruption();
  for (let reported = 0; ;) {
    const active = (await listQueues(session)).find((queue) => queue.name === name)?.active ?? 0;
    if (active === 0) {
      if (reported > 0) session.note("no active jobs left");
      return exitCodes.ok;
    }
    if (active !== reported) session.note(`waiting for ${plural(active, "active job")}`);
    reported = active;
    const leftMs = endMs - session.io.nowMs();
    const left = `${plural(active, "job is", "jobs are")} still active; the queue stays paused`;
    if (leftMs <= 0)
      throw new Failure(exitCodes.unreachable, left, { hint: `list them: corvo list --queue ${name} --state active` });
    await session.io.sleep(Math.min(leftMs, pollMs), interrupted);
    if (!interrupted.aborted) continue;
    session.note(left);
    return exitCodes.interrupted;
  }
}

export const clear = rpcCommand("clearQueue", {
  command: "clear <queue=name>",
  summary: "delete the pending and scheduled jobs of a queue",
  examples: [
    "corvo queue clear emails.send",
    "corvo queue clear emails.send --keep-delayed",
    "corvo queue clear emails.send --include-workflows",
  ],
  notes: [
    "Only pending and scheduled jobs are deleted. Jobs that have recorded a step, and the child jobs of steps, are kept unless you pass --include-workflows. If any are kept and you did not pass --keep-delayed, the exit code is 7.",
    "On a terminal, you are asked to confirm unless you pass --yes. Jobs that arrive while you are asked are kept.",
  ],
  omit: ["token"],
  async confirm({ session, request }) {
    const { name, include_workflows, keep_delayed } = request;
    const dryRun = { name, include_workflows, keep_delayed, validate_only: true };
    const counted = asksFirst(session) ? (await session.client.call("clearQueue", dryRun)).body : undefined;
    request.token = counted?.token;
    return await session.confirm(clearQuestion(counted, `queue ${name}`, request), { inScripts: true });
  },
  forecast: clearForecast,
  success: ({ kept }, { request }) => `Queue ${request.name} cleared${keptText(kept, request)}`,
  after: ({ deleted }, { session }) => noteDeleted(session, deleted),
  exitCode: ({ kept }, { request }) => clearExitCode(kept, request.keep_delayed === true),
});

export const destroy: CommandSpec = {
  name: "delete",
  args: "<queue>",
  summary: "delete a queue with all its jobs",
  mutates: true,
  examples: ["corvo queue delete emails.test --confirm"],
  flags: [
    {
      flags: "--confirm",
      description: "confirm the deletion, which only a backup can undo (required unless you pass --yes)",
    },
    requestIdFlag,
  ],
  notes: [
    "This deletes the queue's jobs in every state, its settings and its unique keys. Deleting a queue that does not exist is not an error.",
  ],
  async run(session, [queue], flags) {
    if (flags.confirm !== true && !session.yes && !session.dryRun)
      throw usageFailure(`use --confirm to delete queue ${queue} and all its jobs`);
    await guardQueueName(session, queue, `corvo queue delete ${queue} --confirm`);
    const response = await session.client.call("destroyQueue", { name: queue, request_id: flags.requestId });
    session.printChange(response, queue, `Queue ${queue} destroyed`);
  },
};

export const throttle: CommandSpec = {
  name: "set-throttle",
  args: "<queue> [rate] [window]",
  usage: "[options] <queue> (<rate> <window> | none)",
  summary: "set a rate limit for starting a queue's jobs",
  mutates: true,
  examples: [
    "corvo queue set-throttle emails.send 100 1m",
    "corvo queue set-throttle emails.send none",
    "corvo queue set-throttle emails.send 5 1s -o json",
  ],
  flags: [{ flags: "--remove", description: "remove the rate limit (same as passing none)" }, requestIdFlag],
  notes: [
    "At most <rate> jobs start in any sliding <window>, which is a duration from 1ms to 24h. Pass none to remove the limit.",
  ],
  async run(session, [queue, rate, window], flags) {
    const request = { name: queue, request_id: flags.requestId };
    if (flags.remove === true || rate === "none") {
      if ((flags.remove === true ? rate : window) !== undefined)
        throw usageFailure(
          "do not pass a rate or window when you remove the limit",
          `corvo queue set-throttle ${queue} none`,
        );
      const response = await session.client.call("removeThrottle", request);
      return session.printChange(response, queue, `Queue ${queue}: no throttle`);
    }
    if (rate === undefined || window === undefined)
      throw usageFailure(
        "a rate limit needs both a number of jobs and a time window",
        `corvo queue set-throttle ${queue} 100 1m   ·   corvo queue set-throttle ${queue} none`,
      );
    if (!/^[1-9][0-9]{0,6}$/.test(rate))
      throw usageFailure(`"${rate}" must be a number of jobs, 1 or more`, `corvo queue set-throttle ${queue} 100 1m`);
    const windowMs = durationFlagMs("window", window);
    if (windowMs < 1 || windowMs > 86_400_000) throw usageFailure(`the window "${window}" must be between 1ms and 24h`);
    rejectWildcard(queue);
    await guardQueueName(session, queue, `corvo queue set-throttle ${queue} ${rate} ${window}`);
    const limit = { rate: Number(rate), window_ms: Math.round(windowMs) };
    const response = await session.client.call("setThrottle", { ...request, ...limit });
    session.printChange(response, queue, `Queue ${queue}: at most ${plural(Number(rate), "job")} in ${window}`);
  },
};
