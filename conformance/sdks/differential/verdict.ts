// Decides whether a history keeps the promise of durable steps: a handler does the right thing, or fails with an error that
// names the step.
import { type FinishedJob, History } from "./history.js";
import { canonical, Model, type Platform } from "./model.js";
import {
  allNodes,
  countedName,
  type Node,
  ownNodes,
  type Program,
  partsOf,
  type Scenario,
  type Step,
  textOf,
} from "./programs.js";
import { findRollbackFault, hasStoppedRollback } from "./rollbacks.js";

export type Verdict =
  | { kind: "right" }
  | { kind: "failed by name" | "known limit" | "wrong" | "stuck"; reason: string };

/** The errors that the runner causes contain this word. */
export const planned = "planned";

export function judge(scenario: Scenario, history: History, platform: Platform): Verdict {
  const { job, changedAt, runs } = history;
  const fault = findRollbackFault(scenario, history, platform);
  if (fault) return { kind: "wrong", reason: fault };
  if (changedAt === undefined) return judgeProgram(scenario.program, scenario, history, platform);
  const verdict = judgeProgram(scenario.change!.program, scenario, history, platform);
  if (verdict.kind !== "wrong") return verdict;
  if (hasChangedUnrecordedWinner(scenario, history, platform))
    return { kind: "known limit", reason: "added step: a race whose winner was not recorded has another winner" };
  // If the new code has only rolled the job back, the old code must explain how the job has failed.
  const hasOnlyUndone =
    job.state !== "completed" && hasRollback(history) && [...runs.values()].flat().every(({ at }) => at < changedAt);
  const mayBeOldCode = hasOnlyUndone || wasForcedInAddedStep(scenario, history, platform);
  return mayBeOldCode ? judgeProgram(scenario.program, scenario, history, platform) : verdict;
}

/**
 * Reports whether a forced cancellation has stopped the new code in an added step. Only the old code can then explain the
 * work after that step, but the new code must still explain everything up to it.
 */
function wasForcedInAddedStep(scenario: Scenario, history: History, platform: Platform): boolean {
  if (history.job.state !== "cancelled" || !scenario.cancel?.force) return false;
  const { kind, program } = scenario.change!;
  if (kind.includes("added patch")) return false; // A job that has passed a patch must skip it.
  const steps = allNodes(program).filter((node) => node.kind === "step");
  const added = steps.findIndex(({ moved }) => moved);
  if (added < 0 || !history.runs.has(steps[added].label)) return false;
  const reached = Object.assign(new History(), history, { runs: new Map(history.runs) });
  for (const { label } of steps.slice(added + 1))
    if (history.runsOf(label).every(({ at }) => at < history.changedAt!)) reached.runs.delete(label);
  return judgeProgram(program, scenario, reached, platform).kind !== "wrong";
}

/**
 * Recognizes a known issue: new code has added a step at the end of a race's winner, and a crash has left the function after the
 * race without a record. The records are then the same as if the added step had always been there and had lost the race, so no
 * SDK can keep the winner. Everything apart from that function must still be right.
 */
function hasChangedUnrecordedWinner(scenario: Scenario, history: History, platform: Platform): boolean {
  const { program } = scenario.change!;
  const sequels = ownNodes(program).flatMap((node) =>
    node.kind === "race" ? node.sequels.filter((_, i) => endsWithAddedStep(node.branches[i])) : [],
  );
  return sequels.some(([first]) => {
    // The server learns of a function with an undo or its own attempts before it starts.
    if (first?.kind !== "step" || first.undo || first.attempts) return false;
    const runs = history.runsOf(first.label);
    if (runs.length === 0 || runs.some(({ at, execution }) => at > history.changedAt! || !execution.lost)) return false;
    const rest = Object.assign(new History(), history, { runs: new Map(history.runs) });
    rest.runs.delete(first.label);
    return judgeProgram(program, scenario, rest, platform).kind !== "wrong";
  });
}

/** Reports whether a branch can end with a step that new code has added, so that no record follows that step. */
function endsWithAddedStep(branch: Program): boolean {
  const last = branch.findLast(({ kind }) => !["pause", "write", "gap"].includes(kind));
  if (!last || last.kind === "step") return last?.moved === true;
  if (last.kind === "race") return last.sequels.some(endsWithAddedStep);
  return (last.kind === "try" && last.clause === "finally" ? [last.handler] : partsOf(last)).some(endsWithAddedStep);
}

const hasRollback = ({ undos, job }: History): boolean => undos.size > 0 || hasStoppedRollback(job);

function judgeProgram(program: Program, scenario: Scenario, history: History, platform: Platform): Verdict {
  const { job, changedAt, cancelledAt } = history;
  const fault = findRepeatedWork(history) ?? findRepeatedText(history) ?? findWorkAfterUndo(program, history);
  if (fault) return { kind: "wrong", reason: fault };
  if (job.state === "cancelled" && cancelledAt === undefined)
    return { kind: "wrong", reason: "The job is cancelled, although nobody has cancelled it." };

  const failureOf = ({ error, hiddenError }: FinishedJob) => namedFailure(hiddenError ?? error, scenario);
  const wasForced = cancelledAt !== undefined && scenario.cancel!.force;
  const model = new Model(history, platform, wasForced, (child) => child.state === "dead" && !!failureOf(child));
  const setting = { maxAttempts: scenario.maxAttempts, mayBeCancelled: cancelledAt !== undefined };
  const named = [job, ...history.children.values()].map(failureOf).find(Boolean);
  // An error is no excuse for what has happened before it.
  const versions = [program, scenario.program];
  if (named && versions.some((version) => model.sequence(version, setting).length > 0))
    return {
      kind: "failed by name",
      reason: `${changedAt === undefined ? "same code" : scenario.change!.kind}: ${named}`,
    };

  const endings = model.explain(program, job, setting);
  if (endings.length === 0)
    return { kind: "wrong", reason: describeMismatch(model.sequence(program, setting), history) };
  const lapse = findLostText(program, history) ?? findIgnoredCancellation(program, history);
  if (lapse) return { kind: "wrong", reason: lapse };
  if (job.state === "completed" && endings.every(({ past }) => past.lacksText))
    return { kind: "wrong", reason: "The output lacks a text that the handler has written." };
  return judgeRetry(program, history);
}

/** A function or an undo has a key of its own, and runs again only if its outcome may not have been recorded. */
function findRepeatedWork({ runs, undos, retriedAt }: History): string | undefined {
  const labelsByKey = new Map<string, string>();
  const ofUndos = [...undos].map(([label, all]) => [`The undo of ${label}`, all] as const);
  for (const [label, all] of [...runs, ...ofUndos]) {
    const [{ key }] = all;
    if (all.some((run) => run.key !== key)) return `${label} ran with two different keys.`;
    if (labelsByKey.has(key)) return `${label} ran with the key of ${labelsByKey.get(key)}.`;
    labelsByKey.set(key, label);
    for (const [i, { at, outcome, execution }] of all.slice(0, -1).entries()) {
      const wasRetried = retriedAt.some((time) => time > at && time < all[i + 1].at);
      if (!execution.lost && (outcome === "returned" || (outcome === "final error" && !wasRetried)))
        return `${label} ran again although it had finished and nothing had crashed.`;
    }
  }
  return undefined;
}

/**
 * The languages let a branch run on after its join has failed, but Corvo does not start its functions once a `catch` block has
 * begun. That does not cover children, the losers of races, or a branch that is busy outside of steps.
 */
function findWorkAfterUndo(program: Program, history: History): string | undefined {
  if (history.changedAt !== undefined) return undefined;
  const startOf = (node: Node) => (node.kind === "step" && history.runsOf(node.label)[0]?.at) || Number.NaN;
  for (const node of allNodes(program)) {
    if (node.kind !== "try" || node.clause === "finally") continue;
    if (ownNodes(node.body).some(({ kind }) => kind === "race" || kind === "pause" || kind === "gap")) continue;
    const undoneAt = startOf(node.handler[0]);
    if (history.retriedAt.some((time) => time > undoneAt)) continue;
    const late = ownNodes(node.body).find((step): step is Step => startOf(step) > undoneAt);
    if (late) return `${late.label} started after the catch block around it.`;
  }
  return undefined;
}

function findRepeatedText({ texts }: History): string | undefined {
  const pieces: string[] = [...texts.values()].join("").match(/<.*?>/g) ?? [];
  const repeated = pieces.find((piece, i) => pieces.indexOf(piece) !== i);
  return repeated && `The output shows ${repeated} twice.`;
}

/** A worker may lose a function's output only together with its lease. */
function findLostText(program: Program, history: History): string | undefined {
  const output = [...history.texts.values()].join("");
  for (const node of ownNodes(program)) {
    if (node.kind !== "step" || !node.writes) continue;
    const last = history.runsOf(node.label).at(-1);
    if (last?.outcome === "returned" && !last.execution.lost && !output.includes(textOf(node.label)))
      return `The output lacks the text of ${node.label}.`;
  }
  return undefined;
}

/**
 * A job must not start new work after a cancellation. The exceptions are the steps after a caught failure or a timeout, and
 * one function that an interrupted execution may have started without the server's knowledge.
 */
function findIgnoredCancellation(program: Program, history: History): string | undefined {
  const { cancelledAt, retriedAt, failedAttempts, timeouts } = history;
  if (cancelledAt === undefined || retriedAt.length > 0) return undefined;
  const catches = allNodes(program).filter((node) => node.kind === "try" && node.clause === "catch");
  if (cleanupSteps(catches).some((label) => history.runs.has(label))) return undefined;
  const work = program[0].kind === "try" && program[0].clause === "undo" ? [...program[0].body, ...program] : program;
  const late = withoutStepsAfterTimeouts(work, timeouts).filter(
    (node): node is Step =>
      node.kind === "step" && !node.moved && history.runsOf(node.label)[0]?.execution.startedAt > cancelledAt,
  );
  return late.length > failedAttempts ? `${late[0].label} ran although the job had been cancelled.` : undefined;
}

/** Leaves out the nodes between a wait that has timed out and the next wait or sleep, because they may be a refund. */
function withoutStepsAfterTimeouts(program: Program, timeouts: readonly string[]): Node[] {
  const hasTimedOut = (node: Node) => node.kind === "wait" && timeouts.includes(node.label);
  const kept: Node[] = [];
  let followsTimeout = false;
  for (const node of program) {
    if (node.kind === "wait" || node.kind === "sleep") followsTimeout = hasTimedOut(node);
    // A wait in a branch that the handler has abandoned can time out at any later point.
    else if (ownNodes([node]).some(hasTimedOut)) break;
    if (!followsTimeout) kept.push(node);
  }
  return kept;
}

/**
 * A retry must get a job past a failure whose cause is gone. If the handler has undone steps, the server may reject the retry. It
 * may also keep a failure that happened beside such a handler, which the job's error then names.
 */
function judgeRetry(program: Program, history: History): Verdict {
  const { job, retryRejection, retriedAt } = history;
  const hasReacted = hasRollback(history) || cleanupSteps(program).some((label) => history.runs.has(label));
  if (retryRejection && !hasReacted)
    return { kind: "failed by name", reason: `retry rejected: ${withoutNames(retryRejection)}` };
  const times = [
    ...[...history.runs.values(), ...history.undos.values()].flat().map(({ at }) => at),
    ...history.gaps.values(),
  ];
  const hasRunNothing = retriedAt.length > 0 && times.every((at) => at < retriedAt.at(-1)!);
  if (retryRejection || !hasRunNothing || job.state !== "dead" || !job.error?.includes(planned))
    return { kind: "right" };
  const reason = "The retry was accepted, but the job died again without running anything.";
  return { kind: hasReacted ? "failed by name" : "wrong", reason };
}

function cleanupSteps(program: Program): string[] {
  return allNodes(program)
    .flatMap((node) => (node.kind === "try" ? node.handler : []))
    .flatMap((node) => (node.kind === "step" ? node.label : []));
}

/** Returns an error without its names if it names a step, and neither the program nor the runner has caused it. */
function namedFailure(text: string | undefined, { program, change }: Scenario): string | undefined {
  // The server's warnings in front of this error can mention a child job.
  const error = text?.replace(/^.*The job's error was: (?=(The rollback has stopped.*)?(corvo: )?STEP_CHANGED)/s, "");
  // This error quotes the handler's own. It needs a branch that can catch an error, has a child, or is busy outside of steps.
  if (error?.includes("BRANCH_ABANDONED"))
    return allNodes(program).some(
      (node) =>
        "branches" in node &&
        ownNodes([node]).some(({ kind }) => ["try", "call", "callAll", "settle", "gap", "pause"].includes(kind)),
    )
      ? "BRANCH_ABANDONED"
      : undefined;
  // When new code stops a rollback, the error also quotes the failure that has started the rollback.
  const own = change ? error?.replace(/(STEP_CHANGED.*?)[;.] the handler's error was: .*/is, "$1") : error;
  if (!own || new RegExp(`${planned}|lease|child job|was cancelled`, "i").test(own)) return undefined;
  const labels = allNodes([...program, ...(change?.program ?? [])]).flatMap((node) =>
    "label" in node ? node.label : [],
  );
  return new RegExp(`\\b(${[countedName, ...labels].join("|")})\\b`).test(own) ? withoutNames(own) : undefined;
}

function withoutNames(error: string): string {
  return error.replace(/\bjob_\w+|\b[a-z]+-?\d+(\/\d+)?\b/g, "…").slice(0, 160);
}

function describeMismatch(endings: { how: string; values: unknown[] }[], { job }: History): string {
  if (endings.length === 0) return "No uninterrupted run has these side effects and this output in this order.";
  const allowed = new Set(endings.map(({ how, values }) => `${how} ${canonical(values)}`));
  return `The job is ${job.state} with ${canonical(job.result ?? job.error)}, but a run with these side effects ends as: ${[...allowed].slice(0, 6).join("; ")}`;
}
