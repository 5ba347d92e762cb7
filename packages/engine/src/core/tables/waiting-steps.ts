// An index of the steps at which suspended jobs are waiting. It groups them by queue and by the pattern of their names, so
// that reading counts and waiting times does not depend on the number of jobs. It changes only for jobs that suspend.
//
// The index is derived from the step records. It is neither in snapshots nor in the state hash, and no command reads it.

import { WaitKind } from "@corvo/gen/corvo/v1/queue_pb.js";
import type { Queue } from "./queues.js";
import { SortedNumbers } from "./sorted-numbers.js";

/** An open step that a suspended job is waiting for. `sinceMs` is when it started, in Unix milliseconds. */
export interface AwaitedStep {
  name: string;
  kind: WaitKind;
  sinceMs: number;
}

/** An `AwaitedStep` as the search index stores it, in JSON. */
export type SearchableStep = [name: string, pattern: string, kind: string, sinceMs: number];

/** The jobs of one queue that are waiting at steps of the same pattern and kind. */
export interface StepGroup {
  /** It is empty for the groups that take all steps beyond `groupsMax`. */
  readonly pattern: string;
  readonly kind: WaitKind;
  /** Has one time for each job, which is when its oldest open step of this group started. */
  readonly sinceMs: SortedNumbers;
  readonly owner: QueueSteps;
}

interface QueueSteps {
  readonly queue: Queue;
  readonly groups: Map<string, StepGroup>;
  jobs: number;
}

/** A job's membership of a group. The memberships of one job form a linked list. */
interface Member {
  readonly group: StepGroup;
  /** The job's oldest open step in the group. */
  name: string;
  sinceMs: number;
  /** When its other open steps in the group started, by name and oldest first. */
  later: Map<string, number> | undefined;
  next: Member | undefined;
}

/** Names can contain IDs that `stepPattern` does not recognize, so the groups of each queue are limited. */
const groupsMax = 1000;
/** A job is sent to the search index again whenever one of its steps finishes, so a wide fan-out is sent as one step. */
const searchableStepsMax = 100;

const variableParts = /[\w.+]{1,64}@[\w.-]+|[\dA-Fa-f]{8}(?:-[\dA-Fa-f]{4}){3}-[\dA-Fa-f]{12}|[A-Za-z\d]+/g;

/** Returns a step's name with `*` in place of numbers, IDs, email addresses and everything after the first slash. */
export function stepPattern(name: string): string {
  const slash = name.indexOf("/");
  if (slash !== -1) return `${stepPattern(name.slice(0, slash))}/*`;
  if (!/[\d@]/.test(name)) return name;
  const replaced = name.replace(variableParts, (part) => {
    if (!/[\d@]/.test(part)) return part;
    // A word keeps its letters if a number follows them, as in `user42`, unless the whole could be a hexadecimal ID.
    const word = /^[\dA-Fa-f]+$/.test(part) ? undefined : /^([A-Za-z]+)\d+$/.exec(part)?.[1];
    return `${word ?? ""}*`;
  });
  return replaced.replace(/\*(?:[-_.:]\*)+/g, "*");
}

/** Returns the word that the API uses for a kind, such as `signal`. */
export function waitKindName(kind: WaitKind): string {
  return kindNames[kind];
}
const kindNames: Record<number, string> = {
  [WaitKind.SIGNAL]: "signal",
  [WaitKind.SLEEP]: "sleep",
  [WaitKind.QUESTION]: "question",
  [WaitKind.CHILD]: "child",
  [WaitKind.RACE]: "race",
  [WaitKind.ATTEMPT]: "attempt",
};

const bySince = (a: AwaitedStep, b: AwaitedStep): number => a.sinceMs - b.sinceMs;

export class WaitingSteps {
  /** Has only the queues with suspended jobs. A deleted queue stays until its jobs have been freed. */
  private readonly byQueue = new Map<Queue, QueueSteps>();
  /** The first membership of each suspended job, by its row, in pages of 1,024 rows. */
  private readonly pages: (Member | undefined)[][] = [];

  /** Sets the steps that a job is waiting for. */
  set(row: number, queue: Queue, steps: AwaitedStep[]): void {
    this.remove(row);
    if (steps.length === 0) return;
    const owner = this.byQueue.get(queue) ?? { queue, groups: new Map(), jobs: 0 };
    if (owner.jobs++ === 0) this.byQueue.set(queue, owner);
    const members = new Map<StepGroup, Member>();
    let first: Member | undefined;
    for (const { name, kind, sinceMs } of steps.sort(bySince)) {
      const group = groupOf(owner, stepPattern(name), kind);
      const known = members.get(group);
      if (known !== undefined) (known.later ??= new Map()).set(name, sinceMs);
      else {
        // Most names are their own pattern, and then all jobs share one string.
        first = { group, name: name === group.pattern ? group.pattern : name, sinceMs, later: undefined, next: first };
        members.set(group, first);
        group.sinceMs.add(sinceMs);
      }
    }
    this.setFirst(row, first);
  }

  /** Notes that one of a job's steps has finished. */
  finish(row: number, name: string): void {
    let before: Member | undefined;
    let member = this.first(row);
    for (; member !== undefined && member.name !== name; member = member.next) {
      if (member.later?.delete(name)) return;
      before = member;
    }
    if (member === undefined) return;
    const [oldest] = member.later ?? [];
    if (oldest !== undefined) {
      member.group.sinceMs.remove(member.sinceMs);
      [member.name, member.sinceMs] = oldest;
      member.later!.delete(member.name);
      member.group.sinceMs.add(member.sinceMs);
    } else if (before === undefined && member.next === undefined) this.remove(row);
    else {
      leaveGroup(member);
      if (before === undefined) this.setFirst(row, member.next);
      else before.next = member.next;
    }
  }

  /** Forgets a job, if the index has it. */
  remove(row: number): void {
    const first = this.first(row);
    if (first === undefined) return;
    for (let member: Member | undefined = first; member !== undefined; member = member.next) leaveGroup(member);
    this.setFirst(row, undefined);
    const { owner } = first.group;
    if (--owner.jobs === 0) this.byQueue.delete(owner.queue);
  }

  /** Forgets those of a queue's jobs that match. */
  removeWhere(queue: Queue, matches: (row: number) => boolean): void {
    const owner = this.byQueue.get(queue);
    if (owner === undefined) return;
    for (let row = 0; row < this.pages.length << 10; row++)
      if (this.first(row)?.group.owner === owner && matches(row)) this.remove(row);
  }

  clear(): void {
    this.byQueue.clear();
    this.pages.length = 0;
  }

  /** Returns the number of a queue's suspended jobs. */
  jobsIn(queue: Queue): number {
    return this.byQueue.get(queue)?.jobs ?? 0;
  }

  groupsOf(queue: Queue): Iterable<StepGroup> {
    return this.byQueue.get(queue)?.groups.values() ?? [];
  }

  /** Returns the queues that have suspended jobs. */
  queues(): Queue[] {
    return [...this.byQueue.keys()].filter((queue) => !queue.destroyed);
  }

  /** Returns a job's steps. If it has more than `perGroupMax` in a group, only the oldest of those is listed. */
  stepsOf(row: number, perGroupMax = Infinity): AwaitedStep[] {
    const steps: AwaitedStep[] = [];
    for (let member = this.first(row); member !== undefined; member = member.next) {
      const { kind } = member.group;
      steps.push({ name: member.name, kind, sinceMs: member.sinceMs });
      if (member.later !== undefined && member.later.size < perGroupMax)
        for (const [name, sinceMs] of member.later) steps.push({ name, kind, sinceMs });
    }
    return steps;
  }

  /** Returns the step at which a job has been waiting longest, if it is waiting. */
  longestOf(row: number): AwaitedStep | undefined {
    return this.stepsOf(row, 0).sort(bySince).at(0);
  }

  /** Returns the JSON of a job's `SearchableStep` list, oldest first, or undefined if the job is not suspended. */
  searchableJson(row: number): string | undefined {
    if (this.first(row) === undefined) return undefined;
    const steps = this.stepsOf(row, searchableStepsMax)
      .sort(bySince)
      .map(({ name, kind, sinceMs }): SearchableStep => [name, stepPattern(name), waitKindName(kind), sinceMs]);
    return JSON.stringify(steps);
  }

  private first(row: number): Member | undefined {
    return this.pages[row >>> 10]?.[row & 1023];
  }

  private setFirst(row: number, member: Member | undefined): void {
    (this.pages[row >>> 10] ??= new Array(1024))[row & 1023] = member;
  }
}

function groupOf(owner: QueueSteps, pattern: string, kind: WaitKind): StepGroup {
  const key = `${kind}${pattern}`;
  const known = owner.groups.get(key);
  if (known !== undefined) return known;
  if (pattern !== "" && owner.groups.size >= groupsMax) return groupOf(owner, "", kind);
  const group = { pattern, kind, sinceMs: new SortedNumbers(), owner };
  owner.groups.set(key, group);
  return group;
}

function leaveGroup({ group, sinceMs }: Member): void {
  group.sinceMs.remove(sinceMs);
  if (group.sinceMs.size === 0) group.owner.groups.delete(`${group.kind}${group.pattern}`);
}
