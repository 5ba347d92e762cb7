// The meaning of a program, as if it ran once from top to bottom in a process that never stops. The model knows nothing
// about records, versions or replays. A program has many possible runs, because branches race and a cancellation can arrive
// at any time. The model returns the endings of those runs that have exactly the side effects of the history, in its order.
import type { FinishedJob, History, Run } from "./history.js";
import {
  allNodes,
  type Branches,
  type Call,
  type Child,
  childAttempts,
  countedName,
  type Node,
  ownNodes,
  type Patched,
  type Program,
  type Race,
  type Step,
  type Try,
  textOf,
  timedOut,
  type Wait,
} from "./programs.js";
import { hasStoppedRollback } from "./rollbacks.js";

/** What has happened before a point of the program. */
interface Past {
  /** Every function from here on must start after this time. */
  time: number;
  /** The start of the last execution in which a branch that is now cancelled has started a function. */
  cancelledBranchesTime: number;
  /** The position of the latest text in the output. */
  textIndex: number;
  /** True if the output lacks a text that the program has written. */
  lacksText: boolean;
  /** True after a patch that is new and has applied. No later step can then have finished under the old code. */
  isNewCode: boolean;
}

/** How a part of a program ends. It is `unfinished` if it is still waiting, or was abandoned or stopped. */
export interface Ending {
  how: "returned" | "failed" | "cancelled" | "unfinished";
  /** The values of the part's instructions if it has returned, or the name of the step that has failed. */
  values: unknown[];
  past: Past;
}

/** What is true of the job in which a part runs. */
export interface Setting {
  maxAttempts: number;
  mayBeCancelled: boolean;
}

/** What differs between the languages and between a server and a test helper. */
export interface Platform {
  /** True if a race cancels its losers, and a group its other branches. */
  cancelsBranches: boolean;
  /** True if children do not run, because the test provides their outcomes. */
  scriptsChildren: boolean;
}

const beginning: Past = { time: 0, cancelledBranchesTime: 0, textIndex: -1, lacksText: false, isNewCode: false };
const ending = (how: Ending["how"], past: Past, ...values: unknown[]): Ending => ({ how, values, past });
const distinct = <T>(items: T[]): T[] => [...new Map(items.map((item) => [JSON.stringify(item), item])).values()];

export class Model {
  constructor(
    private readonly history: History,
    private readonly platform: Platform,
    /** True if an operator has stopped the job at once, so that nothing was undone. */
    private readonly wasForced: boolean,
    /** Reports whether a child has died of an error that names a step, which can stop its program at any point. */
    private readonly hasFailedByName: (child: FinishedJob) => boolean,
  ) {}

  /** Returns the endings of a job's program that fit the job's final state and result. */
  explain(program: Program, job: FinishedJob, setting: Setting, past = beginning): Ending[] {
    const mayStop = this.history.failedAttempts >= setting.maxAttempts;
    const hasFailedFunction = ownNodes(program).some(
      (node) => node.kind === "step" && (this.history.runsOf(node.label).at(-1)?.outcome ?? "returned") !== "returned",
    );
    const hasDeadChild = ownNodes(program)
      .flatMap((node) => (node.kind === "call" ? [node.child] : node.kind === "callAll" ? node.children : []))
      .some(({ label }) => this.history.children.get(label)?.state === "dead");
    return this.sequence(program, setting, past).filter(({ how, values }) => {
      if (job.state === "completed") return how === "returned" && canonical(values) === canonical(job.result);
      // A cancelled job is dead if its rollback has stopped. Whether that had a cause is checked with the undos.
      if (setting.mayBeCancelled && hasStoppedRollback(job) && how !== "unfinished") return true;
      // Whatever its handler does, a cancelled job is dead if a child could not undo its steps.
      if (job.state === "dead" && setting.mayBeCancelled && hasDeadChild && how !== "unfinished") return true;
      // A job is also dead if one of its functions has failed while it was being cancelled.
      if (job.state === "dead") return how === "failed" || mayStop || (how === "cancelled" && hasFailedFunction);
      // A job that has done nothing yet has nothing to undo.
      return how !== "unfinished" || mayStop || this.wasForced || !this.hasEffects(program);
    });
  }

  /** Returns all endings of a program, whether or not it has finished. */
  sequence(program: Program, setting: Setting, start = beginning): Ending[] {
    const endings: Ending[] = [];
    let going = [ending("returned", start)];
    for (const [i, node] of program.entries()) {
      if (!this.hasEffects(program.slice(i))) endings.push(...going.map(({ past }) => ending("unfinished", past)));
      const next = going.flatMap(({ values, past }) =>
        this.node(node, setting, past).map((one) =>
          one.how === "returned" ? { ...one, values: [...values, ...one.values] } : one,
        ),
      );
      if (!this.hasEffects(program.slice(i + 1))) endings.push(...next.filter(({ how }) => how !== "returned"));
      going = distinct(next.filter(({ how }) => how === "returned"));
    }
    return distinct([...endings, ...going]);
  }

  private node(node: Node, setting: Setting, past: Past): Ending[] {
    switch (node.kind) {
      case "step":
        return this.step(node, setting, past);
      case "sleep":
        return [ending("returned", past, null), ...this.stopped(setting, past)];
      case "wait":
        return [...this.wait(node, past), ...this.stopped(setting, past)];
      case "pause":
        return [ending("returned", past, null)];
      case "gap":
        return (this.history.gaps.get(node.label) ?? Infinity) > past.time ? [ending("returned", past)] : [];
      case "write": {
        const textIndex = this.textIndex(node.label);
        if (textIndex < 0) return [ending("returned", { ...past, lacksText: true }, null)];
        return textIndex > past.textIndex ? [ending("returned", { ...past, textIndex }, null)] : [];
      }
      case "call":
        return this.call(node, setting, past);
      case "callAll": {
        const each = node.children.map((child) => this.child(node.label, child, setting, past));
        return combinations(each).flatMap((endings) => settled(endings, ({ values }) => values[0]));
      }
      case "race":
        return this.race(node, setting, past);
      case "try":
        return this.try(node, setting, past);
      case "patched":
        return this.patched(node, setting, past);
      default:
        return this.branches(node, setting, past);
    }
  }

  /** The endings of something that has not finished by itself. */
  private stopped({ mayBeCancelled }: Setting, past: Past): Ending[] {
    return [ending("unfinished", past), ...(mayBeCancelled ? [ending("cancelled", past)] : [])];
  }

  /** A function may run several times, but all of its runs come after what precedes it, and the last run counts. */
  private step(step: Step, setting: Setting, before: Past): Ending[] {
    const runs = this.history.runsOf(step.label);
    const last: Run | undefined = runs.at(-1);
    if (!step.moved && runs[0]?.at < Math.max(before.time, before.cancelledBranchesTime)) return [];
    const past = last && !step.moved ? { ...before, time: last.at } : before;
    const isCertain = last?.outcome === "returned" && !last.execution.lost;
    const isOldCode = last !== undefined && last.execution.startedAt < (this.history.changedAt ?? 0);
    if (isCertain && isOldCode && before.isNewCode) return []; // The job had passed a patch, and applied it all the same.
    const endings = isCertain ? [ending("unfinished", past)] : this.stopped(setting, past);
    if (last?.outcome === "returned" && !(before.isNewCode && isOldCode))
      endings.push(ending("returned", past, last.value));
    const mayHaveNoAttempts = this.history.failedAttempts >= (step.attempts ?? setting.maxAttempts);
    if (last?.outcome === "final error" || (mayHaveNoAttempts && !isCertain))
      endings.push(ending("failed", past, step.counted ? countedName : step.label));
    return endings;
  }

  private wait({ label, timeoutMs, sent }: Wait, past: Past): Ending[] {
    const sentAt = this.history.signals.get(label);
    const endings = timeoutMs !== undefined && sent !== "early" ? [ending("returned", past, timedOut)] : [];
    if (sentAt === undefined) return endings;
    // A new wait can find a signal that was sent long after the following steps had run under the old code.
    return [
      ...endings,
      ending("returned", sent === "early" ? past : { ...past, time: Math.max(past.time, sentAt) }, label),
    ];
  }

  /** A child is a job of its own. It is cancelled if its parent ends or no longer wants it. */
  private child(name: string, { label, program }: Child, setting: Setting, past: Past): Ending[] {
    const job = this.history.children.get(label);
    if (!job) return this.hasEffects(program) ? [] : this.stopped(setting, past);
    const own = { maxAttempts: childAttempts, mayBeCancelled: true };
    const ownEndings = () =>
      this.hasFailedByName(job) ? this.sequence(program, own, past) : this.explain(program, job, own, past);
    const endings = this.platform.scriptsChildren ? [ending("returned", past)] : ownEndings();
    return endings.flatMap(({ past: { time } }) => {
      const after = { ...past, time };
      const stopped = this.stopped(setting, past);
      if (job.state === "completed") return [ending("returned", after, job.result), ending("unfinished", past)];
      return job.state === "dead" || this.history.retriedAt.length > 0
        ? [ending("failed", after, name), ...stopped]
        : stopped;
    });
  }

  private call({ label, child, meanwhile }: Call, setting: Setting, past: Past): Ending[] {
    const outcomes = this.child(label, child, setting, past);
    if (!meanwhile) return outcomes;
    const unstarted = this.hasEffects(meanwhile) ? [] : outcomes.filter(({ how }) => how === "cancelled");
    const started = combinations([this.sequence(meanwhile, setting, past), outcomes]).map(([own, outcome]) => {
      if (own.how !== "returned") return own;
      const values = outcome.how === "returned" ? [jobId, ...own.values, ...outcome.values] : outcome.values;
      return ending(outcome.how, latest([own, outcome]), ...values);
    });
    return [...unstarted, ...started];
  }

  private branches({ kind, branches }: Branches, setting: Setting, past: Past): Ending[] {
    const each = branches.map((branch) => this.sequence(branch, setting, past));
    if (kind === "settle") return combinations(each).flatMap((endings) => settled(endings, ({ values }) => values));
    if (each.some((endings) => endings.length === 0)) return [];
    const returned = combinations(each.map((endings) => endings.filter(({ how }) => how === "returned")));
    const others = each.flatMap((endings, i) =>
      endings
        .filter(({ how }) => how !== "returned")
        .map((one) => (kind === "group" ? this.abandon(branches, i, one) : one)),
    );
    return [...returned.flatMap((endings) => settled(endings, ({ values }) => values)), ...others];
  }

  private race({ branches, sequels }: Race, setting: Setting, past: Past): Ending[] {
    const each = branches.map((branch) => this.sequence(branch, setting, past));
    if (each.some((endings) => endings.length === 0)) return [];
    return each.flatMap((endings, winner) =>
      endings.flatMap((first) => {
        const won = this.abandon(branches, winner, first);
        if (won.how !== "returned") return this.hasEffects(sequels.flat()) ? [] : [won];
        if (this.hasEffects(sequels.toSpliced(winner, 1).flat())) return [];
        return this.sequence(sequels[winner], setting, won.past).map((sequel) =>
          mapReturned(sequel, (then) => ({ winner, value: won.values, then })),
        );
      }),
    );
  }

  /** Goes on with one branch. Where the others are cancelled, no later execution starts their functions. */
  private abandon(branches: readonly Program[], kept: number, first: Ending): Ending {
    // A step that new code has added delays the winner, so the others can get further than they did before.
    const isDelayed = ownNodes(branches[kept]).some((node) => node.kind === "step" && node.moved);
    if (!this.platform.cancelsBranches || isDelayed) return first;
    const nodes = ownNodes(branches.toSpliced(kept, 1).flat());
    const cleanup = nodes.flatMap((node) => (node.kind === "try" && node.clause === "finally" ? node.handler : []));
    const times = nodes
      .flatMap((node) =>
        node.kind === "step" && !node.moved && !cleanup.includes(node) ? this.history.runsOf(node.label) : [],
      )
      .map(({ execution }) => execution.startedAt);
    return {
      ...first,
      past: { ...first.past, cancelledBranchesTime: Math.max(first.past.cancelledBranchesTime, ...times) },
    };
  }

  private try({ body, clause, handler }: Try, setting: Setting, past: Past): Ending[] {
    return this.sequence(body, setting, past).flatMap((tried) => {
      const { how } = tried;
      const isCaught = how === "failed" || (how === "cancelled" && clause === "undo");
      const own = mapReturned(tried, (values) => values);
      if (!isCaught && clause !== "finally") return this.hasEffects(handler) ? [] : [own];
      // A job is cancelled only once, so the steps that undo its work do run.
      const inHandler = how === "cancelled" ? { ...setting, mayBeCancelled: false } : setting;
      return this.sequence(handler, inHandler, tried.past).map((handled) => {
        if (how === "unfinished") return tried;
        if (handled.how !== "returned") return handled;
        if (clause !== "catch") return { ...own, past: handled.past };
        return mapReturned(handled, (value) => ({ failed: tried.values[0], value }));
      });
    });
  }

  /** A new patch is skipped if, and only if, the job had passed its place under the old code. */
  private patched({ body, added }: Patched, setting: Setting, past: Past): Ending[] {
    const applied = this.sequence(body, setting, { ...past, isNewCode: past.isNewCode || added === true });
    const maySkip = added && !this.hasEffects(body) && past.time < (this.history.changedAt ?? 0);
    return [
      ...applied.map((one) => mapReturned(one, (values) => values)),
      ...(maySkip ? [ending("returned", past, false)] : []),
    ];
  }

  /** Returns the position of a text in the output of a completed job, or -1. */
  private textIndex(label: string): number {
    return this.history.job.state === "completed" ? (this.history.texts.get("") ?? "").indexOf(textOf(label)) : -1;
  }

  /** A moved step that has run under the old code does not show that the job has reached its new place. */
  private hasEffects(program: Program): boolean {
    return allNodes(program).some((node) =>
      node.kind === "step"
        ? this.history.runsOf(node.label).some(({ at }) => !node.moved || at > this.history.changedAt!)
        : node.kind === "write" && this.textIndex(node.label) >= 0,
    );
  }
}

/** Turns the values of a part that has returned into the value of the instruction that contains it. */
function mapReturned(one: Ending, toValue: (values: unknown[]) => unknown): Ending {
  return one.how === "returned" ? { ...one, values: [toValue(one.values)] } : one;
}

/** Waits for all parts, and then throws the first error in the list. A cancellation may take the place of that error. */
function settled(endings: Ending[], toValue: (one: Ending) => unknown): Ending[] {
  const past = latest(endings);
  if (endings.some(({ how }) => how === "unfinished")) return [ending("unfinished", past)];
  const errors = ["failed", "cancelled"].flatMap((wanted) => endings.find(({ how }) => how === wanted) ?? []);
  return errors.length > 0
    ? errors.map((error) => ({ ...error, past }))
    : [ending("returned", past, endings.map(toValue))];
}

function latest(endings: Ending[]): Past {
  return endings
    .map(({ past }) => past)
    .reduce((a, b) => ({
      time: Math.max(a.time, b.time),
      cancelledBranchesTime: Math.max(a.cancelledBranchesTime, b.cancelledBranchesTime),
      textIndex: Math.max(a.textIndex, b.textIndex),
      lacksText: a.lacksText || b.lacksText,
      isNewCode: a.isNewCode || b.isNewCode,
    }));
}

function combinations(choices: Ending[][]): Ending[][] {
  return choices.reduce<Ending[][]>(
    (all, next) => all.flatMap((some) => distinct(next).map((one) => [...some, one])),
    [[]],
  );
}

const jobId = "job_";

/** Returns a result as text, without the job IDs and the numbers in step names that differ from run to run. */
export function canonical(result: unknown): string {
  return JSON.stringify(result, (name, value) => {
    if (typeof value === "string")
      return name === "failed" ? value.replace(/[-/]\d+$/, "") : value.replace(/^job_.*/, jobId);
    if (value === null || typeof value !== "object" || Array.isArray(value)) return value;
    return Object.fromEntries(Object.entries(value).sort(([a], [b]) => a.localeCompare(b)));
  });
}
