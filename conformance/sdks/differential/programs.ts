// The programs of the differential test, and their translation into the instructions of DRIVER.md. Every node that can be
// observed has a label that is unique in its scenario. A function waits for the runner, which decides how it ends.

export type Program = readonly Node[];
export type Node = Step | Sleep | Wait | Write | Pause | Gap | Call | CallAll | Branches | Race | Try | Patched;

export interface Step {
  kind: "step";
  label: string;
  /** Makes the function fail for good, either in every run or until an operator has retried the job. */
  fails?: "always" | "until retried";
  /** Makes that failure an ordinary error, which is final only when the attempts are used up. */
  retryable?: boolean;
  attempts?: number;
  /** Takes the step's name from a counter that all branches share. */
  counted?: boolean;
  /** How the first run of the function is interrupted. */
  interruption?: "error" | "lost lease";
  writes?: boolean;
  /** How long the function works, during which it can be aborted. */
  workMs?: number;
  /** True if a change of code has added or moved the step, so that it need not run in the order of the program. */
  moved?: boolean;
  undo?: Undo;
}

/** The declared undo of a step or a call. */
export interface Undo {
  fails?: Step["fails"];
  /** What happens during its first run. Its job must ignore the cancellation. */
  interruption?: Step["interruption"] | "cancellation";
}

export interface Sleep {
  kind: "sleep";
  label: string;
  ms: number;
}

/** Waits for a signal, whose value is the wait's label. */
export interface Wait {
  kind: "wait";
  label: string;
  signal: string;
  timeoutMs?: number;
  /** When the runner sends the signal: before the job starts, at some later time, or in reply to a step's function. */
  sent: "early" | "later" | "never" | { after: string };
}

export interface Write {
  kind: "write";
  label: string;
}

/** A slow read outside of steps, whose result does not matter. */
export interface Pause {
  kind: "pause";
  ms: number;
}

/** A point between steps, at which the first execution that gets there is interrupted. */
export interface Gap {
  kind: "gap";
  label: string;
  interruption: "error" | "lost lease" | "release";
}

/** A child job. Its payload is its label. */
export interface Child {
  label: string;
  program: Program;
}

export interface Call {
  kind: "call";
  label: string;
  child: Child;
  /** What the parent does between starting the child and waiting for its result. */
  meanwhile?: Program;
  undo?: Undo;
}

export interface CallAll {
  kind: "callAll";
  label: string;
  children: readonly Child[];
  undo?: Undo;
}

export interface Branches {
  kind: "parallel" | "group" | "settle";
  branches: readonly Program[];
}

export interface Race {
  kind: "race";
  branches: readonly Program[];
  /** What follows each branch if it wins. */
  sequels: readonly Program[];
}

export interface Try {
  kind: "try";
  body: Program;
  /** `catch` goes on after a failure, `undo` throws a failure or a cancellation again, and `finally` always runs. */
  clause: "catch" | "undo" | "finally";
  handler: Program;
}

export interface Patched {
  kind: "patched";
  label: string;
  body: Program;
  /** True if a change of code has added it. */
  added?: boolean;
}

/** A program, and everything that happens to its job. */
export interface Scenario {
  seed: number;
  program: Program;
  maxAttempts: number;
  /** Whether an operator fixes the cause and retries the job when it is dead or cancelled. */
  retries: boolean;
  /** Cancels the job at the given one of its handlers' events. */
  cancel?: { atEvent: number; force: boolean };
  /** Replaces the program from the given execution on. */
  change?: { kind: string; fromExecution: number; program: Program };
}

/** Returns the programs that a node contains, without those of its children. */
export function partsOf(node: Node): readonly Program[] {
  if (node.kind === "race") return [...node.branches, ...node.sequels];
  if ("branches" in node) return node.branches;
  if (node.kind === "try") return [node.body, node.handler];
  if (node.kind === "patched") return [node.body];
  return node.kind === "call" && node.meanwhile ? [node.meanwhile] : [];
}

export function childrenOf(node: Node): readonly Child[] {
  if (node.kind === "call") return [node.child];
  return node.kind === "callAll" ? node.children : [];
}

/** Returns the nodes that the job itself executes, at any depth and in the order of the program. */
export function ownNodes(program: Program): Node[] {
  return program.flatMap((node) => [node, ...partsOf(node).flatMap(ownNodes)]);
}

/** Returns the nodes of the job and of all its descendants. */
export function allNodes(program: Program): Node[] {
  return ownNodes(program).flatMap((node) => [node, ...childrenOf(node).flatMap((child) => allNodes(child.program))]);
}

export const queue = "programs";
export const countedName = "counted";
/** The label with which every undo waits for the runner. */
export const undoLabel = "undo";
export const timedOut = "timed out";
export const textOf = (label: string): string => `<${label}>`;

/** Translates a program for one execution. It leaves out the gaps that have already interrupted the job. */
export function toInstructions(program: Program, usedGaps: ReadonlyMap<string, unknown>): object[] {
  const translate = (part: Program): object[] => toInstructions(part, usedGaps);
  return program.flatMap((node): object | object[] => {
    const undo = "undo" in node && { label: node.label, undo: [{ wait: undoLabel }] };
    switch (node.kind) {
      case "step":
        return { ...stepInstruction(node), ...undo };
      case "sleep":
        return { sleep: node.label, ms: node.ms };
      case "wait":
        return { waitFor: node.label, signal: node.signal, timeoutMs: node.timeoutMs, orElse: timedOut };
      case "write":
        return { write: textOf(node.label) };
      case "pause":
        return { pause: node.ms };
      case "gap":
        return usedGaps.has(node.label) ? [] : { wait: node.label };
      case "call": {
        const job = { queue, payload: node.child.label, options: { backoff: "none", maxAttempts: childAttempts } };
        if (!node.meanwhile) return { call: node.label, ...job, ...undo };
        return [{ start: node.label, ...job, ...undo }, ...translate(node.meanwhile), { result: node.label }];
      }
      case "callAll":
        return {
          callAll: node.label,
          queue,
          payloads: node.children.map(({ label }) => label),
          shuffle: true,
          ...undo,
        };
      case "race":
        // biome-ignore lint/suspicious/noThenProperty: this is the instruction's name for it, and it is never awaited
        return { race: node.branches.map(translate), then: node.sequels.map(translate) };
      case "try": {
        const [body, handler] = [translate(node.body), translate(node.handler)];
        if (node.clause === "finally") return { try: body, catch: [], rethrow: true, finally: handler };
        return { try: body, catch: handler, ...(node.clause === "undo" && { cancellable: true, rethrow: true }) };
      }
      case "patched":
        return { patched: node.label, program: translate(node.body) };
      default:
        return { [node.kind]: node.branches.map(translate) };
    }
  });
}

/** The attempts of every child. It is the default, because `callAll` takes no options. */
export const childAttempts = 3;

function stepInstruction({ label, counted, attempts, writes, workMs }: Step): object {
  const program = [writes && { write: textOf(label) }, workMs && { pause: workMs }, { wait: label }].filter(Boolean);
  return { step: counted ? countedName : label, suffix: counted ? "counter" : undefined, label, attempts, program };
}

/** Prints a program with one node on each line. */
export function format(program: Program, indent = "  "): string {
  return program
    .map((node) => {
      const details = Object.entries(node)
        .filter(([name, value]) => name !== "kind" && value !== undefined && value !== false)
        .filter(([name, value]) => typeof value !== "object" || name === "sent" || name === "undo")
        .map(([name, value]) => (name === "label" ? value : `${name}=${JSON.stringify(value)}`));
      const parts = [
        ...childrenOf(node).map(({ label, program }) => [`child ${label}`, program] as const),
        ...partsOf(node).map((part, i) => [partName(node, i), part] as const),
      ];
      const nested = parts.map(([name, part]) => `${indent}  ${name}:\n${format(part, `${indent}    `)}`);
      return `${indent}${[node.kind, ...details].join(" ")}\n${nested.join("")}`;
    })
    .join("");
}

function partName(node: Node, i: number): string {
  if (node.kind === "race" && i >= node.branches.length) return `if ${i - node.branches.length} wins`;
  if (node.kind === "try") return i === 0 ? "body" : node.clause;
  if (node.kind === "call") return "meanwhile";
  return node.kind === "patched" ? "body" : `branch ${i}`;
}
