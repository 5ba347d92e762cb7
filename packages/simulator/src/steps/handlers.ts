// Random handlers with steps. A job's payload has the seed from which its handler is generated, so every worker runs
// the same calls for it. `replay` says how far a handler gets with the records that the server has.

import type { StepRecord, StepStart } from "../model/command.js";
import { largeObject, some } from "../program-parts.js";
import { Rng } from "../random.js";

/** The queue of a job is the one at the index of its depth in its family. */
export const handlerQueues = ["workflows", "children", "grandchildren", "leaves"];
export const undoQueue = "undos";
export const signalNames = ["paid", "sent"];

/** The tags of a job that the next job of its sequence cancels, and of its descendants. */
export const replaceableTags = '{"replaceable":"yes"}';

interface Call {
  start: StepStart & { name: string };
  branches?: Call[][];
  /** Whether the handler goes on if the call fails. */
  isCaught?: boolean;
  /** A call that the handler makes after this one has failed, and before it throws that failure. */
  cleanUp?: Call;
  /** What the handler says about the failed steps that it has caught. */
  decision?: "undoSteps" | "keepSteps";
  /** Whether a wait skips all signals except odd numbers. */
  isPicky?: boolean;
}

export interface Handler {
  calls: Call[];
  /** What the handler does after its last call. It continues only in its first iteration. */
  end: "complete" | "discard" | "cancel" | "continue" | "unstorable";
}

export function randomWorkflow(rng: Rng, depth = 0) {
  const filler = rng.oneIn(5) ? largeObject("payload") : "";
  const isInSequence = rng.oneIn(5);
  const mode = depth === 0 && rng.oneIn(3) ? "cancel" : "";
  const sequence = { key: "order", mode, maxDelayMs: 0, size: 0, holdOnFailure: rng.oneIn(3) };
  return {
    // A child in the queue and the sequence of its ancestor is a deadlock.
    queue: isInSequence && rng.oneIn(2) ? handlerQueues[0] : handlerQueues[depth],
    payload: JSON.stringify({ seed: rng.bits(), depth, filler }),
    ...randomRetries(rng),
    timeLimitMs: rng.oneIn(8) ? 400 : undefined,
    delayMs: rng.oneIn(10) ? 200 : undefined,
    expireAfterMs: rng.oneIn(12) ? 100 : undefined,
    ...(isInSequence && { flow: { limits: [], group: "", sequence }, tags: mode && replaceableTags }),
  };
}

function randomRetries(rng: Rng) {
  return { maxRetries: rng.pick([1, 2, 3]), retryBackoff: "fixed", retryBaseDelayMs: rng.pick([1, 100]) };
}

export function handlerOf(payload: string): Handler {
  const { seed, depth } = JSON.parse(payload) as { seed: number; depth: number };
  const rng = new Rng(seed);
  const calls = depth > 0 && rng.oneIn(6) ? [] : randomBranch(rng, depth, "", depth === 0 ? 5 : 3);
  return { calls, end: rng.weighted({ complete: 12, discard: 3, cancel: 1, continue: 1, unstorable: 1 }) };
}

function randomBranch(rng: Rng, depth: number, branch: string, callsMax: number): Call[] {
  const calls: Call[] = [];
  for (let left = 1 + rng.below(callsMax); left > 0; left--) {
    const name = `${branch}s${calls.length}`;
    const started = calls.flatMap(({ start }) => (start.kind === "start" ? start.name : []));
    const start = { ...randomStart(rng, depth, branch, started), name, branch };
    const keys = start.kind === "group" ? some(rng, 2, 3, () => "") : undefined;
    calls.push({
      start,
      branches: keys?.map((_, key) => randomBranch(rng, depth, `${name}/${key}/`, 2)),
      isCaught: rng.oneIn(start.maxAttempts === 1 ? 2 : 5),
      decision: rng.pick([undefined, undefined, "undoSteps", "undoSteps", "keepSteps"] as const),
      isPicky: rng.oneIn(2),
      cleanUp: rng.oneIn(10) ? { start: { name: `${name}-clean`, branch, kind: "run" } } : undefined,
    });
  }
  return calls;
}

/** `started` has the names of the earlier calls of the branch that have started a child without waiting for it. */
function randomStart(rng: Rng, depth: number, branch: string, started: string[]): StepStart {
  const children = depth + 1 < handlerQueues.length ? 3 - depth : 0;
  const group = branch.split("/").length < 5 - 2 * depth ? 2 : 0;
  const result = 8 * started.length;
  const kind = rng.weighted({ run: 10, sleep: 1, wait: 2, question: 1, patch: 1, group, children, result });
  const timeoutMs = rng.pick([0, 300, undefined, undefined]);
  switch (kind) {
    case "run":
      return {
        kind,
        maxAttempts: rng.pick([0, 0, 1, 3]),
        reserveUsd: rng.oneIn(6) ? rng.pick([0.25, 1]) : 0,
        undo: rng.oneIn(3) ? undefined : { ...randomRetries(rng), queue: undoQueue, payload: randomValue(rng) },
        irreversible: rng.oneIn(12),
      };
    case "sleep":
      return { kind, wait: { timeoutMs: timeoutMs ?? 50 } };
    case "wait":
      return { kind, wait: { signals: signalNames.slice(rng.below(2)), timeoutMs: rng.oneIn(3) ? 800 : timeoutMs } };
    case "result":
      return { kind: "wait", wait: { children: started, signals: rng.oneIn(4) ? signalNames : [], timeoutMs } };
    case "question":
      return { kind, wait: { question: "Go on?", timeoutMs } };
    case "children": {
      const child = randomWorkflow(rng, depth + 1);
      const bond = rng.pick([{}, {}, { attached: true }, { detached: true }]);
      return rng.oneIn(3) ? { kind: "start", child, ...bond } : { kind: "call", child };
    }
    default:
      return { kind };
  }
}

/** Some values are large enough to have their own records in the archive. */
export const randomValue = (rng: Rng): string => (rng.oneIn(4) ? largeObject(`v${rng.below(99)}`) : `${rng.bits()}`);

/** How far a branch has come. It has ended if it is blocked in no call, and has then thrown its `failures`. */
export interface Position {
  blocked: Call["start"][];
  failures: StepRecord[];
}

/** Runs a branch as far as the records allow, and adds each call that it makes to `reached`. */
export function replay(calls: Call[], records: ReadonlyMap<string, StepRecord>, reached: Call["start"][]): Position {
  for (const { start: first, branches = [], isCaught, cleanUp, decision, isPicky } of calls) {
    reached.push(first);
    const start = isPicky ? afterSkippedSignals(first, records, reached) : first;
    const record = records.get(start.name);
    const isOver = record?.state === "completed" || record?.state === "failed";
    if (!isOver && start.kind !== "group" && start.kind !== "patch") return { blocked: [start], failures: [] };
    const positions = branches.map((branch) => replay(branch, records, reached));
    const blocked = positions.flatMap((position) => position.blocked);
    if (blocked.length > 0) return { blocked, failures: [] };
    const failures = record?.state === "failed" ? [record] : positions.flatMap((position) => position.failures);
    if (failures.length > 0 && isCaught && decision) {
      const wait = { [decision]: failures.map(({ name }) => name) };
      const decide = { name: `${first.name}-decide`, branch: first.branch, kind: "wait", wait };
      const position = replay([{ start: decide }], records, reached);
      if (position.blocked.length + position.failures.length > 0) return position;
    }
    if (failures.length === 0 || isCaught) continue;
    return { blocked: cleanUp ? replay([cleanUp], records, reached).blocked : [], failures };
  }
  return { blocked: [], failures: [] };
}

/** Returns the wait that follows those whose signals the handler cannot read. */
function afterSkippedSignals(first: Call["start"], records: ReadonlyMap<string, StepRecord>, reached: Call["start"][]) {
  let start = first;
  for (let round = 2; ; round++) {
    const record = records.get(start.name);
    if (!record?.signal || /[13579]$/.test(record.result)) return start;
    const { signals, children, deadlineMs, name: skippedStep } = record;
    const wait = { signals, children, deadlineMs, skippedStep, skipReason: "It is not odd." };
    start = { ...first, name: `${first.name}#${round}`, wait };
    reached.push(start);
  }
}
