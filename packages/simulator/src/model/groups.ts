// Decides in the model which job of a queue starts next: by priority, by the fair share of its group, and by its age.

import type { Flow, GroupRecord } from "./command.js";
import { allKeys, freeUnits, sharedKeys, stateOf } from "./limits.js";
import type { Handlers, Job, Queue, State } from "./state.js";

export const groupCommands: Handlers = {
  setGroupWeight(state, { name, group, weight }) {
    const { weights } = state.queue(name);
    if (weight === 1) weights.delete(group);
    else weights.set(group, weight);
    return { kind: "done", status: "" };
  },
  setGroupDepthLimit(state, { name, max }) {
    state.queue(name).maxGroupDepth = max;
    return { kind: "done", status: "" };
  },
  setAgeing(state, { name, ageingMs }) {
    state.queue(name).ageingMs = ageingMs;
    return { kind: "done", status: "" };
  },
};

/** A group's name. Jobs with only limits form the group "", and jobs with neither form the group `undefined`. */
export type Group = string | undefined;

export function groupOf({ flow }: { flow?: Flow }): Group {
  return flow?.group || (flow?.limits.length ? "" : undefined);
}

export function membersOf(state: State, queue: Queue, group: Group): Job[] {
  const jobs = state.unfinished().filter((job) => job.joined === queue && groupOf(job) === group);
  // Only the members of a real group still count after they were cleared.
  return group === undefined ? jobs.filter((job) => !state.swept.includes(job)) : jobs;
}

const weightOf = (queue: Queue, group: Group): number => queue.weights.get(group) ?? 1;

function endTurn(queue: Queue, group: Group): void {
  queue.turns.set(group, queue.turn + Math.floor(55_440 / weightOf(queue, group)));
}

/** Adds a job to its group. A group that had no jobs lines up behind the others. */
export function joinGroup(state: State, job: Job): void {
  job.joined = undefined;
  const queue = state.queue(job.queue);
  if (membersOf(state, queue, groupOf(job)).length === 0) endTurn(queue, groupOf(job));
  job.joined = queue;
}

/** Call this when a job starts. */
export function takeTurn(queue: Queue, job: Job): void {
  queue.turn = Math.max(queue.turn, queue.turns.get(groupOf(job))!);
  endTurn(queue, groupOf(job));
}

/** Returns the job that a fetch takes, if any. */
export function nextJob(state: State, queue: Queue): Job | undefined {
  const firsts = queue.lines.flatMap((line) => firstOfLine(state, queue, line) ?? []);
  if (queue.ageingMs === 0) return firsts[0];
  const rank = (job: Job): number => job.pendingSinceMs + job.priority * queue.ageingMs;
  return firsts.sort((a, b) => rank(a) - rank(b))[0];
}

/** Among the jobs of one priority whose keys are open, the lowest share wins, and then the earliest turn. */
function firstOfLine(state: State, queue: Queue, line: readonly Job[]): Job | undefined {
  if (line.length === 0 || state.roomIn(queue) === 0) return undefined;
  const openKeys = allKeys(state).filter((key) => stateOf(state, key) === "open");
  const open = line.filter((job) => job.uses.every(({ key }) => openKeys.includes(key)));
  const active = state.jobsOf(queue.name, "active").map(groupOf);
  const passes = (job: Job) => sharedKeys(state, job).every((key) => openKeys.includes(key));
  const plain = open.find((job) => groupOf(job) === undefined && passes(job));
  const share = (job: Job): number =>
    Math.floor(active.filter((group) => group === groupOf(job)).length / weightOf(queue, groupOf(job)));
  const turn = (job: Job): number => queue.turns.get(groupOf(job))!;
  const fairly = (a: Job, b: Job): number => share(a) - share(b) || turn(a) - turn(b);
  const grouped = open
    .filter((job) => groupOf(job) !== undefined && passes(job))
    .sort(fairly)
    .at(0);
  if (!plain || !grouped) return plain ?? grouped;
  const order = fairly(plain, grouped) || plain.pendingSinceMs - grouped.pendingSinceMs || plain.seq - grouped.seq;
  return order < 0 ? plain : grouped;
}

/** Returns the groups that have unfinished jobs or a weight, sorted by name. */
export function groupRecords(state: State, queue: Queue): GroupRecord[] {
  const names = new Set([...queue.weights.keys(), ...queue.turns.keys()].filter((name) => name !== undefined));
  return [...names].sort().flatMap((group) => {
    const jobs = membersOf(state, queue, group);
    const [pending, active] = ["pending", "active"].map((one) => jobs.filter((job) => job.state === one).length);
    const weight = weightOf(queue, group);
    const record = { group, weight, pending, active, unfinished: jobs.length, version: "" };
    return jobs.length > 0 || weight > 1 ? [record] : [];
  });
}

/**
 * Counts the jobs of a queue that could start together. The server promises an exact number only for simple cases, so
 * this is undefined if a job has several limits or a higher cost.
 */
export function runnable(state: State, queue: Queue): number | undefined {
  const jobs = queue.lines.flat();
  const shared = jobs.flatMap((job) => sharedKeys(state, job));
  if (shared.length > 0) {
    if (jobs.some(({ uses }) => uses.length > 0)) return undefined;
    return Math.min(jobs.length, state.roomIn(queue), ...shared.map((key) => freeUnits(state, key)));
  }
  if (jobs.some(({ uses }) => uses.length > 1 || uses[0]?.cost > 1)) return undefined;
  const fitting = jobs.filter(({ uses: [use] }, i) => {
    return !use || jobs.slice(0, i).filter(({ uses }) => uses[0]?.key === use.key).length < freeUnits(state, use.key);
  });
  return Math.min(fitting.length, state.roomIn(queue));
}
