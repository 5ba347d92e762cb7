// Generates a scenario from a seed. Every program keeps the one rule of durable steps: its side effects, and whatever
// decides its path, are inside steps.
import { generator } from "../../test/kill/random.js";
import {
  allNodes,
  type Child,
  type Gap,
  type Node,
  ownNodes,
  type Program,
  partsOf,
  type Scenario,
  type Step,
  type Wait,
} from "./programs.js";

/** Where in a program a node is. */
interface Place {
  depth: number;
  inChild?: boolean;
  /** True in a branch that the handler may abandon. */
  contested?: boolean;
  /** True where an ordinary error would change the program's path, instead of only failing the attempt. */
  guarded?: boolean;
}

/** Seed 0 is written by hand, because few seeds reach this: a retried step must not overtake a result that waits for a slow branch. */
const retryBesideSlowBranch: Program = [
  {
    kind: "settle",
    branches: [
      [
        { kind: "step", label: "step1", fails: "until retried", workMs: 60 },
        { kind: "step", label: "step2", counted: true },
      ],
      [
        { kind: "step", label: "step3", workMs: 250 },
        { kind: "step", label: "step4", counted: true },
      ],
      [
        { kind: "pause", ms: 120 },
        { kind: "step", label: "step5" },
      ],
    ],
  },
  { kind: "sleep", label: "sleep6", ms: 500 },
  { kind: "step", label: "step7" },
];

/** In these programs, one branch fails while the others are on their way to a step. */
export const bookingSeeds = Array.from({ length: 10 }, (_, i) => 1009 + 10 * i);
/** These programs have found bugs that undos could hide. */
export const seedsWithoutUndos = [
  ...bookingSeeds,
  ...[163, 164, 220, 352, 1506, 1715, 7115, 7203, 345110, 346346, 747924, 748711],
];

export function generateScenario(seed: number): Scenario {
  if (seed === 0) return { seed, program: retryBesideSlowBranch, maxAttempts: 12, retries: true };
  const scenario = new Generator(seed).scenario();
  if (!seedsWithoutUndos.includes(seed)) addUndos(scenario);
  return scenario;
}

/** Gives undos to two scenarios in five. It has its own random numbers, so that the rest of a scenario does not depend on it. */
function addUndos({ seed, program, change }: Scenario): void {
  const random = generator(~seed);
  const pick = <const T>(choices: readonly T[]): T => choices[Math.floor(random() * choices.length)];
  if (random() >= 0.4) return;
  const [share, interruptionRate, failureRate] = [pick([0.5, 1]), pick([0, 0.3, 1]), pick([0, 0.3])];
  const nodes = allNodes([...program, ...(change?.program ?? [])]).filter(
    (node) => node.kind === "step" || node.kind === "call" || node.kind === "callAll",
  );
  for (const versions of Map.groupBy(nodes, ({ label }) => label).values()) {
    if (random() >= share) continue;
    const interruption = random() < interruptionRate ? pick(["error", "lost lease", "cancellation"]) : undefined;
    const fails = random() < failureRate ? pick(["always", "until retried", "until retried"]) : undefined;
    for (const node of versions) node.undo = { interruption, fails };
  }
  // A rollback stops at a call without an undo if its completed child has undos.
  for (const node of nodes) if (allNodes([node]).some((inner) => "undo" in inner)) node.undo ??= {};
}

class Generator {
  private readonly random: () => number;
  private readonly theme: "replay" | "cancel" | "change";
  /** The share of functions, and of the points between steps, at which the job is interrupted. */
  private readonly interruptionRate: number;
  private readonly failureRate: number;
  private nodesLeft: number;
  private labels = 0;

  constructor(private readonly seed: number) {
    this.random = generator(seed);
    this.theme = this.pick(["replay", "replay", "cancel", "change"]);
    this.interruptionRate = this.pick(this.theme === "change" ? [0, 0.2] : [0, 0.2, 0.2, 1]);
    this.failureRate = this.pick([0, 0.1, 0.25]);
    this.nodesLeft = this.between(2, 9);
  }

  scenario(): Scenario {
    const { seed, theme } = this;
    const program = this.sequence({ depth: 0 }, 2, 4);
    // The lower seeds keep their programs, which the system tests have run many times.
    if (seed > 1000 && seed % 10 === 9) program.unshift(this.booking());
    // A last wait makes sure that the whole program is replayed.
    if (this.chance(0.6)) program.push(this.chance(0.5) ? this.sleep() : this.wait("later"), this.plainStep());
    const maxAttempts = theme !== "change" && this.chance(0.2) ? 2 : 12;
    const scenario: Scenario = { seed, program, maxAttempts, retries: this.chance(theme === "cancel" ? 0.3 : 0.7) };
    if (theme === "cancel") {
      scenario.cancel = { atEvent: this.between(1, 2 * allNodes(program).length), force: this.chance(0.15) };
      if (this.chance(0.6))
        scenario.program = [{ kind: "try", body: program, clause: "undo", handler: this.cleanup() }];
    }
    if (theme === "change") scenario.change = this.change(program);
    if (theme === "cancel" && this.chance(0.25) && maxAttempts > 2)
      scenario.change = this.change(scenario.program, "added step");
    return scenario;
  }

  private sequence(place: Place, min = 1, max = 2): Node[] {
    return Array.from({ length: this.between(min, max) }, () => [
      ...(!place.guarded && this.chance(this.interruptionRate) ? [this.gap()] : []),
      ...(place.depth > 0 && this.chance(0.08) ? [{ kind: "pause", ms: this.pick([1, 20, 120]) } as const] : []),
      ...(place.depth < 3 && this.nodesLeft-- > 0 && this.chance(0.6) ? this.compound(place) : [this.leaf()]),
      ...(!place.inChild && this.chance(0.2) ? [{ kind: "write", label: this.label("text") } as const] : []),
    ]).flat();
  }

  private leaf(): Node {
    return this.pick<() => Node>([
      () => this.step(),
      () => this.step(),
      () => this.step(),
      () => this.sleep(),
      () => this.wait(this.pick(["early", "later", "later", "never"])),
    ])();
  }

  private compound(outer: Place): Node[] {
    const place = { ...outer, depth: outer.depth + 1 };
    const mayCount = this.theme !== "change" && !place.contested;
    return this.pick<() => Node[]>([
      () => [this.branches(place)],
      () => [this.branches(place)],
      () => [this.race(place)],
      () => [this.race(place)],
      () => [this.try(place)],
      () => [this.try(place)],
      () => [{ kind: "call", label: this.label("call"), child: this.child(place) }],
      () => [{ kind: "call", label: this.label("call"), child: this.child(place), meanwhile: this.sequence(place) }],
      () => [{ kind: "callAll", label: this.label("all"), children: this.some(() => this.child({ depth: 3 })) }],
      () => this.loop(),
      () => [mayCount ? this.countingBranches() : this.requestAndReply()],
      () => [outer.depth === 0 ? this.patched() : this.requestAndReply()],
    ])();
  }

  private branches(place: Place): Node {
    const kind = this.pick(["parallel", "group", "settle"] as const);
    const inner = {
      ...place,
      contested: place.contested || kind === "group",
      guarded: place.guarded || kind !== "parallel",
    };
    return { kind, branches: this.some(() => this.sequence(inner)) };
  }

  private race(place: Place): Node {
    const branches = this.some(() => this.sequence({ ...place, contested: true, guarded: true }));
    if (this.chance(0.2)) branches[this.between(0, 1)] = [{ ...this.wait("never"), timeoutMs: undefined }];
    return { kind: "race", branches, sequels: branches.map(() => [this.plainStep()]) };
  }

  private try(place: Place): Node {
    const clause = this.pick(["catch", "undo", "finally"] as const);
    const body = this.sequence({ ...place, guarded: place.guarded || clause === "finally" });
    if (clause !== "finally" && this.chance(0.4)) body.push(this.failing(this.step()));
    return { kind: "try", body, clause, handler: this.cleanup(clause !== "finally") };
  }

  /** One branch fails while the others are still on their way to a step. Few random programs have this shape. */
  private booking(): Node {
    const call = (): Node => ({ kind: "call", label: this.label("call"), child: this.child({ depth: 3 }) });
    const delays = [call, () => this.sleep(), () => this.wait("later")];
    const branches = [...this.some(() => [this.pick(delays)(), this.plainStep()]), [this.failing(this.plainStep())]];
    const body = [{ kind: this.pick(["parallel", "group"]), branches }];
    const handler = [this.plainStep(), this.sleep(), this.plainStep()];
    return { kind: "try", body, clause: this.pick(["catch", "undo"]), handler };
  }

  /** Starts with a step, so that it is visible whether the handler has entered the block. */
  private cleanup(mayFail = true): Node[] {
    const first = mayFail ? this.step() : this.plainStep();
    return this.chance(0.3) ? [first, this.sleep(), this.plainStep()] : [first];
  }

  /** Receives several signals of one name, and runs a step for each. */
  private loop(): Node[] {
    const [signal, sent] = [this.label("signal"), this.pick(["early", "later"] as const)];
    return this.some(() => [{ ...this.wait(sent), signal, timeoutMs: undefined }, this.step()]).flat();
  }

  /** Each branch ends with a step whose name depends on the order in which the branches get there. */
  private countingBranches(): Node {
    const start = (): Node =>
      this.chance(0.3) ? { kind: "call", label: this.label("call"), child: this.child({ depth: 3 }) } : this.leaf();
    return { kind: "parallel", branches: this.some(() => [start(), { ...this.plainStep(), counted: true }]) };
  }

  /** One branch waits for the reply to a step that another branch is slow to reach. */
  private requestAndReply(): Node {
    const request = this.plainStep();
    const pause = { kind: "pause", ms: this.pick([1, 20, 120]) } as const;
    return { kind: "parallel", branches: [[this.wait({ after: request.label })], [pause, request]] };
  }

  private patched(): Node {
    return { kind: "patched", label: this.label("patch"), body: [this.plainStep()] };
  }

  private child({ depth }: Place): Child {
    return { label: this.label("child"), program: this.sequence({ depth, inChild: true }) };
  }

  private plainStep(): Step {
    return {
      kind: "step",
      label: this.label("step"),
      interruption: this.chance(this.interruptionRate) ? this.pick(["error", "lost lease"] as const) : undefined,
      writes: this.chance(0.15),
      workMs: this.chance(0.25) ? this.pick([1, 10, 60]) : undefined,
    };
  }

  private step(): Step {
    const step = { ...this.plainStep(), attempts: this.chance(0.1) ? this.between(1, 2) : undefined };
    return this.chance(this.failureRate) ? this.failing(step) : step;
  }

  private failing(step: Step): Step {
    const fails = this.pick(["always", "until retried", "until retried"] as const);
    return this.chance(0.25) ? { ...step, fails, retryable: true, attempts: 2 } : { ...step, fails };
  }

  private sleep(): Node {
    return { kind: "sleep", label: this.label("sleep"), ms: this.pick([0, 100, 500, 1500]) };
  }

  private wait(sent: Wait["sent"]): Wait {
    const label = this.label("wait");
    const hasTimeout = sent === "never" || (typeof sent === "string" && this.chance(0.3));
    return { kind: "wait", label, signal: label, sent, timeoutMs: hasTimeout ? this.pick([100, 1000]) : undefined };
  }

  private gap(): Gap {
    return { kind: "gap", label: this.label("gap"), interruption: this.pick(["error", "lost lease", "release"]) };
  }

  /** Makes one or two of the changes that the guide describes. Some are safe, and the others must fail by name. */
  private change(original: Program, only?: string): Scenario["change"] {
    const program = structuredClone(original) as Node[];
    const nodes = ownNodes(program);
    const moved = (): Step => ({ ...this.plainStep(), moved: true });
    const insert = (into: Program, node: Node) => (into as Node[]).splice(this.between(0, into.length), 0, node);
    const requests = nodes.map((node) => node.kind === "wait" && typeof node.sent === "object" && node.sent.after);
    const isPlain = (node?: Node): node is Step =>
      node?.kind === "step" && !node.fails && !node.attempts && !requests.includes(node.label);
    const hasNoCounter = (part: Program) =>
      !ownNodes(part).some((node) => node.kind === "step" && node.counted) || part === program;
    const changes: Record<string, () => unknown> = {
      "added step": () => insert(this.pick([program, ...nodes.flatMap(partsOf)].filter(hasNoCounter)), moved()),
      "added patch": () =>
        insert(program, { kind: "patched", label: this.label("patch"), body: [moved()], added: true }),
      "removed step": () =>
        program.some(isPlain) && program.splice(program.indexOf(this.pick(program.filter(isPlain))), 1),
      "moved step": () => {
        const [step] = (changes["removed step"]() || []) as Step[];
        return step && insert(program, { ...step, moved: true });
      },
      "changed payload": () => {
        const call = this.pick(nodes.filter((node) => node.kind === "call"));
        return call && Object.assign(call, { child: { label: this.label("child"), program: [this.plainStep()] } });
      },
      "changed wait": () => {
        const old = this.pick(nodes.filter((node) => node.kind === "sleep"));
        return old && Object.assign(old, { kind: "wait", ms: undefined, signal: old.label, sent: "early" });
      },
    };
    const wanted =
      !only && this.chance(0.2) ? ["removed step", "added patch"] : [only ?? this.pick(Object.keys(changes))];
    const made = wanted.filter((name) => changes[name]());
    if (made.length === 0) changes["added step"]();
    return { kind: made.join(" and ") || "added step", fromExecution: this.between(2, 4), program };
  }

  private label(prefix: string): string {
    return `${prefix}${++this.labels}`;
  }

  private some<T>(make: () => T): T[] {
    return Array.from({ length: this.chance(0.25) ? 3 : 2 }, make);
  }

  private chance(probability: number): boolean {
    return this.random() < probability;
  }

  private between(min: number, max: number): number {
    return min + Math.floor(this.random() * (max - min + 1));
  }

  private pick<const T>(choices: readonly T[]): T {
    return choices[this.between(0, choices.length - 1)];
  }
}
