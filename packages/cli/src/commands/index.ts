// The list of all commands, in the order of the help. The parser, the help and shell completion are built from it.
//
// A command that a proto declares does not have to be listed: it is added at the end of its group, or under the heading
// that matches its resource.

import { type AnyCommand, type CommandSpec, isGroup, leaves } from "../core/command.js";
import { ack, commit, fail, release } from "./ack.js";
import { held, iterations, replay } from "./agents.js";
import { approvalPolicyGroup } from "./approval-policies.js";
import { auditLog } from "./audit.js";
import { backup, restore } from "./backup.js";
import { bench } from "./bench.js";
import { budgetGroup } from "./budgets.js";
import { bulk } from "./bulk.js";
import { operationGroup } from "./bulk-operations.js";
import { clusterGroup } from "./cluster.js";
import { completionCommand } from "./completion.js";
import { contextGroup } from "./context.js";
import { backups } from "./continuous-backup.js";
import { debugGroup } from "./debug.js";
import { dev } from "./dev.js";
import { doctor } from "./doctor.js";
import { enqueue } from "./enqueue.js";
import { errorGroup, errors } from "./errors.js";
import { events, tail } from "./events.js";
import { fetch } from "./fetch.js";
import { importGroup } from "./import.js";
import { deleteJobs, explain, move, reject, retry } from "./jobs.js";
import { keysGroup } from "./keys.js";
import { limitGroup, limits } from "./limits.js";
import { login, logout } from "./login.js";
import { logs } from "./logs.js";
import { mcp } from "./mcp.js";
import { namespacesGroup } from "./namespaces.js";
import { outboxGroup } from "./outbox.js";
import { purge } from "./purge.js";
import { clearingPatterns, destroyingPatterns, pausingPatterns, resumingPatterns } from "./queue-patterns.js";
import { clear, destroy, drain, queues, throttle } from "./queues.js";
import { rolesGroup } from "./roles.js";
import { type DeclaredCommand, declared, declaredCommands } from "./rpc-command.js";
import { run } from "./run.js";
import { scheduleGroup, schedules } from "./schedules.js";
import { ageing, demand, groups } from "./scheduling.js";
import { listJobs, search } from "./search.js";
import { seedGroup } from "./seed.js";
import { server } from "./server.js";
import { status } from "./status.js";
import { signal, steps } from "./steps.js";
import { retentionGroup, textIndex } from "./storage.js";
import { subscriptionGroup } from "./subscriptions.js";
import { top } from "./top.js";
import { undelete } from "./undelete.js";
import { cacheGroup, usage } from "./usage.js";
import { verify } from "./verify.js";
import { version } from "./version.js";
import { wait } from "./wait.js";
import { waitingSteps } from "./waiting-steps.js";
import { webhookGroup } from "./webhooks.js";
import { authGroup, whoami } from "./whoami.js";
import { workerGroup, workers } from "./workers.js";
import { batchGroup, chainGroup, children, dependencies } from "./workflows.js";

const layout: Readonly<Record<string, readonly AnyCommand[]>> = {
  Jobs: [
    ...[
      enqueue,
      declared("inspect"),
      retry,
      ...["cancel", "hold", "approve"].map(declared),
      reject,
      move,
      deleteJobs,
      wait,
    ],
    ...[batchGroup, chainGroup, dependencies, children, search, listJobs, bulk, errors, errorGroup],
    ...[declared("operations"), operationGroup, explain, steps, signal, declared("delete-signals"), logs],
  ],
  Workers: [fetch, ack, fail, release, commit, run, workerGroup],
  Queues: [
    queues,
    pausingPatterns(declared("pause")),
    resumingPatterns(declared("resume")),
    drain,
    clearingPatterns(clear),
    destroyingPatterns(destroy),
    ...["concurrency", "depth"].map(declared),
    throttle,
    retentionGroup,
    textIndex,
  ],
  "Flow control": [limits, limitGroup, groups, declared("weight"), declared("group-depth"), ageing, demand],
  "Agents and budgets": [replay, iterations, held, usage, cacheGroup, budgetGroup, approvalPolicyGroup, mcp],
  Schedules: [schedules, scheduleGroup],
  Monitoring: [events, tail, top, waitingSteps],
  Operations: [webhookGroup, subscriptionGroup, backup, backups, restore, undelete, purge, outboxGroup, importGroup],
  Access: [keysGroup, rolesGroup, namespacesGroup, authGroup, whoami, login, logout, auditLog],
  Server: [server, dev, status, workers, doctor, clusterGroup, debugGroup, seedGroup, bench, verify, version],
  "Settings and help": [contextGroup, completionCommand(() => commands)],
};

/** Returns the commands of the layout, and those of `declarations` that it does not list. */
export function buildCommands(declarations: readonly DeclaredCommand[]): AnyCommand[] {
  const all = Object.entries(layout).flatMap(([heading, listed]) => listed.map((one) => copy(one, { heading })));
  const listed = leaves(Object.values(layout).flat());
  for (const { path, spec, declaration } of declarations) {
    if (listed.some((one) => (one.spec.extends ?? one.spec) === spec)) continue;
    const heading = Object.keys(layout).find((one) => one.toLowerCase() === declaration.resource) ?? "Operations";
    const at = all.findIndex(({ name, aliases }) => name === path[0] || aliases?.includes(path[0]));
    const found = all[at] ?? { name: path[0], summary: declaration.groupSummary, heading, subcommands: [] };
    const isFree =
      path.length === 1 ? at < 0 : isGroup(found) && found.subcommands.every(({ name }) => name !== path[1]);
    if (!isFree) throw new Error(`${declaration.method} declares "corvo ${path.join(" ")}", but that name is taken`);
    const added =
      isGroup(found) && path.length > 1
        ? { ...found, subcommands: [...found.subcommands, spec] }
        : copy(spec, { heading });
    all[at < 0 ? all.length : at] = added;
  }
  return all.map((one) =>
    isGroup(one) ? { ...one, subcommands: one.subcommands.map(addExamples) } : addExamples(one),
  );
}

/** Gives a command three examples, by adding common flags to its first one. */
function addExamples(spec: CommandSpec): CommandSpec {
  const [first] = spec.examples;
  const variants = ["-o json", spec.mutates ? "--dry-run" : spec.list ? "-o name" : "-o yaml"];
  const examples = [...new Set([...spec.examples, ...variants.map((flags) => `${first} ${flags}`)])];
  return copy(spec, { examples: examples.slice(0, Math.max(3, spec.examples.length)) });
}

/** Copies a command with some changes. Unlike spreading, this does not evaluate the getter of its flags. */
function copy<T extends AnyCommand>(command: T, changes: Partial<CommandSpec>): T {
  return Object.assign(Object.defineProperties({} as T, Object.getOwnPropertyDescriptors(command)), changes);
}

export const commands: readonly AnyCommand[] = buildCommands(declaredCommands);
export const headings = Object.keys(layout);
