// The list of all commands, in the order of the help. The parser, the help and shell completion are built from it.
//
// Most commands are a singular noun and a verb, such as `corvo queue pause`. The verbs `list`, `show` and `delete` mean
// the same for every noun. `set` creates something or changes it, and `create` always makes something new.
//
// A command that a proto declares does not have to be listed: it is added at the end of its noun's commands.

import { type AnyCommand, type CommandGroup, type CommandSpec, copy, isGroup, leaves } from "../core/command.js";
import { ack, commit, fail, release } from "./ack.js";
import { held, iterations, replay } from "./agents.js";
import { apply, exportConfig } from "./apply.js";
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
import { errorGroup } from "./errors.js";
import { eventGroup } from "./events.js";
import { fetch } from "./fetch.js";
import { deleteJobs, explain, move, reject, retry } from "./jobs.js";
import { keyGroup } from "./keys.js";
import { limitGroup } from "./limits.js";
import { login, logout } from "./login.js";
import { logs } from "./logs.js";
import { mcp } from "./mcp.js";
import { namespaceGroup } from "./namespaces.js";
import { outboxGroup } from "./outbox.js";
import { purge } from "./purge.js";
import { clearingPatterns, destroyingPatterns, pausingPatterns, resumingPatterns } from "./queue-patterns.js";
import { clear, destroy, drain, queues, throttle } from "./queues.js";
import { roleGroup } from "./roles.js";
import { type DeclaredCommand, declared, declaredCommands } from "./rpc-command.js";
import { run } from "./run.js";
import { scheduleGroup } from "./schedules.js";
import { ageing, demand, groups } from "./scheduling.js";
import { listJobs, search } from "./search.js";
import { seedGroup } from "./seed.js";
import { server } from "./server.js";
import { status } from "./status.js";
import { signal, steps } from "./steps.js";
import { retentionGroup, textIndex } from "./storage.js";
import { undelete } from "./undelete.js";
import { cacheGroup, usage } from "./usage.js";
import { verify } from "./verify.js";
import { version } from "./version.js";
import { wait } from "./wait.js";
import { waitingSteps } from "./waiting-steps.js";
import { webhookGroup } from "./webhooks.js";
import { authStatus, whoami } from "./whoami.js";
import { listWorkers, showWorker } from "./workers.js";
import { batchGroup, children, dependencies } from "./workflows.js";

/** Commands that people type often. They are taught by one word, and can also be found under their noun. */
const shortNames: Readonly<Record<string, string>> = {
  "job enqueue": "enqueue",
  "job list": "list",
  "job show": "inspect",
  "job search": "search",
  "job explain": "explain",
  "job logs": "logs",
  "job wait": "wait",
  "job retry": "retry",
  "job cancel": "cancel",
  "job approve": "approve",
  "job reject": "reject",
  "job bulk": "bulk",
  "job undelete": "undelete",
  "worker run": "run",
  "backup restore": "restore",
  "backup verify": "verify",
  "auth login": "login",
  "auth logout": "logout",
  "auth whoami": "whoami",
};

/** The names that commands had in Corvo 0.3. They keep working, but only the migration guide mentions them. */
const legacyNames: Readonly<Record<string, string>> = {
  "job hold": "hold",
  "job held": "held",
  "job move": "move",
  "job delete": "delete",
  "job replay": "replay",
  "job iterations": "iterations",
  "queue list": "queues",
  "queue pause": "pause",
  "queue resume": "resume",
  "queue drain": "drain",
  "queue clear": "clear",
  "queue delete": "destroy",
  "worker list": "workers",
};

const under = (heading: string, specs: readonly CommandSpec[]) => specs.map((spec) => copy(spec, { heading }));

const jobGroup: CommandGroup = {
  name: "job",
  summary: "add, inspect and change jobs",
  subcommands: [
    ...under("Add and inspect jobs", [enqueue, listJobs, search, declared("job show"), explain, logs, wait]),
    ...under("Change jobs", [retry, declared("job cancel"), declared("job change"), move, deleteJobs, bulk, undelete]),
    ...under("Free disk space and memory", [purge, declared("job forget-keys")]),
    ...under("Approvals", [held, declared("job hold"), declared("job approve"), reject]),
    ...under("Workflows", [steps, waitingSteps, signal, declared("job delete-signals"), children, dependencies]),
    ...under("Agents", [iterations, replay]),
    ...under("Act as a worker", [fetch, ack, fail, release, commit]),
  ],
};

const queueGroup: CommandGroup = {
  name: "queue",
  summary: "list, pause, clear and configure queues",
  subcommands: [
    queues,
    pausingPatterns(declared("queue pause")),
    resumingPatterns(declared("queue resume")),
    drain,
    clearingPatterns(clear),
    destroyingPatterns(destroy),
    demand,
    ...[declared("queue set-concurrency"), throttle, declared("queue set-depth"), ageing, textIndex],
  ],
};

const workerGroup: CommandGroup = {
  name: "worker",
  summary: "run, inspect and stop workers",
  subcommands: [run, listWorkers, showWorker],
};

const groupGroup: CommandGroup = {
  name: "group",
  summary: "share a queue's workers fairly among groups of jobs, such as those of each customer",
  subcommands: [groups],
};

const backupGroup: CommandGroup = {
  name: "backup",
  summary: "create, check and restore backups",
  subcommands: [backup, backups, verify, restore],
};

const authGroup: CommandGroup = {
  name: "auth",
  summary: "sign in and out, and check your access",
  subcommands: [login, logout, whoami, authStatus],
};

const layout: Readonly<Record<string, readonly AnyCommand[]>> = {
  Jobs: [jobGroup, scheduleGroup, batchGroup, errorGroup, operationGroup],
  Queues: [queueGroup, workerGroup, limitGroup, groupGroup, retentionGroup],
  Agents: [budgetGroup, approvalPolicyGroup, usage, cacheGroup, mcp],
  Integrations: [eventGroup, webhookGroup, outboxGroup],
  Access: [authGroup, keyGroup, roleGroup, namespaceGroup, auditLog],
  Server: [dev, server, status, doctor, clusterGroup, backupGroup, debugGroup, bench, seedGroup],
  Settings: [apply, exportConfig, contextGroup, completionCommand(() => commands), version],
};

/** Returns the commands of the layout, and those of `declarations` that it does not list. */
export function buildCommands(declarations: readonly DeclaredCommand[]): AnyCommand[] {
  const all = Object.entries(layout).flatMap(([heading, listed]) => listed.map((one) => copy(one, { heading })));
  const listed = new Set(leaves(all).map(({ spec }) => (spec.extends ?? spec).run));
  const oneWordNames = [...Object.values(shortNames), ...Object.values(legacyNames)];
  for (const { path, spec, declaration } of declarations) {
    if (listed.has(spec.run)) continue;
    const [noun, verb] = path;
    const heading = Object.keys(layout).find((one) => one.toLowerCase() === declaration.resource) ?? "Server";
    const at = all.findIndex(({ name }) => name === noun);
    const found = all[at] ?? { name: noun, summary: declaration.groupSummary, heading, subcommands: [] };
    const problem = `${declaration.method} declares "corvo ${path.join(" ")}", but`;
    if (verb === undefined) throw new Error(`${problem} a command needs a noun and a verb`);
    if (!isGroup(found) || oneWordNames.includes(noun) || found.subcommands.some(({ name }) => name === verb))
      throw new Error(`${problem} that name is taken`);
    all[at < 0 ? all.length : at] = { ...found, subcommands: [...found.subcommands, spec] };
  }
  return all.map((one) =>
    isGroup(one) ? { ...one, subcommands: one.subcommands.map((spec) => addNames(one.name, spec)) } : addExamples(one),
  );
}

/** Gives a noun's command its names of one word, and makes its examples use the taught name. */
function addNames(noun: string, spec: CommandSpec): CommandSpec {
  const words = `${noun} ${spec.name}`;
  const shortName = shortNames[words];
  const examples = spec.examples.map((line) => line.replace(`corvo ${words}`, `corvo ${shortName ?? words}`));
  return addExamples(copy(spec, { shortName, legacyName: legacyNames[words], examples }));
}

/** Gives a command three examples, by adding common flags to its first one. */
function addExamples(spec: CommandSpec): CommandSpec {
  const [first] = spec.examples;
  const variants = ["-o json", spec.mutates ? "--dry-run" : spec.list ? "-o name" : "-o yaml"];
  const examples = [...new Set([...spec.examples, ...variants.map((flags) => `${first} ${flags}`)])];
  return copy(spec, { examples: examples.slice(0, Math.max(3, spec.examples.length)) });
}

export const commands: readonly AnyCommand[] = buildCommands(declaredCommands);
export const headings = Object.keys(layout);
