// Turns a seed into a scenario: a program that uses every kind of call, and the misfortunes that it meets. Each node of the
// program knows where it stands, so the ledger can judge an action without interpreting the program.
import { Rng } from "../../../packages/simulator/src/random.js";

export class Random extends Rng {
  chance(probability: number): boolean {
    return this.below(1000) < 1000 * probability;
  }
}

/** Where a node stands in its program. */
interface Place {
  /** The jobs that it belongs to, from the root to the job that runs it. */
  jobs: readonly string[];
  /** It is the same for nodes that one branch runs one after another. */
  branch: string;
  /** The `try` blocks whose `catch` must not begin before the node has ended. */
  tries: readonly string[];
  /** The steps that start before it in every run. */
  earlier: readonly string[];
  /** Whether the root can complete without it, because a failure around it is caught or nobody waits for it. */
  isOptional: boolean;
  /** Whether it is in a child job that may still be running when its parent returns. */
  mayBeAbandoned: boolean;
}

export interface Step extends Place {
  kind: "step";
  id: string;
  /** A declined action does not happen. In an outage it happens, but its function throws. A lost response is an outage of one attempt. */
  trouble?: "declined" | "outage" | "lost response";
  hasUndo: boolean;
  isIrreversible: boolean;
  /** Whether its name ends with a number from a counter that the branches share, and so depends on their order. */
  isCounted: boolean;
  /** The `try` block in whose `catch` it runs. */
  handles?: Try;
}

export interface Try {
  kind: "try";
  id: string;
  body: Node[];
  handler: Step;
  /** What the `catch` block does after its step. */
  afterwards: "goes on" | "rethrows" | "discards";
  catchesOutages: boolean;
}

/** The program of one job. */
export interface Job {
  id: string;
  body: Node[];
}

/** A wait that `answers` a step gets its signal only after that step has run. */
export type Node =
  | Step
  | Try
  | { kind: "sleep"; id: string; ms: number }
  | { kind: "wait"; id: string; job: string; signal: "soon" | "late" | "never"; answers?: string }
  | { kind: "approval"; id: string; isRejected: boolean }
  | { kind: "group"; id: string; branches: Node[][]; concurrency?: number }
  | { kind: "call"; id: string; children: Job[] }
  | { kind: "start"; id: string; child: Job; meanwhile: Node[]; awaits: "result" | "first" | "nothing" };

/** New code that arrives while the job runs. All kinds but `patch` are faulty, and are reverted later. */
export type Change = "patch" | "bug" | "rename" | "early discard" | "nested call" | "repeated name";

export interface Scenario {
  seed: number;
  jobs: Map<string, Job>;
  nodes: Map<string, Node>;
  change?: Change;
  /** After how many moves of the trial the deploy and the cancellation happen. */
  deployAt: number;
  cancelAt?: number;
  crashes: number;
  isUndoDown: boolean;
  startsAgain: boolean;
}

export const rootId = "root";
export const crashesMax = 2;

const changes: Change[] = ["patch", "patch", "bug", "rename", "early discard", "nested call", "repeated name"];
const plainStep = { kind: "step", hasUndo: false, isIrreversible: false, isCounted: false } as const;
const leafKinds = ["step", "step", "step", "step", "sleep", "wait"] as const;
const allKinds = [
  ...leafKinds,
  "approval",
  "request",
  "group",
  "group",
  "try",
  "try",
  "call",
  "call",
  "start",
] as const;

export function generateScenario(seed: number): Scenario {
  const random = new Random(seed);
  const change = random.chance(0.6) ? random.pick(changes) : undefined;
  // A bug ends one branch early, and so changes the numbers that the others take from a shared counter.
  const { jobs, nodes } = new Generator(random, change !== "bug");
  return {
    seed,
    jobs,
    nodes,
    change,
    deployAt: random.below(2 + nodes.size),
    cancelAt: random.chance(0.3) ? random.below(2 + nodes.size) : undefined,
    crashes: random.below(crashesMax + 1),
    isUndoDown: random.chance(0.2),
    startsAgain: random.chance(0.1),
  };
}

class Generator {
  readonly jobs = new Map<string, Job>();
  readonly nodes = new Map<string, Node>();
  private readonly troubleRate: number;
  private readonly undoRate: number;
  private readonly pinRate: number;
  private lastId = 0;

  constructor(
    private readonly random: Random,
    private readonly hasCounter: boolean,
  ) {
    this.troubleRate = random.pick([0, 0.1, 0.3]);
    this.undoRate = random.pick([0, 0.6, 0.6]);
    this.pinRate = random.pick([0, 0, 0.2]);
    this.job(rootId, 0, { jobs: [], branch: "", tries: [], earlier: [], isOptional: false, mayBeAbandoned: false });
  }

  private job(id: string, depth: number, place: Place): Job {
    const job = { id, body: this.block(depth, { ...place, jobs: [...place.jobs, id], branch: id }) };
    this.jobs.set(id, job);
    return job;
  }

  private block(depth: number, place: Place): Node[] {
    const block: Node[] = [];
    for (let left = 1 + this.random.below(depth === 0 ? 4 : 2); left > 0; left--) {
      const node = this.node(depth + 1, { ...place, earlier: [...place.earlier, ...block.flatMap(awaitedSteps)] });
      this.nodes.set(node.id, node);
      block.push(node);
    }
    return block;
  }

  private node(depth: number, place: Place): Node {
    const { random } = this;
    const kind = random.pick(depth > 2 ? leafKinds : allKinds);
    const id = `${kind}${++this.lastId}`;
    const isTroubled = random.chance(this.troubleRate);
    switch (kind) {
      case "step":
        return {
          ...place,
          kind,
          id,
          trouble: isTroubled ? random.pick(["declined", "declined", "outage", "lost response"] as const) : undefined,
          hasUndo: random.chance(this.undoRate),
          isIrreversible: random.chance(this.pinRate),
          isCounted: this.hasCounter && random.chance(0.6),
        };
      case "sleep":
        return { kind, id, ms: 1 + random.below(3000) };
      case "wait": {
        const signal = isTroubled ? "never" : random.pick(["soon", "soon", "late"] as const);
        return { kind, id, job: place.jobs.at(-1)!, signal };
      }
      case "approval":
        return { kind, id, isRejected: isTroubled };
      case "group": {
        const branch = (_: unknown, i: number) => this.block(depth, { ...place, branch: `${id}/${i}` });
        const branches = Array.from({ length: 2 + random.below(2) }, branch);
        return { kind, id, branches, concurrency: random.pick([undefined, undefined, 1, 2]) };
      }
      case "request":
        return this.request(id, place);
      case "try":
        return this.tryBlock(id, depth, place);
      case "call": {
        const child = (_: unknown, i: number) => this.job(`${id}-${i}`, depth, place);
        return { kind, id, children: Array.from({ length: random.pick([1, 1, 2]) }, child) };
      }
      case "start": {
        const awaits = random.pick(["result", "result", "first", "nothing"] as const);
        const isOptional = place.isOptional || awaits === "nothing";
        // A child from `start` keeps running during a `catch` block.
        const child = this.job(`${id}-0`, depth, { ...place, tries: [], isOptional, mayBeAbandoned: isOptional });
        return { kind, id, child, meanwhile: this.block(depth, place), awaits };
      }
    }
  }

  /** A group in which one branch waits for the answer to another's step. It is stuck if the job misses a wake-up. */
  private request(id: string, place: Place): Node {
    const sleep = (name: string): Node => ({ kind: "sleep", id: `${id}-${name}`, ms: 1 + this.random.below(3000) });
    const ask: Step = { ...place, ...plainStep, id: `${id}-ask`, branch: `${id}/0` };
    const answer: Node = { kind: "wait", id: `${id}-answer`, job: place.jobs.at(-1)!, signal: "late", answers: ask.id };
    const branches = [[sleep("before"), ask], [sleep("beside")], [answer]];
    for (const node of branches.flat()) this.nodes.set(node.id, node);
    return { kind: "group", id, branches };
  }

  private tryBlock(id: string, depth: number, place: Place): Try {
    const optional = { ...place, isOptional: true };
    const node: Try = {
      kind: "try",
      id,
      body: this.block(depth, { ...optional, tries: [...place.tries, id] }),
      handler: { ...optional, ...plainStep, id: `${id}-catch` },
      afterwards: this.random.pick(["goes on", "goes on", "rethrows", "discards"] as const),
      catchesOutages: this.random.chance(0.5),
    };
    node.handler.handles = node;
    this.nodes.set(node.handler.id, node.handler);
    return node;
  }
}

/** Returns the steps that can no longer start once a node has ended. */
function awaitedSteps(node: Node): string[] {
  if (node.kind === "step") return [node.id];
  if (node.kind === "try") return node.body.flatMap(awaitedSteps);
  if (node.kind === "group") return node.branches.flat().flatMap(awaitedSteps);
  if (node.kind === "call") return node.children.flatMap(({ body }) => body.flatMap(awaitedSteps));
  return node.kind === "start" ? node.meanwhile.flatMap(awaitedSteps) : [];
}
