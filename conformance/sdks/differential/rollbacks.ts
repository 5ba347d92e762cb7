// Checks the declared undos of a job and of each of its descendants. Like the model, it knows only the program and what a user
// could see. In this file, "work" is a function or a child job, and has the label of that step or child.
import { isDeepStrictEqual } from "node:util";
import type { FinishedJob, History, UndoRun } from "./history.js";
import type { Platform } from "./model.js";
import { allNodes, childrenOf, type Node, ownNodes, type Program, partsOf, type Scenario } from "./programs.js";

/** What the program says about the place of some work. */
interface Place {
  /** The work that comes earlier, if it starts at all. */
  follows: string[];
  /** The work that must have started before. */
  needs: string[];
  isInBranch: boolean;
}

interface Work extends Place {
  label: string;
  isChild: boolean;
  hasUndo: boolean;
  /** The labels of the work of a child and of its descendants. */
  inner: string[];
}

/** Returns a description of the first rule of rollbacks that the history breaks. */
export function findRollbackFault(scenario: Scenario, history: History, platform: Platform): string | undefined {
  const versions = history.changedAt === undefined ? [scenario.program] : [scenario.program, scenario.change!.program];
  const check = (job: FinishedJob | undefined, programs: Program[]) =>
    job && new RollbackCheck(scenario, history, platform, job, programs).findFault();
  const children = platform.scriptsChildren ? [] : allNodes(versions.flat()).flatMap(childrenOf);
  return (
    children.map(({ label, program }) => check(history.children.get(label), [program])).find(Boolean) ??
    check(history.job, versions)
  );
}

/** The error of a job that has not run all of its undos says so. */
export const hasStoppedRollback = ({ state, error = "" }: FinishedJob): boolean =>
  state === "dead" && /rollback has stopped|~undo|must be undone/.test(error);

class RollbackCheck {
  private readonly work: Work[];
  /** The labels of the work of the job and of its descendants. */
  private readonly family: string[];

  constructor(
    private readonly scenario: Scenario,
    private readonly history: History,
    private readonly platform: Platform,
    private readonly job: FinishedJob,
    /** The job's program, followed by its new code if it has got any. */
    private readonly versions: Program[],
  ) {
    const moved = ownNodes(versions.flat()).flatMap((node) => (node.kind === "step" && node.moved ? node.label : []));
    this.family = allNodes(versions.flat()).flatMap(labelsOf);
    this.work = versions
      .flatMap((program) => listWork(program, { follows: [], needs: [], isInBranch: false }))
      .map((work) => ({
        ...work,
        follows: moved.includes(work.label) ? [] : work.follows.filter((label) => !moved.includes(label)),
        needs: versions.length > 1 ? [] : work.needs,
      }));
  }

  findFault(): string | undefined {
    const undone = this.work.filter(({ label }) => this.history.undos.has(label));
    if (this.job.state === "completed") return undone[0] && `${undone[0].label} was undone although its job completed.`;
    const faults = undone.flatMap((work) => [
      this.findNeedlessUndo(work),
      ...this.history.undosOf(work.label).map((undo) => this.findWrongArgument(work, undo)),
      this.findWrongOrder(work),
    ]);
    return faults.find(Boolean) ?? this.findLateWork(undone) ?? this.findMissingUndo();
  }

  /** A child can be cancelled in its queue. A crash or another branch can stop a function just after its start was recorded. */
  private findNeedlessUndo(work: Work): string | undefined {
    if (this.hasRolledBack(work)) return `${work.label} was undone although it had rolled back its own work.`;
    if (this.hasStarted(work)) return undefined;
    const isReachable = this.work.every(
      (one) => !work.needs.includes(one.label) || one.isChild || this.hasStarted(one),
    );
    const hasBranches = this.work.some(({ isInBranch }) => isInBranch);
    const mayBeStopped = work.isChild || hasBranches || this.history.workerRestarts > 0 || this.wasForced;
    return isReachable && mayBeStopped ? undefined : `${work.label} was undone although it had never started.`;
  }

  private findWrongArgument({ label, isChild, isInBranch }: Work, undo: UndoRun): string | undefined {
    const [run, child] = [this.history.runsOf(label).at(-1), this.history.children.get(label)];
    if (run && undo.originalKey !== run.key) return `The undo of ${label} got the original key ${undo.originalKey}.`;
    if (child?.id && undo.childId !== child.id) return `The undo of ${label} got the ID of another child.`;
    const hasReturned = isChild ? child?.state === "completed" : run?.outcome === "returned";
    const mayBeUnrecorded = isChild
      ? this.platform.scriptsChildren
      : !this.isNeeded(label) && (run?.execution.lost || (isInBranch && this.platform.cancelsBranches));
    const isRight = undo.completed
      ? hasReturned && isDeepStrictEqual(undo.result, isChild ? child!.result : run!.value)
      : undo.result === null && (!hasReturned || mayBeUnrecorded);
    if (isRight) return undefined;
    return `The undo of ${label} got a wrong outcome: completed is ${undo.completed}, with ${JSON.stringify(undo.result)}.`;
  }

  /** An undo starts only when the job's earlier undos have succeeded, which include those of all later work. */
  private findWrongOrder({ label }: Work): string | undefined {
    const [{ at }] = this.history.undosOf(label);
    const overtaken = this.work.find((other) => {
      const undos = this.history.undosOf(other.label);
      const isLater = other.follows.includes(label) && (undos.length > 0 || this.needsUndo(other));
      return (isLater || undos[0]?.at < at) && !(this.isUndone(other.label) && undos.at(-1)!.seenAt < at);
    });
    return overtaken && `${label} was undone before the undo of ${overtaken.label} had finished.`;
  }

  /** Nobody can stop a worker that has lost its lease without knowing it. */
  private findLateWork(undone: Work[]): string | undefined {
    const { history } = this;
    const firstUndoAt = Math.min(...undone.map(({ label }) => history.undosOf(label)[0].at));
    const late = this.family.find((label) => {
      if (this.work.some((own) => own.label === label))
        return history.runsOf(label).some(({ seenAt }) => seenAt >= firstUndoAt);
      const runs = [...history.runsOf(label), ...history.undosOf(label)];
      return runs.some(({ seenAt, execution }) => seenAt >= firstUndoAt && !execution.lost);
    });
    return late && `${late} was running after the first undo.`;
  }

  private findMissingUndo(): string | undefined {
    const missing = this.work.find((work) => this.needsUndo(work) && !this.isUndone(work.label));
    if (!missing || (this.wasForced && this.job.state === "cancelled")) return undefined;
    if (!hasStoppedRollback(this.job)) return `${missing.label} was not undone, and its job does not say so.`;
    return this.mayStop() ? undefined : `The rollback has stopped before ${missing.label} without a cause.`;
  }

  /** Reports whether something has happened that can stop a rollback. A retry must get past a failed undo. */
  private mayStop(): boolean {
    const { history, job } = this;
    const retriedAt = (job === history.job && history.retriedAt.at(-1)) || 0;
    const hasFailedUndo = this.family.some((label) => {
      const last = history.undosOf(label).at(-1);
      return last && last.at > retriedAt && (last.outcome !== "returned" || last.execution.lost);
    });
    const isNamed = this.versions.length > 1 && job.error!.includes("must be undone");
    return hasFailedUndo || isNamed || (history.workerRestarts > 0 && /lease/i.test(job.error!));
  }

  private get wasForced(): boolean {
    return this.history.cancelledAt !== undefined && this.scenario.cancel!.force;
  }

  private needsUndo(work: Work): boolean {
    return work.hasUndo && this.hasStarted(work) && !this.hasRolledBack(work);
  }

  /** In a generated program, every call above an undo has an undo too, so an undo at any depth shows that a child has undos. */
  private hasRolledBack({ label, inner }: Work): boolean {
    const { children, undos } = this.history;
    return children.get(label)?.state !== "completed" && inner.some((one) => undos.has(one));
  }

  /** The children of a test helper do not run, so only the functions after them show that they have started. */
  private hasStarted({ label, isChild }: Work): boolean {
    if (!isChild) return this.history.runs.has(label);
    return this.isNeeded(label) || (!this.platform.scriptsChildren && this.history.children.has(label));
  }

  private isNeeded(label: string): boolean {
    return this.work.some((later) => later.needs.includes(label) && this.history.runs.has(later.label));
  }

  private isUndone(label: string): boolean {
    return this.history.undosOf(label).at(-1)?.outcome === "returned";
  }
}

const labelsOf = (node: Node): string[] =>
  node.kind === "step" ? [node.label] : childrenOf(node).map(({ label }) => label);

function listWork(program: Program, start: Place): Work[] {
  return program.flatMap((node, i) => {
    const place = after(start, program.slice(0, i));
    const own = labelsOf(node);
    const innerOf = (label: string): string[] =>
      allNodes(childrenOf(node).find((child) => child.label === label)?.program ?? []).flatMap(labelsOf);
    const placeOf = (part: Program): Place => ({
      follows: [...place.follows, ...own, ...(node.kind === "try" && part === node.handler ? mainLine(node.body) : [])],
      needs: [...place.needs, ...own],
      isInBranch: place.isInBranch || ("branches" in node && node.branches.includes(part)),
    });
    return [
      ...own.map((label) => ({
        ...place,
        label,
        isChild: node.kind !== "step",
        hasUndo: "undo" in node,
        inner: innerOf(label),
      })),
      ...partsOf(node).flatMap((part) => listWork(part, placeOf(part))),
    ];
  });
}

function after({ follows, needs, isInBranch }: Place, program: Program): Place {
  const certain = certainWork(program);
  return { follows: [...follows, ...certain, ...mainLine(program)], needs: [...needs, ...certain], isInBranch };
}

/** Returns the work that a program has done if it has returned. */
function certainWork(program: Program): string[] {
  return program
    .filter(({ kind }) => !["race", "try", "patched"].includes(kind))
    .flatMap((node) => [...labelsOf(node), ...partsOf(node).flatMap(certainWork)]);
}

/** Returns the work outside of branches, which cannot start once the program has ended in any way. */
function mainLine(program: Program): string[] {
  return program.flatMap((node) => {
    if (node.kind === "race") return node.sequels.flatMap(mainLine);
    return "branches" in node ? [] : [...labelsOf(node), ...partsOf(node).flatMap(mainLine)];
  });
}
