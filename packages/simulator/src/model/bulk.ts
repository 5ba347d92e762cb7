// Bulk operations in the model, which run either immediately or as a background task.

import type { BulkCommand, BulkTaskRecord, BulkWord, Command, CommandOf, Outcome } from "./command.js";
import type { State } from "./state.js";
import { ended } from "./workflows.js";

type Run = (single: Command) => Outcome;

/** A bulk action that runs in the background, on the jobs that were selected when it started. */
export interface BulkTask {
  /** The engine chooses this ID. See `Model.adopt`. */
  id: string;
  made: number;
  /** The namespace of the caller who started the task. */
  namespace: string;
  content: CommandOf<"bulkStart">;
  state: "running" | "completed" | "cancelled";
  /** The outcome of each job, block by block. */
  words: (BulkWord | "waiting")[][];
  createdMs: number;
  /** When the task last made progress. */
  stepMs: number;
  endedMs?: number;
  endedServingMs?: number;
}

const runningMax = 32;
/** Outcomes are kept for a day. */
const keptMs = 86_400_000;

/** Applies the action to each job, exactly as the command for a single job would. */
export function bulk(state: State, command: BulkCommand, run: Run): Outcome {
  if (command.of) return step(state, command, command.of, run);
  const outcomes = command.jobIds.map((jobId, i): BulkWord => {
    if (command.later?.includes(i)) return "again";
    return hasChanged(state, command, i) ? "wrong_state" : doOne(state, command, jobId, run);
  });
  return { kind: "bulk", outcomes };
}

/** Reports whether a job has been moved or edited, has left its state, started or finished since it was selected. */
function hasChanged(state: State, { selected, jobIds }: BulkCommand, i: number): boolean {
  const job = state.jobs.get(jobIds[i]);
  if (selected === undefined || job === undefined) return false;
  if ((job.movedIndex ?? 0) > selected.index) return true;
  if (selected.states[i] === "any") return false;
  if (job.state !== selected.states[i] || (job.changedIndex ?? 0) > selected.index) return true;
  return ended(job) ? (job.endedIndex ?? 0) > selected.index : job.fence > selected.fence;
}

/** A bulk action never takes a job from its worker, and retries no held job. */
function doOne(state: State, action: Parameters<typeof single>[0], jobId: string, run: Run): BulkWord {
  const job = state.jobs.get(jobId);
  if (action.action === "retry" && (job?.state === "active" || job?.state === "held")) return "wrong_state";
  return wordOf(run(single(action, jobId)), state.jobs.has(jobId));
}

export function single(
  { action, queue, priority }: Pick<BulkCommand, "action" | "queue" | "priority">,
  jobId: string,
): Command {
  if (action === "move") return { verb: "move", jobId, queue };
  return action === "changePriority" ? { verb: "changePriority", jobId, priority } : { verb: action, jobId };
}

/** `not_found` is only about the job itself. A job whose limit is not found counts as `refused`. */
function wordOf(outcome: Outcome, exists: boolean): BulkWord {
  if (outcome.kind !== "refused") return "done";
  return !exists ? "not_found" : outcome.reason === "WRONG_STATE" ? "wrong_state" : "refused";
}

export function startBulkTask(state: State, command: CommandOf<"bulkStart">): Outcome {
  if (tooManyRunning(state)) return { kind: "refused", code: "resource_exhausted", reason: "OVERLOADED" };
  const words = command.blocks.map((block) => block.map(() => "waiting" as const));
  const made = ++state.made;
  const { namespace } = state;
  const task: BulkTask = {
    id: `bulk-${made}`,
    made,
    namespace,
    content: command,
    state: "running",
    words,
    createdMs: state.nowMs,
    stepMs: state.nowMs,
  };
  state.bulkTasks.push(task);
  if (words.length === 0) end(state, task, "completed");
  return { kind: "bulkStarted", id: task.id, logIndex: state.index };
}

/** `default` may run as many tasks as all other namespaces together, and each of those may run a quarter of that. */
function tooManyRunning({ bulkTasks, namespace }: State): boolean {
  const owners = [...bulkTasks].filter((task) => task.state === "running").map((task) => task.namespace);
  const own = owners.filter((owner) => owner === namespace).length;
  if (namespace === "") return own >= runningMax;
  return own >= runningMax / 4 || owners.filter((owner) => owner !== "").length >= runningMax;
}

/** Cancels a running task. The jobs that it has already processed stay as they are. */
export function cancelBulkTask(state: State, { id }: CommandOf<"bulkCancel">): Outcome {
  const task = state.bulkTasks.find((one) => one.id === id);
  if (!task) return { kind: "refused", code: "not_found", reason: "NOT_FOUND", message: `bulk task "${id}" not found` };
  if (task.state === "running") end(state, task, "cancelled");
  return { kind: "done", status: task.state };
}

/**
 * The leader executes the next block in any number of steps. No job is processed twice, even if a command is repeated.
 */
function step(
  state: State,
  command: BulkCommand,
  { serial, block, places }: NonNullable<BulkCommand["of"]>,
  run: Run,
): Outcome {
  const task = state.bulkTasks.find((one) => serialOfTask(one.id) === serial && one.state === "running");
  if (!task || nextBlock(task) !== block) return { kind: "bulk", outcomes: [] };
  const words = task.words[block];
  const outcomes = places.map((place, i): BulkWord => {
    const known = words[place];
    if (known !== "waiting") return known;
    if (command.later?.includes(i)) return "again";
    if (hasChanged(state, command, i)) return (words[place] = "wrong_state");
    return (words[place] = doOne(state, task.content, command.jobIds[i], run));
  });
  task.stepMs = state.nowMs;
  if (nextBlock(task) === task.words.length) end(state, task, "completed");
  return { kind: "bulk", outcomes };
}

/** Returns the first block that has an unprocessed job. */
export function nextBlock({ words }: BulkTask): number {
  const next = words.findIndex((block) => block.includes("waiting"));
  return next < 0 ? words.length : next;
}

function end(state: State, task: BulkTask, how: "completed" | "cancelled"): void {
  task.state = how;
  task.endedMs = task.stepMs = state.nowMs;
  task.endedServingMs = state.servingMs;
}

/** Returns when a finished task is deleted. */
export function bulkTaskDueMs(state: State, { endedServingMs = Infinity }: BulkTask): number {
  return endedServingMs + keptMs + state.pausedMs;
}

export function forgetBulkTask(state: State, task: BulkTask): void {
  state.bulkTasks.splice(state.bulkTasks.indexOf(task), 1);
}

/** A task has a temporary serial from here until its ID is known. Real serials are much lower. */
const temporarySerial = 1_000_000_000;

export function isTemporary(id: string): boolean {
  return id.startsWith("bulk-");
}

/** Returns the serial in a task's ID. */
export function serialOfTask(id: string): number {
  if (isTemporary(id)) return temporarySerial + Number(id.slice(5));
  const [, , serial] = /^bulk_([0-9a-z]+)_([0-9a-z]+)$/.exec(id) ?? [];
  return serial ? Number.parseInt(serial, 36) : 0;
}

export function bulkTaskRecord(task: BulkTask): BulkTaskRecord {
  const { id, content, state, words, createdMs, stepMs, endedMs } = task;
  const all = words.flat();
  const count = (word: string): number => all.filter((one) => one === word).length;
  const ids = content.blocks.flat();
  return {
    ...{
      id,
      action: content.action,
      queue: content.queue,
      priority: content.priority,
      status: state,
      total: all.length,
    },
    ...{ processed: all.length - count("waiting"), affected: count("done"), notFound: count("not_found") },
    ...{
      wrongState: count("wrong_state"),
      refused: count("refused"),
      createdMs,
      stepMs,
      endedMs,
    },
    items: ids.map((jobId, i) => ({ jobId, outcome: all[i] })),
  };
}
